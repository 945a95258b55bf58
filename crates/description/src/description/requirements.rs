//! The requirements files of pip. A description has their packages once it is read, so a plan does not need the files.

use std::path::Path;

use rashomon_input::read_text;

use super::Description;
use crate::limited_file::MAX_FILE_BYTES;

/// Files may include each other in a cycle.
const MAX_FILES: usize = 32;
const INCLUDES: [&str; 2] = ["--requirement", "-r"];

impl Description {
    /// Replaces each path in `install.python` by the packages in that file. `folder` is that of the TOML file.
    pub(crate) fn add_requirements(&mut self, folder: &Path) -> Result<(), String> {
        let mut reader = Reader::default();
        for entry in std::mem::take(&mut self.install.python) {
            if entry.starts_with("./") || entry.starts_with("../") {
                reader.read(&folder.join(entry))?;
            } else {
                reader.packages.push(entry);
            }
        }
        self.install.python = reader.packages;
        Ok(())
    }
}

#[derive(Default)]
struct Reader {
    packages: Vec<String>,
    files: usize,
}

impl Reader {
    fn read(&mut self, path: &Path) -> Result<(), String> {
        let name = path.display();
        self.files += 1;
        if self.files > MAX_FILES {
            return Err(format!("install.python leads to more than {MAX_FILES} files: does {name} include itself?"));
        }
        let text = read_text(path, MAX_FILE_BYTES).map_err(|error| format!("can't read {name}: {error}"))?;
        for line in text.replace("\\\n", " ").lines().map(requirement).filter(|line| !line.is_empty()) {
            if let Some(other) = INCLUDES.iter().find_map(|option| line.strip_prefix(option)) {
                self.read(&path.with_file_name(other.trim_start_matches([' ', '='])))?;
            } else if line.starts_with(['-', '.', '/']) || line.contains(['@', ':']) {
                return Err(format!(
                    "{name} has the line {line:?}, but only packages of the index and -r are supported"
                ));
            } else {
                self.packages.push(line);
            }
        }
        Ok(())
    }
}

/// The line without its comment and its hashes.
fn requirement(line: &str) -> String {
    let words = line.split_whitespace().take_while(|word| !word.starts_with('#') && !word.starts_with("--hash"));
    Vec::from_iter(words).join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packages(files: &[(&str, &str)]) -> Result<Vec<String>, String> {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in files {
            std::fs::write(folder.path().join(name), text).unwrap();
        }
        let mut reader = Reader::default();
        reader.read(&folder.path().join(files[0].0)).map(|()| reader.packages)
    }

    #[test]
    fn a_file_is_read_as_pip_compile_and_windows_write_it() {
        let main = "\u{feff}# pinned\r\n-r base.txt\r\nmoto[s3]==5.2.7 \\\r\n    --hash=sha256:ab \\\r\n    --hash=sha256:cd\r\n  # via x\r\n";
        let base = "six >=1.16,<2 ; python_version < '4'  # old\n";
        let expected = ["six >=1.16,<2 ; python_version < '4'", "moto[s3]==5.2.7"];
        assert_eq!(packages(&[("main.txt", main), ("base.txt", base)]).unwrap(), expected);
    }

    #[test]
    fn other_sources_and_cycles_are_errors() {
        for line in ["-e .", "--index-url https://example.com", "a @ https://example.com/a.whl", "./a"] {
            assert!(packages(&[("a.txt", line)]).unwrap_err().contains("only packages of the index"), "{line}");
        }
        assert!(packages(&[("a.txt", "-r a.txt")]).unwrap_err().contains("include itself"));
    }
}
