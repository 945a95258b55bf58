//! Creates the containers of a node: the options of the description on top of those of the image.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use rashomon_core::NodeId;
use rashomon_plan::{Host, SystemError};
use rashomon_sandbox::{Container, Layer, Mount, Owner, SandboxError, User, copy_tree, mount_memory, resolve_in};

use super::DescribedSystem;
use crate::Installer;
use crate::description::{Volume, VolumeSource};
use crate::install::Image;
use crate::template::{Command, DATA_IN_CONTAINER, FilledContainer, Target};

/// The helper that enters a container passes on the variables with this prefix, without it.
const VARIABLE_PREFIX: &str = "RASHOMON_CONTAINER_";
/// It is set for the helper of a process, but not for that of a step or a probe.
const STARTS_CONTAINER: &str = "RASHOMON_STARTS_CONTAINER";
const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Replaces this process by a program in the container that `file` describes. Returns why that failed.
#[must_use]
pub fn exec_in_container(file: &Path, argv: &[String]) -> SandboxError {
    let passed = |(name, value): (std::ffi::OsString, std::ffi::OsString)| {
        Some((name.to_str()?.strip_prefix(VARIABLE_PREFIX)?.into(), value.into_string().ok()?))
    };
    match fs::read(file).and_then(|json| Ok(serde_json::from_slice::<Container>(&json)?)) {
        Ok(container) => {
            if let Some(Err(error)) = std::env::var_os(STARTS_CONTAINER).map(|_| container.empty_tmpfs()) {
                return SandboxError::Io { doing: "empty a tmpfs".into(), error };
            }
            let Err(error) = container.exec(argv, &std::env::vars_os().filter_map(passed).collect());
            error
        }
        Err(error) => SandboxError::Io { doing: format!("read {}", file.display()), error },
    }
}

/// The command for this machine that runs `command` where it belongs.
pub(crate) fn on_machine(command: Command, node: NodeId) -> Result<Command, SystemError> {
    let Target::Container(index) = command.target else { return Ok(command) };
    let file = container_file(node, index)?;
    let helper = ["/proc/self/exe", "node", "container", &file.to_string_lossy(), "--"].map(String::from);
    let environment = command.environment.into_iter().map(|(name, value)| (format!("{VARIABLE_PREFIX}{name}"), value));
    Ok(Command {
        argv: helper.into_iter().chain(command.argv).collect(),
        environment: environment.collect(),
        target: Target::Machine,
    })
}

fn container_file(node: NodeId, index: usize) -> Result<PathBuf, SystemError> {
    Ok(Installer::new()?.containers().join(format!("{node}-{index}.json")))
}

impl DescribedSystem {
    /// The command for this machine that starts a process.
    pub(super) fn start_process(
        &self,
        command: Command,
        containers: &[FilledContainer],
        node: NodeId,
    ) -> Result<Command, SystemError> {
        let has_tmpfs = matches!(command.target, Target::Container(index) if !containers[index].tmpfs.is_empty());
        let mut command = on_machine(self.with_entrypoint(command, containers)?, node)?;
        command.environment.extend(has_tmpfs.then(|| (STARTS_CONTAINER.into(), "1".into())));
        Ok(command)
    }

    /// Puts the entry point in front of the command of a process, as Docker does.
    fn with_entrypoint(&self, command: Command, containers: &[FilledContainer]) -> Result<Command, SystemError> {
        let Target::Container(index) = command.target else { return Ok(command) };
        let FilledContainer { image: name, entrypoint, .. } = &containers[index];
        let options = &self.image(name)?.options;
        let default = options.cmd.iter().flatten().filter(|_| command.argv.is_empty() && entrypoint.is_none());
        let entrypoint = entrypoint.as_ref().or(options.entrypoint.as_ref()).into_iter().flatten();
        let argv: Vec<String> = entrypoint.chain(default).chain(&command.argv).cloned().collect();
        if argv.is_empty() {
            return Err(format!("the image {name} has no command: add `command` to the description").into());
        }
        Ok(Command { argv, ..command })
    }

