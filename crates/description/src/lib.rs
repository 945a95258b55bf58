//! Systems under test that run unmodified: any server that a TOML file describes.
//!
//! A [description] is a TOML file: how the servers are installed, configured and started, when they are ready, and how
//! clients talk to them. That can be a program in [any language](Protocol::Process), the [HTTP requests](Protocol::Http) of
//! an API, or a [`NativeProtocol`] from the [`Catalog`].
//!
//! Clients never repeat a request, and never give up before the deadline. A request without a response is `info`, and each protocol
//! has one table that says for every error whether it means `fail` or `info`, and why.
//!
//! ```
//! use rashomon_description::{Catalog, Protocol};
//!
//! let text = r#"
//!     name = "kv"
//!     protocol = "http"
//!     workloads = ["register"]
//!     port = 8000
//!     command = ["kv-server", "--listen", "{{ ip }}:{{ port }}"]
//!
//!     [http]
//!     read = "GET /kv/{{ key }}"
//!     write = "PUT /kv/{{ key }}"
//! "#;
//! let description = Catalog::default().parse(text, "kv.toml")?;
//! assert_eq!((description.protocol, description.nodes), (Protocol::Http, 3));
//! # Ok::<(), rashomon_description::DescriptionError>(())
//! ```

mod catalog;
pub mod description;
mod health;
pub mod http;
pub mod install;
pub mod lock;
pub mod logs;
mod outcome;
mod process;
mod protocol;
pub mod rules;
pub mod stream;
mod supervisor;
mod system;
pub mod template;
#[cfg(feature = "testing")]
pub mod testing;

pub use catalog::{BuiltInFolder, Catalog};
pub use description::{Description, DescriptionError};
pub use install::{InstallError, Installer, Programs, Progress};
pub use outcome::{Certainty, short_reason};
pub use process::provide_python_package;
pub use protocol::{NativeProtocol, Protocol};
pub use supervisor::Supervisor;
pub use system::{DescribedSystem, exec_in_container};

#[cfg(test)]
mod test_config;
