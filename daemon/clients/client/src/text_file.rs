//! The only way to read a text file that a person has saved: a script, a definition, a
//! configuration, a key or a secret.
//!
//! A file is UTF-8, unless its byte order mark says that it's UTF-16. The mark is never part of the
//! text, and no other encoding is guessed. In the text, every line ends with a line feed.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// The size limit for files that have no lower one, in bytes.
pub const MAX_BYTES: u64 = 64 << 20;

/// Doesn't name the file, and never quotes it.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("the file is larger than {limit} bytes")]
    TooLarge { limit: u64 },
    #[error("invalid UTF-8 on line {line}: save the file as UTF-8")]
    Encoding { line: usize },
}

struct Decoded {
    /// Has the replacement character in place of invalid bytes.
    text: String,
    has_invalid_bytes: bool,
}

/// Reads a file of at most `limit` bytes.
///
/// # Errors
/// If the file can't be read, is too large, or has another encoding.
pub fn read(path: impl AsRef<Path>, limit: u64) -> Result<String, Error> {
    read_from(File::open(path)?, limit)
}

/// Like [`read`], for a stream such as standard input.
///
/// # Errors
/// Those of [`read`].
pub fn read_from(source: impl Read, limit: u64) -> Result<String, Error> {
    let Decoded { text, has_invalid_bytes } = decode(source, limit)?;
    // UTF-16 without a mark passes for UTF-8, but every other character is a NUL.
    let is_invalid = |character: char| {
        character == '\0' || (has_invalid_bytes && character == char::REPLACEMENT_CHARACTER)
    };
    match text.find(is_invalid) {
        Some(offset) => Err(Error::Encoding { line: text[..offset].split('\n').count() }),
        None => Ok(text),
    }
}

/// Like [`read`], for a file in which only ASCII counts. For example, the comments in a PEM file
/// may have any encoding.
///
/// # Errors
/// If the file can't be read, or is too large.
pub fn read_lossy(path: impl AsRef<Path>, limit: u64) -> Result<String, Error> {
    Ok(decode(File::open(path)?, limit)?.text)
}

fn decode(source: impl Read, limit: u64) -> Result<Decoded, Error> {
    let mut bytes = Vec::new();
    source.take(limit.saturating_add(1)).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > limit {
        return Err(Error::TooLarge { limit });
    }
    let (text, _, has_invalid_bytes) = encoding_rs::UTF_8.decode(&bytes);
    Ok(Decoded { text: text.replace("\r\n", "\n").replace('\r', "\n"), has_invalid_bytes })
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "limit:\n  250 °C 🔥\n";

    fn utf16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(to_bytes).collect()
    }

    #[test]
    fn a_byte_order_mark_selects_the_encoding_and_is_dropped() {
        let marked = format!("\u{feff}{TEXT}");
        for bytes in [
            TEXT.as_bytes().to_vec(),
            marked.as_bytes().to_vec(),
            utf16(&marked, u16::to_le_bytes),
            utf16(&marked, u16::to_be_bytes),
        ] {
            assert_eq!(read_from(&bytes[..], 100).expect("valid"), TEXT);
        }
    }

    #[test]
    fn all_line_endings_give_the_same_text() {
        for ending in ["\r\n", "\r"] {
            let saved = TEXT.replace('\n', ending);
            assert_eq!(read_from(saved.as_bytes(), 100).expect("valid"), TEXT);
        }
    }

    #[test]
    fn any_other_encoding_is_an_error_with_its_line() {
        let windows_1252 = b"limit:\n  250 \xb0C".to_vec();
        for (bytes, expected) in [(windows_1252, 2), (utf16("limit", u16::to_le_bytes), 1)] {
            let result = read_from(&bytes[..], 100);
            assert!(matches!(result, Err(Error::Encoding { line }) if line == expected));
        }
    }

    #[test]
    fn a_lossy_read_keeps_the_ascii() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, b"# \xe9\nkey").expect("written");
        assert!(read_lossy(&file, 100).expect("readable").ends_with("\nkey"));
    }

    #[test]
    fn a_file_over_the_limit_is_refused() {
        assert!(read_from(&b"abc"[..], 3).is_ok());
        assert!(matches!(read_from(&b"abcd"[..], 3), Err(Error::TooLarge { limit: 3 })));
    }
}