    /// Mounts the layer and fills the volumes, unless they exist. A node that was replaced or upgraded gets a new layer.
    pub(super) fn create_container(
        &self,
        filled: &FilledContainer,
        index: usize,
        host: &Host,
    ) -> Result<(), SystemError> {
        static MEMORY: OnceLock<io::Result<()>> = OnceLock::new();
        let (image, file) = (self.image(&filled.image)?, container_file(host.node, index)?);
        let folder = Installer::new()?.containers();
        MEMORY.get_or_init(|| mount_memory(&folder)).as_ref().map_err(|error| format!("mounting a tmpfs: {error}"))?;
        let name = format!("{}-{index}-{}-{}", host.node, host.replacements, image.digest.hex());
        let layer = Layer::mount(folder.join(name), &image.root, &image.owners)?;
        let user = filled.user.as_ref().or(image.options.user.as_ref());
        let user = User::find(&image.root, user.map_or("", String::as_str))?;
        if index == 0 {
            self.give_data_folder(&host.data, user.owner)?;
        }
        let data = Mount {
            base: host.data.clone(),
            source: PathBuf::new(),
            target: DATA_IN_CONTAINER.into(),
            is_read_only: false,
        };
        let mut mounts = vec![data];
        for volume in volumes(filled, &image)? {
            let mount = self.create_volume(&volume, index, host, &layer, user.owner);
            mounts.push(mount.map_err(|error| format!("creating the volume {}: {error}", volume.target.display()))?);
        }
        mounts.extend(filled.tmpfs.iter().enumerate().map(|(index, target)| layer.tmpfs(index, target.as_ref())));
        mounts.sort_by(|one, other| one.target.cmp(&other.target));
        let name = filled.hostname.clone().unwrap_or_else(|| host.node.to_string());
        let container = Container {
            network: host.network.clone(),
            workdir: Path::new("/")
                .join(filled.workdir.as_ref().or(image.options.working_dir.as_ref()).map_or("", String::as_str)),
            environment: self.container_environment(filled, &image, &user, &name),
            name,
            layer,
            mounts,
            user,
        };
        if !file.exists() {
            container.empty_tmpfs()?;
        }
        // A probe may read the file at any time.
        let fresh = file.with_extension("new");
        fs::write(&fresh, serde_json::to_vec(&container)?)?;
        Ok(fs::rename(fresh, file)?)
    }

    /// Lets the user of a container write to the data folder and its `[[file]]`s.
    fn give_data_folder(&self, data: &Path, user: Owner) -> io::Result<()> {
        let files = self.description.files.iter().flat_map(|file| Path::new(&file.path).ancestors());
        for path in files.chain([Path::new("")]).map(|name| resolve_in(data, name)) {
            Some(path?).filter(|path| path.exists()).map_or(Ok(()), |path| user.give(&path))?;
        }
        Ok(())
    }

    fn container_environment(
        &self,
        filled: &FilledContainer,
        image: &Image,
        user: &User,
        host_name: &str,
    ) -> BTreeMap<String, String> {
        let defaults = [("PATH", DEFAULT_PATH), ("HOME", &user.home), ("HOSTNAME", host_name)];
        let of_image = image.options.env.iter().flatten().filter_map(|variable| variable.split_once('='));
        let passed =
            self.description.pass_environment.iter().filter_map(|name| Some((name.clone(), std::env::var(name).ok()?)));
        let fixed = defaults.into_iter().chain(of_image).map(|(name, value)| (name.into(), value.into()));
        fixed.chain(passed).chain(filled.environment.clone()).collect()
    }

    fn create_volume(
        &self,
        volume: &Volume,
        index: usize,
        host: &Host,
        layer: &Layer,
        user: Owner,
    ) -> io::Result<Mount> {
        let Volume { source, target, is_read_only } = volume;
        let mount = |base, source| Mount { base, source, target: target.clone(), is_read_only: *is_read_only };
        let name = match source {
            VolumeSource::Host(path) if *is_read_only => {
                let found =
                    fs::canonicalize(self.locate(path)).map_err(|error| io::Error::other(format!("{path}: {error}")));
                return Ok(mount(found?, PathBuf::new()));
            }
            VolumeSource::Data(name) => name.clone(),
            VolumeSource::Anonymous | VolumeSource::Host(_) => {
                Path::new(&format!("volumes-{}", index + 1)).join(target.display().to_string()[1..].replace('/', "%"))
            }
        };
        let copy = resolve_in(&host.data.canonicalize()?, &name)?;
        if !copy.exists() {
            let (original, owner) = match source {
                VolumeSource::Host(path) => (fs::canonicalize(self.locate(path)).ok(), Some(user)),
                _ => (Some(resolve_in(&layer.root(), target)?).filter(|path| path.exists()), None),
            };
            fs::create_dir_all(copy.parent().unwrap_or(&host.data))?;
            match original {
                Some(original) => copy_tree(&original, &copy, owner)?,
                None => fs::create_dir(&copy).and_then(|()| user.give(&copy))?,
            }
        }
        Ok(mount(host.data.clone(), name))
    }
}

/// The volumes of the image and of the description, outer ones first.
fn volumes(filled: &FilledContainer, image: &Image) -> Result<Vec<Volume>, String> {
    // The image must not choose a source.
    let of_image = image.options.volumes.iter().flatten().map(|(path, _)| Volume::anonymous(path));
    let all = of_image.chain(filled.volumes.iter().cloned().map(Ok));
    let by_target: Result<BTreeMap<PathBuf, Volume>, String> =
        all.map(|volume| volume.map(|it: Volume| (it.target.clone(), it))).collect();
    Ok(by_target?.into_values().collect())
}
