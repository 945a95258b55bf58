//! The owner of a data folder. A member that starts in the folder of another one would take over its vote and its log.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::NodeError;
use rashomon_core::NodeId;
use rashomon_server::wal::WalError;

const NAME: &str = "identity.json";

#[derive(PartialEq, Eq, Debug, Serialize, Deserialize)]
struct Identity {
    cluster: String,
    node: NodeId,
}

impl Identity {
    fn describe(&self) -> String {
        format!("{} of cluster {:?}", self.node, self.cluster)
    }
}

/// Whether the folder already belongs to this node. A folder without an owner is claimed with [`claim`].
pub(super) fn is_claimed(folder: &Path, cluster: &str, node: NodeId) -> Result<bool, NodeError> {
    let path = folder.join(NAME);
    let damaged = |cause| WalError::Corrupt {
        path: path.clone(),
        offset: None,
        problem: format!("this file is damaged ({cause})"),
    };
    let found: Identity = match fs::read(&path) {
        Ok(bytes) => serde_json::from_slice(&bytes).map_err(damaged)?,
        Err(missing) if missing.kind() == io::ErrorKind::NotFound => return Ok(false),
        Err(cause) => return Err(NodeError::File { doing: "reading", path, cause }),
    };
    let ours = Identity { cluster: cluster.into(), node };
    if found == ours {
        return Ok(true);
    }
    Err(NodeError::WrongFolder { path, found: found.describe(), expected: ours.describe() })
}

/// Stores the owner of the folder.
pub(super) fn claim(folder: &Path, cluster: &str, node: NodeId) -> Result<(), NodeError> {
    let written = write(folder, &Identity { cluster: cluster.into(), node });
    written.map_err(|cause| NodeError::File { doing: "writing", path: folder.join(NAME), cause })
}

fn write(folder: &Path, identity: &Identity) -> io::Result<()> {
    let temporary = folder.join("identity.json.tmp");
    let mut file = File::create(&temporary)?;
    file.write_all(&serde_json::to_vec(identity)?)?;
    file.sync_all()?;
    fs::rename(&temporary, folder.join(NAME))?;
    File::open(folder)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_belongs_to_the_first_node_that_uses_it() {
        let folder = tempfile::tempdir().unwrap();
        assert!(!is_claimed(folder.path(), "c", NodeId(1)).unwrap());
        claim(folder.path(), "c", NodeId(1)).unwrap();
        assert!(is_claimed(folder.path(), "c", NodeId(1)).unwrap());
        for (cluster, node) in [("c", 2), ("d", 1)] {
            let error = is_claimed(folder.path(), cluster, NodeId(node)).unwrap_err();
            assert!(error.to_string().contains("belongs to n1 of cluster \"c\""), "{error}");
        }
    }

    #[test]
    fn a_damaged_file_is_rejected_with_advice() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join(NAME), "{\"cluster\"").unwrap();
        let error = is_claimed(folder.path(), "c", NodeId(1)).unwrap_err().to_string();
        assert!(error.contains(NAME) && error.contains("replace the node"), "{error}");
    }
}
