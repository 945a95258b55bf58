//! The secrets in the environment of this process, and how they are masked in output and files.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use memchr::memmem;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// The variables from which Rashomon itself reads credentials.
pub const OWN_SECRETS: [&str; 5] = [
    "RASHOMON_PASSWORD",
    "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SESSION_TOKEN",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN",
];

/// It lists further variables that are secrets, with commas between them. Their values are also masked if they are short words.
const DECLARED_SECRETS: &str = "RASHOMON_SECRETS";

/// A variable is a secret, too, if its name ends like this.
const SECRET_SUFFIXES: [&str; 21] = [
    "PASSWORD",
    "PASSWD",
    "PASSPHRASE",
    "_PASS",
    "_PWD",
    "_PW",
    "SECRET",
    "TOKEN",
    "_PAT",
    "CREDENTIAL",
    "CREDENTIALS",
    "APIKEY",
    "API_KEY",
    "ACCESS_KEY",
    "ACCOUNT_KEY",
    "ENCRYPTION_KEY",
    "LICENSE_KEY",
    "MASTER_KEY",
    "PRIVATE_KEY",
    "SECRET_KEY",
    "SIGNING_KEY",
];
/// These may also stand in the middle of a name, as in `DB_PASSWORD_PROD` or `SECRET_KEY_BASE`.
const SECRET_WORDS: [&str; 4] = ["PASSWORD", "PASSWD", "PASSPHRASE", "SECRET"];
/// With such a last word, a variable only says something about a secret, as `PASSWORD_FILE` does.
const DESCRIPTIVE_WORDS: [&str; 18] = [
    "ALGORITHM",
    "ARN",
    "AUTH",
    "AUTHENTICATION",
    "BACKEND",
    "DIR",
    "ENCRYPTION",
    "FILE",
    "ID",
    "METHOD",
    "MODE",
    "NAME",
    "PATH",
    "POLICY",
    "SOURCE",
    "TYPE",
    "URL",
    "USER",
];
/// A shorter value would match in the names and the syntax of our own files.
const MIN_DECLARED_BYTES: usize = 4;

