//! Container images in the cache. Each is unpacked once, into a folder that is named after its digest.

mod digest;
mod layout;
#[cfg(test)]
mod tests;
mod unpack;

use std::collections::BTreeMap;
use std::error::Error;
use std::fs::{self, DirBuilder};
use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rashomon_sandbox::Owner;

use crate::fetch::{lock, output_of, tool};
use crate::{InstallError, Installer, Progress};
pub use digest::Digest;
use layout::{Configuration, Layout};
pub use layout::{HealthCheck, RunOptions};
use unpack::Unpacker;

/// The programs that have a local store of images, in the order of the search, and what `image inspect` should print.
const STORES: [(&str, &str); 2] = [("docker", "{{.Id}}"), ("podman", "{{.Id}} {{.ManifestType}}")];
const INSPECT_DEADLINE: Duration = Duration::from_secs(20);
const COPY_DEADLINE: Duration = Duration::from_secs(3600);

type Report<'a> = &'a mut dyn FnMut(Progress<'_>);
type Attempt<T> = Result<T, Box<dyn Error>>;

/// An unpacked image.
#[derive(Debug)]
pub struct Image {
    /// The digest of its configuration, which Docker calls the image ID.
    pub digest: Digest,
    /// The folder with its files.
    pub root: PathBuf,
    /// The files that don't belong to root. In the cache, all belong to the user.
    pub owners: BTreeMap<String, Owner>,
    /// The defaults of its containers.
    pub options: RunOptions,
}

impl Installer {
    /// Finds an image by its absolute path or its name, and unpacks it if that is necessary. Only with `pulls` it asks a
    /// registry, and then also for a name that was pulled before.
    pub fn image(&self, name: &str, pulls: bool, report: Report<'_>) -> Result<Image, InstallError> {
        let found = self.find_image(name, pulls, report).and_then(|digest| digest.map(|it| self.load(it)).transpose());
        found
            .map_err(|error| InstallError::Image { name: name.into(), problem: error.to_string() })?
            .ok_or_else(|| InstallError::NotInCache { package: format!("the image {name}") })
    }

    /// The image with this digest, if [`Self::image`] has unpacked it.
    pub fn unpacked_image(&self, digest: &str) -> Option<Image> {
        self.load(Digest::try_from(digest.to_owned()).ok()?).ok()
    }

    /// An empty folder, on which each sandbox mounts the layers of its own containers.
    pub fn containers(&self) -> PathBuf {
        self.images().join("containers")
    }

    fn images(&self) -> PathBuf {
        self.cache().join("images")
    }

    fn find_image(&self, name: &str, pulls: bool, report: Report<'_>) -> Attempt<Option<Digest>> {
        // Images contain folders that everyone may write to.
        fs::create_dir_all(self.cache())?;
        DirBuilder::new().recursive(true).mode(0o700).create(self.containers())?;
        if name.starts_with('/') {
            return self.read_path(name.as_ref(), report).map(Some);
        }
        if !name.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '[') || name.contains(char::is_whitespace) {
            return Err("write a name such as \"postgres:16\", or a path that begins with ./".into());
        }
        if let Some((store, id, is_oci)) = STORES.into_iter().find_map(|(store, format)| inspect(store, format, name)) {
            let saved = self.import_once(&format!("{store} {id}"), report, |folder, _| {
                let archive = folder.with_extension("tar");
                let mut save = tool(store)?;
                // A conversion would change the digest, and fails for zstd.
                save.arg("save").args(is_oci.then_some("--format=oci-archive")).arg("-o").arg(&archive).arg(&id);
                output_of(&mut save, COPY_DEADLINE, &mut |_| {})?;
                extract(&archive, folder)
            });
            return saved.map(Some);
        }
        if pulls {
            self.import(name, report, |folder, report| pull(name, folder, report)).map(Some)
        } else {
            Ok(self.imported(name))
        }
    }

    fn read_path(&self, path: &Path, report: Report<'_>) -> Attempt<Digest> {
        let file = fs::metadata(path)?;
        if file.is_dir() {
            let _lock = lock(self.cache(), "images", report)?;
            return self.unpack_image(&Layout::read(path)?);
        }
        let source = format!("{} {} {}.{}", path.display(), file.len(), file.ctime(), file.ctime_nsec());
        self.import_once(&source, report, |folder, _| extract(path, folder))
    }

    /// The file with the digest of the image that came from this source.
    fn source_file(&self, source: &str) -> PathBuf {
        self.images().join(format!("source-{}", Digest::of(source.as_bytes()).hex()))
    }

    fn imported(&self, source: &str) -> Option<Digest> {
        let digest = Digest::try_from(fs::read_to_string(self.source_file(source)).ok()?).ok()?;
        self.images().join(digest.hex()).is_dir().then_some(digest)
    }

    fn import_once(
        &self,
        source: &str,
        report: Report<'_>,
        get: impl FnOnce(&Path, Report<'_>) -> Attempt<()>,
    ) -> Attempt<Digest> {
        self.imported(source).map_or_else(|| self.import(source, report, get), Ok)
    }

    /// Lets `get` create a folder with a [`Layout`], and unpacks that.
    fn import(
        &self,
        source: &str,
        report: Report<'_>,
        get: impl FnOnce(&Path, Report<'_>) -> Attempt<()>,
    ) -> Attempt<Digest> {
        let _lock = lock(self.cache(), "images", report)?;
        self.with_scratch("download", |scratch| {
            let layout = scratch.join("layout");
            let record = scratch.join("source");
            get(&layout, report)?;
            let digest = self.unpack_image(&Layout::read(&layout)?)?;
            fs::write(&record, digest.to_string())?;
            fs::rename(record, self.source_file(source))?;
            Ok(digest)
        })
    }

    fn unpack_image(&self, layout: &Layout) -> Attempt<Digest> {
        let digest = Digest::of(&layout.configuration);
        let expected = Configuration::parse(&layout.configuration)?.rootfs.diff_ids;
        let folder = self.images().join(digest.hex());
        if folder.is_dir() {
            return Ok(digest);
        }
        if layout.layers.len() != expected.len() {
            return Err("its manifest and its configuration list different layers: the image is damaged".into());
        }
        self.with_scratch("unfinished", |scratch| {
            let root = scratch.join("root");
            let mut unpacker = Unpacker::new(&root)?;
            for (layer, expected) in layout.layers.iter().zip(expected) {
                if unpacker.apply(layer).map_err(|error| format!("in the layer {expected}: {error}"))? != expected {
                    return Err(format!("the layer {expected} has another digest: the image is damaged").into());
                }
            }
            fs::write(scratch.join("owners.json"), serde_json::to_vec(&unpacker.into_owners())?)?;
            fs::write(scratch.join("configuration.json"), &layout.configuration)?;
            fs::rename(scratch, folder)?;
            Ok(digest)
        })
    }

    /// Lets `work` use an empty folder. The caller has the lock, so an existing one is left from a process that was killed.
    fn with_scratch<T>(&self, name: &str, work: impl FnOnce(&Path) -> Attempt<T>) -> Attempt<T> {
        let scratch = self.images().join(name);
        let _ = fs::remove_dir_all(&scratch);
        fs::create_dir(&scratch)?;
        let result = work(&scratch);
        let _ = fs::remove_dir_all(&scratch);
        result
    }

    fn load(&self, digest: Digest) -> Attempt<Image> {
        let folder = self.images().join(digest.hex());
        let read = |name: &str| -> io::Result<Vec<u8>> { fs::read(folder.join(name)) };
        let options = Configuration::parse(&read("configuration.json")?)?.config.unwrap_or_default();
        Ok(Image { digest, root: folder.join("root"), owners: serde_json::from_slice(&read("owners.json")?)?, options })
    }
}

/// Returns the store, the ID of the image, and whether it has to be saved as OCI; `None` if the store lacks the image, is
/// not installed, or does not run.
fn inspect<'a>(store: &'a str, format: &str, name: &str) -> Option<(&'a str, String, bool)> {
    let mut command = tool(store).ok()?;
    let output = rashomon_command::run(command.args(["image", "inspect", "--format", format, name]), INSPECT_DEADLINE);
    let output = output.ok().filter(|output| output.status.success())?.stdout;
    Some((store, output.split_whitespace().next()?.into(), output.contains("vnd.oci")))
}

fn extract(archive: &Path, folder: &Path) -> Attempt<()> {
    Unpacker::new(folder)?.apply(archive).map_err(|error| format!("reading it as a tar file failed: {error}"))?;
    Ok(())
}

/// skopeo completes short names as Docker does, and uses the logins of Docker and Podman.
fn pull(name: &str, folder: &Path, report: Report<'_>) -> Attempt<()> {
    let registry = name.split_once('/').map_or("", |(registry, _)| registry);
    let is_loopback = registry.split(':').next() == Some("localhost")
        || registry.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_loopback());
    let mut skopeo = tool("skopeo")?;
    // As in Docker, a registry on this machine needs no certificate.
    skopeo.arg("copy").args(is_loopback.then_some("--src-tls-verify=false"));
    skopeo.arg(format!("docker://{}", without_tag_if_pinned(name))).arg(format!("dir:{}", folder.display()));
    report(Progress::Step { done: 0, total: 1, packages: &[name.into()] });
    let pulled = output_of(&mut skopeo, COPY_DEADLINE, &mut |line| report(Progress::Output(line)));
    pulled.map(drop).map_err(|error| format!("{error}; check the name, the network, and `skopeo login`").into())
}

/// Docker ignores the tag in `NAME:TAG@DIGEST`, and skopeo rejects it.
fn without_tag_if_pinned(name: &str) -> String {
    let Some((tagged, digest)) = name.split_once('@') else { return name.into() };
    let repository = tagged.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(tagged, |(start, _)| start);
    format!("{repository}@{digest}")
}
