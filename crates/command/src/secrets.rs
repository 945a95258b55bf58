//! The secrets in the environment of this process, and how they are masked in output and files.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::env;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::LazyLock;

use memchr::memmem;

/// The variables from which Rashomon itself reads credentials.
pub const OWN_SECRETS: [&str; 5] = [
    "RASHOMON_PASSWORD",
    "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SESSION_TOKEN",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN",
];

/// A variable is a secret, too, if its name ends like this.
const SECRET_SUFFIXES: [&str; 9] =
    ["PASSWORD", "PASSWD", "_PASS", "SECRET", "TOKEN", "API_KEY", "ACCESS_KEY", "SECRET_KEY", "PRIVATE_KEY"];

/// Files are searched in blocks of this size.
const BLOCK_BYTES: usize = 1 << 20;

/// Texts that must not appear in output or files.
pub struct Secrets {
    /// Each secret in all its escaped forms, the longest first.
    forms: Vec<String>,
}

/// The text with `*` in place of each byte of the secrets of this process.
#[must_use]
pub fn masked(text: &str) -> Cow<'_, str> {
    Secrets::of_process().mask(text)
}

/// Like [`masked`], for a text that was cut off, maybe in the middle of a secret.
#[must_use]
pub fn masked_start(text: &str) -> String {
    Secrets::of_process().mask_start(text)
}

impl Secrets {
    /// The secrets in the environment of this process.
    #[must_use]
    pub fn of_process() -> &'static Self {
        static SECRETS: LazyLock<Secrets> = LazyLock::new(|| {
            Secrets::new(
                env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok())),
            )
        });
        &SECRETS
    }

    fn new(variables: impl Iterator<Item = (String, String)>) -> Self {
        let mut forms = BTreeSet::new();
        for (name, value) in variables {
            let is_path = value.starts_with('/') && Path::new(&value).exists();
            let secrets =
                (is_secret_name(&name) && !is_path).then_some(value.as_str()).into_iter().chain(url_password(&value));
            // Logs are quoted line by line.
            let lines = secrets.flat_map(str::lines).map(str::trim);
            forms.extend(lines.filter(|line| is_distinctive(line)).flat_map(escaped_forms));
        }
        let mut forms = Vec::from_iter(forms);
        forms.sort_by_key(|form| Reverse(form.len()));
        Self { forms }
    }

    fn mask<'a>(&self, text: &'a str) -> Cow<'a, str> {
        self.forms.iter().fold(text.into(), |text, form| match text.contains(form) {
            true => text.replace(form, &"*".repeat(form.len())).into(),
            false => text,
        })
    }

    fn mask_start(&self, text: &str) -> String {
        let text = self.mask(text);
        let starts_secret = |at: &usize| self.forms.iter().any(|form| form.starts_with(&text[*at..]));
        let cut = text.char_indices().map(|(at, _)| at).find(starts_secret).unwrap_or(text.len());
        format!("{}{}", &text[..cut], "*".repeat(text.len() - cut))
    }

    /// Whether there are no secrets.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.forms.is_empty()
    }

    /// Overwrites the secrets in a file with `*`. All positions in the file stay the same.
    ///
    /// # Errors
    /// The file can't be read or written.
    pub fn mask_file(&self, file: &File) -> io::Result<()> {
        let Some(longest) = self.forms.first() else { return Ok(()) };
        let length = file.metadata()?.len();
        // Blocks overlap, so that each secret is completely in one of them.
        let mut buffer = vec![0; BLOCK_BYTES + longest.len()];
        for offset in (0..length).step_by(BLOCK_BYTES) {
            let size = buffer.len().min(usize::try_from(length - offset).unwrap_or(usize::MAX));
            let block = &mut buffer[..size];
            file.read_exact_at(block, offset)?;
            for form in &self.forms {
                for position in memmem::find_iter(block, form) {
                    file.write_all_at(&vec![b'*'; form.len()], offset + position as u64)?;
                }
            }
        }
        Ok(())
    }
}

pub(crate) fn is_secret_name(name: &str) -> bool {
    OWN_SECRETS.contains(&name) || SECRET_SUFFIXES.iter().any(|suffix| name.to_uppercase().ends_with(suffix))
}

/// The password in `scheme://user:password@host`.
pub(crate) fn url_password(value: &str) -> Option<&str> {
    let authority = value.split_once("://")?.1.split('/').next()?;
    Some(authority.rsplit_once('@')?.0.split_once(':')?.1)
}

/// Numbers and short words, such as `postgres`, also occur by chance. Masking them would damage plans and histories.
fn is_distinctive(value: &str) -> bool {
    let is_short_word = value.len() <= 8 && value.bytes().all(|byte| byte.is_ascii_lowercase());
    value.len() >= 6 && !is_short_word && !value.bytes().all(|byte| byte.is_ascii_digit())
}

/// The secret as it is and inside shell quotes, and both escaped for JSON and HTML.
fn escaped_forms(secret: &str) -> impl Iterator<Item = String> + use<> {
    [secret.to_owned(), secret.replace('\'', r"'\''")].into_iter().flat_map(|text| {
        let json = text.replace('\\', r"\\").replace('"', "\\\"");
        let html = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;");
        [text, json, html]
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn secrets(variables: &[(&str, &str)]) -> Secrets {
        Secrets::new(variables.iter().map(|(name, value)| ((*name).into(), (*value).into())))
    }

    #[test]
    fn secrets_are_found_by_their_names_and_in_urls() {
        let secrets = secrets(&[
            ("RASHOMON_PASSWORD", "hunter2"),
            ("GITHUB_TOKEN", "ghp_abc"),
            ("DATABASE_URL", "postgres://me:pass-1@db/x"),
            ("MODE", "memory-only"),
            ("PGPASSWORD", "postgres"),
            ("MAX_TOKEN", "1000000"),
        ]);
        let masked = secrets.mask("hunter2 ghp_abc me:pass-1@db memory-only postgres 1000000");
        assert_eq!(masked, "******* ******* me:******@db memory-only postgres 1000000");
        assert_eq!(secrets.mask_start("AUTH hunter2 ghp_a"), "AUTH ******* *****");
    }

    #[test]
    fn escaped_secrets_are_masked_and_json_stays_valid() {
        let password = "a\"b<c'd\\";
        let secrets = secrets(&[("RASHOMON_PASSWORD", password)]);
        let json = serde_json::to_string(password).unwrap();
        assert_eq!(serde_json::from_str::<String>(&secrets.mask(&json)).unwrap(), "*".repeat(10));
        for escaped in ["a&quot;b&lt;c'd\\", "a\"b<c'\\''d\\"] {
            assert_eq!(secrets.mask(escaped), "*".repeat(escaped.len()));
        }
    }

    #[test]
    fn a_secret_between_two_blocks_of_a_file_is_masked() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let content = |secret: &str| format!("{}{secret} {secret}", "x".repeat(BLOCK_BYTES - 3));
        fs::write(&file, content("hunter2")).unwrap();
        secrets(&[("RASHOMON_PASSWORD", "hunter2")]).mask_file(file.as_file()).unwrap();
        assert!(fs::read_to_string(&file).unwrap() == content("*******"));
    }
}
