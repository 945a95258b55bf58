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

mod atomic_folder;
mod built_in_folder;
mod catalog;
mod check;
pub mod compose;
mod container_helper;
pub mod description;
mod health;
pub mod http;
mod limited_file;
pub mod lock;
pub mod logs;
mod node_init;
mod outcome;
mod process;
mod protocol;
mod rules;
mod schema;
mod sdk_output;
mod stop_faults;
pub mod stream;
mod system;
pub mod template;
#[cfg(feature = "testing")]
pub mod testing;

pub use built_in_folder::BuiltInFolder;
pub use catalog::Catalog;
pub use container_helper::exec_in_container;
pub use description::{Description, DescriptionError, Protocol};
pub use node_init::NodeInit;
pub use outcome::{Certainty, short_reason};
pub use process::{EXIT_CODES_OF_IO, provide_python_package};
pub use protocol::NativeProtocol;
pub use sdk_output::{SDK_FOLDER, SDK_STUB};
pub use stop_faults::{QUIET_REQUEST, stop_faults_program, write_stop_faults_programs};
pub use system::DescribedSystem;

#[cfg(test)]
mod test_config;
