//! Commands in a description: one template for each word, so that values need no quotes.

use serde::de::Error;
use serde::{Deserialize, Deserializer};

/// Reads a command. The error for a text shows the list that it should be.
pub fn command_line<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    #[derive(Deserialize)]
    #[serde(
        untagged,
        expecting = "expected a command as a list of texts, such as [\"./server\", \"--port\", \"8000\"]"
    )]
    enum CommandForm {
        List(Vec<String>),
        Text(String),
    }
    match CommandForm::deserialize(deserializer)? {
        CommandForm::List(command_line) => Ok(command_line),
        CommandForm::Text(text) => {
            let command_line: Vec<&str> = text.split_whitespace().collect();
            Err(D::Error::custom(format!("a command is a list of words: write {command_line:?}")))
        }
    }
}
