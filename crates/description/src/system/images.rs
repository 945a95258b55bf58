//! Which images a described system uses.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use rashomon_install::{Image, InstallError, Installer, Progress};
use rashomon_system::{HostVolume, Plan, Settings, SystemError};

use super::DescribedSystem;
use crate::Description;
use crate::description::{Release, VolumeSource, is_host_path};
use crate::template::{NodeValues, Template};

/// The images that were last found, by their path or name. They are found before a run: the sandbox can't reach their sources.
static FOUND: Mutex<BTreeMap<String, Arc<Image>>> = Mutex::new(BTreeMap::new());

impl DescribedSystem {
    /// Pulls and unpacks the images that the default settings use. Returns the digest or the error for each name.
    ///
    /// # Errors
    /// The templates are wrong.
    pub fn install_images(
        &self,
        installer: &Installer,
        report: &mut dyn FnMut(Progress<'_>),
    ) -> Result<BTreeMap<String, Result<String, InstallError>>, SystemError> {
        let description = &self.description;
        let names = names_in_both(
            description,
            description.upgrade.as_ref(),
            description.nodes,
            &description.default_settings()?,
        )?;
        let install = |name: String| {
            let image = installer.image(&self.locate(&name), true, report);
            (name, image.map(|image| image.digest.to_string()))
        };
        Ok(names.into_iter().map(install).collect())
    }

    /// Finds and unpacks the images of a run, also those that it upgrades to, and warns if the plan was made with others.
    pub(super) fn find_images(&self, plan: &Plan) -> Result<(), SystemError> {
        if plan.hosts().is_some() || !self.description.has_images() || self.digests.get().is_some() {
            return Ok(());
        }
        let release = self.release_of(plan);
        let mut digests = BTreeMap::new();
        for name in names_in_both(&self.description, release.as_deref(), self.servers(plan), &plan.settings)? {
            let source = self.locate(&name);
            let installer = Installer::new()?;
            // In virtual time, the process outside has found it. The cache is read-only, and Docker is out of reach.
            let known = self.planned_digests.get(&name).filter(|_| rashomon_sandbox::is_in_virtual_time());
            let image = match known.and_then(|digest| installer.unpacked_image(digest)) {
                Some(image) => image,
                None => installer.image(&source, false, &mut |_| {}).map_err(|error| self.no_image(&error))?,
            };
            let digest = image.digest.to_string();
            if let Some(before) = self.planned_digests.get(&name).filter(|before| **before != digest) {
                let warning =
                    format!("the image {name} was {before:?} in this plan, and is {digest:?} now: the run may differ");
                let _ = writeln!(io::stderr(), "{}", rashomon_command::without_ci_commands(&warning));
            }
            FOUND.lock().unwrap_or_else(PoisonError::into_inner).insert(source, Arc::new(image));
            digests.insert(name, digest);
        }
        self.digests.get_or_init(|| digests);
        Ok(())
    }

    /// The volumes of all containers whose source is on this machine.
    pub(super) fn find_host_volumes(&self, plan: &Plan) -> Result<Vec<HostVolume>, SystemError> {
        let nodes = NodeValues::examples(self.servers(plan));
        let mut volumes = BTreeSet::new();
        for node in &nodes {
            let template = Template::new(&self.description, plan.settings.as_map(), &nodes, node, Path::new("/"));
            for container in template.containers()? {
                for volume in &container.volumes {
                    let VolumeSource::Host(source) = &volume.source else { continue };
                    let image_root = self.image(&container.image)?.root.clone();
                    volumes.insert(HostVolume {
                        image_root,
                        source: self.locate(source).into(),
                        target: volume.target.clone(),
                    });
                }
            }
        }
        Ok(Vec::from_iter(volumes))
    }

    fn no_image(&self, error: &InstallError) -> String {
        let archive = match (error, &self.description.composed) {
            (InstallError::NotInCache { .. }, Some(_)) => r#"[services] NAME = { image = "./x.tar" }"#,
            (InstallError::NotInCache { .. }, None) => r#"image = "./x.tar""#,
            _ => return self.not_installed(error),
        };
        format!("{}\nWithout a registry, use an archive of `docker save`: {archive}", self.not_installed(error))
    }

    /// An image of [`Self::find_images`].
    pub(super) fn image(&self, name: &str) -> Result<Arc<Image>, SystemError> {
        let image = FOUND.lock().unwrap_or_else(PoisonError::into_inner).get(&self.locate(name)).cloned();
        Ok(image.ok_or_else(|| {
            format!("the image {name} changes during a run: let it only depend on the node, settings and version")
        })?)
    }

    /// Makes a path absolute, and leaves a name as it is.
    pub(super) fn locate(&self, text: &str) -> String {
        let folder = self.description.folder().filter(|_| is_host_path(text));
        folder.map_or_else(
            || text.into(),
            |folder| folder.join(text).components().collect::<PathBuf>().display().to_string(),
        )
    }
}

/// The images of the first release, and of the next one.
fn names_in_both(
    description: &Description,
    release: Option<&Release>,
    servers: u16,
    settings: &Settings,
) -> Result<BTreeSet<String>, SystemError> {
    let mut names = image_names(description, servers, settings.as_map())?;
    if let Some(release) = release {
        let settings = settings.as_map().clone().into_iter().chain(release.settings.clone()).collect();
        names.extend(image_names(&description.in_release(release), servers, &settings)?);
    }
    Ok(names)
}

fn image_names(
    description: &Description,
    servers: u16,
    settings: &BTreeMap<String, String>,
) -> Result<BTreeSet<String>, SystemError> {
    let nodes = NodeValues::examples(servers);
    let mut names = BTreeSet::new();
    for node in &nodes {
        let template = Template::new(description, settings, &nodes, node, Path::new("/"));
        names.extend(template.containers()?.into_iter().map(|container| container.image));
    }
    Ok(names)
}
