//! Reads hand-written files: scripts, YAML, JSON, keys and certificates.

use std::io;
use std::path::Path;

/// Notepad and PowerShell start files with this.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// Strips a leading byte order mark.
pub fn without_mark(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(bytes)
}

/// The content of a file, without a byte order mark.
///
/// # Errors
/// If the file cannot be opened or read.
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    std::fs::read(path).map(|bytes| without_mark(&bytes).to_vec())
}

/// Like [`read`], for UTF-8 text.
///
/// # Errors
/// As [`read`], and [`io::ErrorKind::InvalidData`] if the content is not UTF-8.
pub fn read_text(path: &Path) -> io::Result<String> {
    String::from_utf8(read(path)?).map_err(|e| io::Error::new(io::ErrorKind::InvalidData, e))
}

/// Like [`read_text`], but fails if the file is larger than `limit` bytes.
pub(crate) fn read_text_within(path: &Path, limit: u64) -> io::Result<String> {
    if path.metadata()?.len() > limit {
        return Err(io::Error::other(format!("the file is larger than {limit} bytes")));
    }
    read_text(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_byte_order_mark_is_stripped() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("a.tick");
        for (content, text) in
            [("\u{feff}stream", Some("stream")), ("stream", Some("stream")), ("\u{feff}", Some(""))]
        {
            std::fs::write(&path, content).expect("written");
            assert_eq!(read_text(&path).ok().as_deref(), text);
        }
        std::fs::write(&path, b"\xff").expect("written");
        assert!(read_text(&path).is_err_and(|e| e.to_string().contains("utf-8")));
    }
}