/// What is escaped in a query or a form (RFC 3986, section 2.3), in a path, and by `encodeURIComponent` of JavaScript.
const URL_SETS: [&AsciiSet; 3] =
    [RESERVED, &RESERVED.remove(b'/'), &RESERVED.remove(b'!').remove(b'*').remove(b'\'').remove(b'(').remove(b')')];
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Shorter parts of a secret often occur by chance.
const MIN_FRAGMENT_BYTES: usize = 3;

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
        let variables = BTreeMap::from_iter(variables);
        let declared = variables.get(DECLARED_SECRETS).map_or("", String::as_str);
        let mut forms = BTreeSet::new();
        for (name, value) in &variables {
            let is_declared = is_listed(declared, name);
            let is_path = value.starts_with('/') && Path::new(value).exists();
            let is_secret = is_declared || (has_name_of_secret(name) && !is_path);
            let passwords = url_password(value).into_iter().chain(password_parameter(value));
            let secrets = is_secret.then_some(value.as_str()).into_iter().chain(passwords);
            let decoded = url_password(value).map(|password| percent_decode_str(password).decode_utf8_lossy());
            // Logs are quoted line by line.
            let lines = secrets.chain(decoded.as_deref()).flat_map(str::lines).map(str::trim);
            let can_be_masked = |line: &&str| is_distinctive(line) || (is_declared && is_maskable_on_request(line));
            for line in lines.filter(can_be_masked) {
                forms.extend(escaped_forms(line));
                forms.extend(base64_forms(line));
                for set in URL_SETS {
                    let encoded = utf8_percent_encode(line, set).to_string();
                    forms.extend([encoded.replace("%20", "+"), encoded]);
                }
            }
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

    /// Overwrites the secrets in a part of a stream or a file with `*`, also those that begin or end in another part.
    pub fn mask_part(&self, bytes: &mut [u8]) {
        let end = bytes.len();
        for form in self.forms.iter().map(String::as_bytes) {
            for start in Vec::from_iter(memmem::find_iter(bytes, form)) {
                bytes[start..start + form.len()].fill(b'*');
            }
            if end >= MIN_FRAGMENT_BYTES && memmem::find(form, bytes).is_some() {
                bytes.fill(b'*');
            }
            let fragments = || MIN_FRAGMENT_BYTES..form.len();
            if let Some(len) = fragments().rfind(|len| bytes.ends_with(&form[..*len])) {
                bytes[end - len..].fill(b'*');
            }
            if let Some(len) = fragments().rfind(|len| bytes.starts_with(&form[form.len() - len..])) {
                bytes[..len].fill(b'*');
            }
        }
    }

    /// Whether there are no secrets.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.forms.is_empty()
    }

    /// Overwrites the secrets in a file with `*`. All positions in the file stay the same. It is read even if there are no secrets.
    ///
    /// # Errors
    /// The file can't be read or written.
    pub fn mask_file(&self, file: &File) -> io::Result<()> {
        self.search_file(file, |position, len| file.write_all_at(&vec![b'*'; len], position))
    }

    /// Whether the file contains one of the secrets.
    ///
    /// # Errors
    /// The file can't be read.
    pub fn are_in_file(&self, file: &File) -> io::Result<bool> {
        let mut is_found = false;
        if !self.is_empty() {
            self.search_file(file, |_, _| {
                is_found = true;
                Ok(())
            })?;
        }
        Ok(is_found)
    }

    /// Calls `found` with the position and the length of each secret.
    fn search_file(&self, file: &File, mut found: impl FnMut(u64, usize) -> io::Result<()>) -> io::Result<()> {
        let longest = self.forms.first().map_or(0, String::len);
        let length = file.metadata()?.len();
        // Blocks overlap, so that each secret is completely in one of them.
        let mut buffer = vec![0; BLOCK_BYTES + longest];
        for offset in (0..length).step_by(BLOCK_BYTES) {
            let size = buffer.len().min(usize::try_from(length - offset).unwrap_or(usize::MAX));
            let block = &mut buffer[..size];
            file.read_exact_at(block, offset)?;
            for form in &self.forms {
                for position in memmem::find_iter(block, form) {
                    found(offset + position as u64, form.len())?;
                }
            }
        }
        Ok(())
    }
}

pub(crate) fn is_secret_name(name: &str) -> bool {
    has_name_of_secret(name) || env::var(DECLARED_SECRETS).is_ok_and(|declared| is_listed(&declared, name))
}

fn is_listed(list: &str, name: &str) -> bool {
    list.split(',').any(|listed| listed.trim() == name)
}

fn has_name_of_secret(name: &str) -> bool {
    let upper_case = name.to_uppercase();
    // A number often tells two of them apart, as in `API_TOKEN_2`.
    let stem = upper_case.trim_end_matches(|char: char| char.is_ascii_digit() || char == '_');
    let has_suffix = SECRET_SUFFIXES.iter().any(|suffix| stem.ends_with(suffix));
    let has_word = stem.split('_').any(|word| SECRET_WORDS.contains(&word));
    let is_descriptive = stem.rsplit('_').next().is_some_and(|last| DESCRIPTIVE_WORDS.contains(&last));
    OWN_SECRETS.contains(&name) || has_suffix || (has_word && !is_descriptive)
}

