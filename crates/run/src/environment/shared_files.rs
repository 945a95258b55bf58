//! The files below `/tmp` and the home folder that all nodes share with the machine in real time.

use std::env;
use std::path::Path;

use rashomon_command::inherited_variables;
use rashomon_install::Installer;
use rashomon_plan::Plan;
use rashomon_supervisor::NodeFiles;

use crate::loaded::FileNames;

/// Shares the project, the results, the cache, and what the plan names. Nodes may use those as common storage.
pub(super) fn share_files(files: &mut NodeFiles, plan: &Plan, nodes_folder: &Path) {
    let mut folders = vec![FileNames::of(plan).project().to_owned()];
    folders.extend(env::current_dir());
    folders.extend(nodes_folder.canonicalize());
    folders.extend(Installer::new().map(|installer| installer.cache().to_owned()));
    for folder in folders {
        files.share(&folder);
        files.share_named_in(&folder.to_string_lossy());
    }

    let mut text = serde_json::to_string(plan).unwrap_or_default();
    let passed = plan.system.abilities().definition.map(|definition| definition.passed_variables());
    for value in passed.into_iter().flatten().filter_map(|name| env::var(name).ok()) {
        text = format!("{text}\n{value}");
    }
    files.share_named_in(&text);

    // As in virtual time, any variable may name an entry of /tmp. Too many name tools in the home folder.
    for (_, value) in inherited_variables().iter().filter(|(name, _)| name != "TMPDIR") {
        for path in env::split_paths(value).filter(|path| path.starts_with("/tmp")) {
            files.share_named_in(&path.to_string_lossy());
        }
    }
}
