//! Templates that select nodes or settings, such as `on = "{{ node == 1 }}"`.

/// Reads a filled-in template of `on`.
pub fn parse_condition(text: &str) -> Result<bool, String> {
    match text.trim() {
        "true" | "True" => Ok(true),
        "false" | "False" => Ok(false),
        other => Err(format!("`on` must be true or false, not {other:?}")),
    }
}