/// The password in a connection string such as `host=db password=x`, `Server=db;Password=x` or `jdbc:h2:db?password=x`.
pub(crate) fn password_parameter(value: &str) -> Option<&str> {
    let mut parameters = value.split([' ', ';', '?', '&']).filter_map(|parameter| parameter.split_once('='));
    let (_, password) = parameters.find(|(name, _)| name.to_lowercase().ends_with("password"))?;
    Some(password.trim_matches(['"', '\'']))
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

/// Masking a number would always damage the history.
fn is_maskable_on_request(value: &str) -> bool {
    value.len() >= MIN_DECLARED_BYTES && !value.bytes().all(|byte| byte.is_ascii_digit())
}

/// The secret as it is and inside shell quotes, and both escaped for JSON and HTML.
fn escaped_forms(secret: &str) -> impl Iterator<Item = String> + use<> {
    [secret.to_owned(), secret.replace('\'', r"'\''")].into_iter().flat_map(|text| {
        let json = text.replace('\\', r"\\").replace('"', "\\\"");
        let html = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;");
        let go = with_unicode_escapes(&json, |char| "<>&".contains(char));
        let python = with_unicode_escapes(&json, |char| !char.is_ascii());
        let php = python.replace('/', r"\/");
        [text, json, html, go, python, php]
    })
}

/// JSON allows `\u0026` for any character, and each library uses that for other ones.
fn with_unicode_escapes(json: &str, is_escaped: fn(char) -> bool) -> String {
    let mut escaped = String::new();
    for char in json.chars() {
        if is_escaped(char) {
            escaped.extend(char.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04x}")));
        } else {
            escaped.push(char);
        }
    }
    escaped
}

/// The characters that only depend on the secret, for each of its three possible positions in a group of Base64. HTTP sends passwords like that.
fn base64_forms(secret: &str) -> [String; 3] {
    const BITS_PER_CHAR: usize = 6;
    [0, 1, 2].map(|bytes_before: usize| {
        let text = " ".repeat(bytes_before) + secret;
        let start = (8 * bytes_before).div_ceil(BITS_PER_CHAR);
        let end = 8 * text.len() / BITS_PER_CHAR;
        STANDARD.encode(&text)[start..end].into()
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
    }

    #[test]
    fn other_names_connection_strings_and_declared_variables_are_masked() {
        let secrets = secrets(&[
            ("DB_PASSWORD_PROD", "value-1"),
            ("API_TOKEN_2", "value-2"),
            ("DSN", "host=db password=value-3 user=me"),
            ("PASSWORD_FILE", "etc/passwords"),
            ("RASHOMON_SECRETS", "LOGIN, PIN"),
            ("LOGIN", "tiger"),
            ("PIN", "1234"),
        ]);
        let masked = secrets.mask("value-1 value-2 value-3 etc/passwords tiger 1234");
        assert_eq!(masked, "******* ******* ******* etc/passwords ***** 1234");
    }

    #[test]
    fn secrets_are_masked_in_base64_and_at_the_ends_of_a_message() {
        let secrets = secrets(&[("RASHOMON_PASSWORD", "hunter2")]);
        let mut message = *b"ter2 \xff hunter2 hunt";
        secrets.mask_part(&mut message);
        assert_eq!(&message, b"**** \xff ******* ****");
        for user in ["a", "ab", "abc"] {
            assert!(secrets.mask(&STANDARD.encode(format!("{user}:hunter2"))).contains("********"));
        }
    }

    #[test]
    fn escaped_secrets_are_masked_and_json_stays_valid() {
        let password = "a\"b<c'd\\";
        let secrets = secrets(&[("RASHOMON_PASSWORD", password)]);
        let json = serde_json::to_string(password).unwrap();
        assert_eq!(serde_json::from_str::<String>(&secrets.mask(&json)).unwrap(), "*".repeat(10));
        for escaped in ["a%22b%3Cc%27d%5C", "a&quot;b&lt;c'd\\", "a\"b<c'\\''d\\"] {
            assert_eq!(secrets.mask(escaped), "*".repeat(escaped.len()));
        }
    }

    #[test]
    fn a_password_is_masked_as_common_libraries_send_it() {
        let secrets = secrets(&[("DATABASE_URL", "postgres://me:a%26b%2F%C3%BC%20c%21@db")]);
        for sent in ["a&b/ü c!", r"a\u0026b/ü c!", r"a&b/\u00fc c!", r"a&b\/\u00fc c!", "a%26b%2F%C3%BC+c!"] {
            assert_eq!(secrets.mask(sent), "*".repeat(sent.len()));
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
