//! The fields of a process that runs from a container image.

use std::path::{Component, Path, PathBuf};
use std::str::FromStr;

use super::{Description, Process};

/// An entry of `volumes`: `SOURCE:/path[:ro]` or `/path`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Volume {
    pub(crate) source: VolumeSource,
    /// The path in the container.
    pub(crate) target: PathBuf,
    pub(crate) is_read_only: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum VolumeSource {
    /// A folder in the data folder that is named after the target.
    Anonymous,
    /// A path in the data folder.
    Data(PathBuf),
    /// A path of this machine, absolute or relative to the TOML file.
    Host(String),
}

/// Whether an image or the source of a volume is a path of this machine.
pub(crate) fn is_host_path(text: &str) -> bool {
    text == "." || text == ".." || ["./", "../", "/"].iter().any(|start| text.starts_with(start))
}

fn is_below(path: &str) -> bool {
    !path.is_empty() && Path::new(path).components().all(|part| matches!(part, Component::Normal(_)))
}

impl Volume {
    /// One of the `Volumes` of an image.
    pub(crate) fn anonymous(path: &str) -> Result<Self, String> {
        let relative = Some(path.trim_start_matches('/')).filter(|relative| is_below(relative));
        let target = Path::new("/").join(relative.ok_or_else(|| format!("the image has the invalid volume {path:?}"))?);
        Ok(Self { source: VolumeSource::Anonymous, target, is_read_only: false })
    }
}

impl FromStr for Volume {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || format!("a volume is {text:?}: write \"/path\", \"NAME:/path\" or \"./file:/path:ro\"");
        let (source, target, is_read_only) = match text.split(':').collect::<Vec<_>>()[..] {
            [target] => (None, target, false),
            [source, target] | [source, target, "rw"] => (Some(source), target, false),
            [source, target, "ro"] => (Some(source), target, true),
            _ => return Err(wrong()),
        };
        let source = match source {
            None => VolumeSource::Anonymous,
            Some(path) if is_host_path(path) => VolumeSource::Host(path.into()),
            Some(path) if is_below(path) => VolumeSource::Data(path.into()),
            Some(_) => return Err(wrong()),
        };
        if !target.strip_prefix('/').is_some_and(is_below) {
            return Err(wrong());
        }
        Ok(Self { source, target: target.into(), is_read_only })
    }
}

impl Description {
    /// Whether any process runs from an image.
    #[must_use]
    pub fn has_images(&self) -> bool {
        self.processes.iter().any(|process| process.image.is_some())
    }

    /// Whether a step or a probe runs on this machine, also if its node has an image.
    pub(crate) fn is_host_command(&self, command: &[String]) -> bool {
        command.first().is_some_and(|program| {
            program.starts_with("./") || program.starts_with("../") || self.install.binaries.contains(program)
        })
    }

    pub(crate) fn check_containers(&self) -> Result<(), String> {
        let lacks_image = |process: &Process| {
            let Process { image, entrypoint, user, workdir, hostname, volumes, tmpfs, .. } = process;
            let has_text = user.is_some() || workdir.is_some() || hostname.is_some();
            image.is_none() && (entrypoint.is_some() || has_text || !volumes.is_empty() || !tmpfs.is_empty())
        };
        if self.user.is_some() && self.has_images() {
            return Err("user is at the top level, but each image has its own users: move it to a [[process]]".into());
        }
        if self.processes.iter().any(lacks_image) {
            return Err(
                "a process has entrypoint, user, workdir, hostname, tmpfs or volumes, but no image: add one".into()
            );
        }
        Ok(())
    }
}
