//! How clients talk to a described system.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The field `protocol` of a description.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", expecting = "expected the name of a protocol, such as \"http\"")]
pub enum Protocol {
    /// Only by test commands.
    #[default]
    None,
    /// By a program of the user, which reads calls and writes outcomes as JSON lines.
    Process,
    /// By HTTP requests that the description defines.
    Http,
    /// By the native protocol with this name.
    #[serde(untagged)]
    Native(String),
}
