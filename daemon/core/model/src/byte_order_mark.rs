//! The byte order mark, which Notepad and PowerShell put before a text. It's never content.

pub const BYTE_ORDER_MARK: char = '\u{feff}';

/// Strips a leading byte order mark from UTF-8, such as the body of a request.
pub fn without_byte_order_mark(text: &[u8]) -> &[u8] {
    text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text)
}
