//! Symbolic links to loaded files, such as `current` or the packages of pnpm. Node.js and `realpath` resolve them before the file
//! is opened, so its path does not show that another target would be another version.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

const NODE_PACKAGES: &str = "node_modules";
const SYSTEM_LINKS: [&str; 4] = ["/bin", "/sbin", "/lib", "/lib64"];

/// The other paths of these files, through links in the project and in the other paths that programs have used.
pub(super) fn paths_through_links<'a>(
    files: &BTreeSet<PathBuf>,
    project: &Path,
    used: impl Iterator<Item = &'a PathBuf>,
) -> Vec<PathBuf> {
    let parents = files.iter().flat_map(|file| file.ancestors().skip(1));
    let mut folders = BTreeSet::from_iter(parents.filter(|folder| folder.starts_with(project)));
    folders.insert(project);
    let mut links = BTreeSet::from_iter(folders.into_iter().flat_map(links_near));
    let used = BTreeSet::from_iter(used.flat_map(|path| path.ancestors()));
    // Links such as `/lib` never move, and would double the record.
    let may_move = |path: &&Path| path.is_symlink() && !SYSTEM_LINKS.map(Path::new).contains(path);
    links.extend(used.into_iter().filter(may_move).map(Path::to_owned));
    let mut paths = Vec::new();
    for link in links {
        let Ok(target) = link.canonicalize() else { continue };
        for rest in files.iter().filter_map(|file| file.strip_prefix(&target).ok()) {
            paths.push(link.iter().chain(rest).collect());
        }
    }
    paths
}

/// The links in a folder and among its packages for Node.js, which may have a scope: `node_modules/@scope/name`.
fn links_near(folder: &Path) -> Vec<PathBuf> {
    let packages = entries(&folder.join(NODE_PACKAGES));
    let is_scope = |path: &&PathBuf| path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"@"));
    let scoped = Vec::from_iter(packages.iter().filter(is_scope).flat_map(|scope| entries(scope)));
    let mut links = [entries(folder), packages, scoped].concat();
    links.retain(|path| path.is_symlink());
    links
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_file_also_counts_under_the_links_that_lead_to_it() {
        let folder = tempfile::tempdir().unwrap();
        let project = folder.path().canonicalize().unwrap();
        for name in ["v1", "v2", "node_modules/@shop"] {
            fs::create_dir_all(project.join(name)).unwrap();
        }
        for (link, target) in [("current", "v1"), ("next", "v2"), ("node_modules/@shop/kv", "../../v1")] {
            symlink(target, project.join(link)).unwrap();
        }
        let paths = paths_through_links(&BTreeSet::from([project.join("v1/kv.js")]), &project, [].iter());
        assert_eq!(paths, ["current/kv.js", "node_modules/@shop/kv/kv.js"].map(|path| project.join(path)));
    }
}
