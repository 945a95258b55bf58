//! Where the nodes of a real run are: in a sandbox, or on hosts that the user runs.

mod administrator;
mod cluster;
mod damage;
mod exits;
mod hosts;
mod injector;
mod private_files;
mod setup;
mod shared_files;

pub(crate) use cluster::RunningCluster;
pub use injector::SandboxInjector;
pub(crate) use private_files::private_files_remark;
