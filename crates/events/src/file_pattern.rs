//! The name of a kind of file.

/// Replaces each word that has a digit by `*`, so that all segments of a log count as one file.
#[must_use]
pub fn file_pattern(name: &str) -> String {
    let chars = Vec::from_iter(name.chars());
    let mut pattern = String::new();
    for word in chars.chunk_by(|a, b| a.is_alphanumeric() == b.is_alphanumeric()) {
        if word.iter().any(char::is_ascii_digit) {
            pattern.push('*');
        } else {
            pattern.extend(word);
        }
    }
    pattern
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbered_files_have_one_pattern() {
        assert_eq!(file_pattern("000000000000001a-00000000000003f0.wal"), "*-*.wal");
        assert_eq!(file_pattern("db.tmp.84213"), "db.tmp.*");
        assert_eq!(file_pattern("MANIFEST"), "MANIFEST");
    }
}
