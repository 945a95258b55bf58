//! The programs of servers: those of this machine, or packages in a cache folder.
//!
//! Nothing outside of that folder is installed. So no service is started or changed, no special rights are needed, and
//! several versions can coexist.
//!
//! ```
//! use rashomon_install::Install;
//!
//! let mut install = Install { versions: vec!["3.6.17".into(), "3.5.21".into()], ..Install::default() };
//! assert_eq!(install.select("3.5"), "3.5.21");
//! ```

mod atomic_folder;
mod built_in_folder;
mod error;
mod fetch;
mod image;
mod installer;
mod links;
mod packages;
mod programs;
mod progress;
mod search_path;
mod sources;
mod tools;

pub use atomic_folder::create_atomically;
pub use built_in_folder::BuiltInFolder;
pub use error::InstallError;
pub use image::{Digest, HealthCheck, Image, RunOptions};
pub use installer::Installer;
pub use packages::{Install, Source, Version};
pub use programs::Programs;
pub use progress::Progress;
pub use search_path::on_machine;
pub use tools::missing_tools;
