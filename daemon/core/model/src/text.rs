//! Fast comparison of names and tag values, which happens several times for each point.

/// Like `==`, but faster for short strings, and for those that the parser has shared.
#[inline]
pub fn same_text(a: &str, b: &str) -> bool {
    std::ptr::eq(a, b) || same(a.as_bytes(), b.as_bytes())
}

/// Compares short strings word by word; musl's `memcmp` compares byte by byte.
#[inline]
pub(crate) fn same(a: &[u8], b: &[u8]) -> bool {
    if a.len() != b.len() {
        return false;
    }
    if let (Some(end), Some(other)) = (a.last_chunk::<8>(), b.last_chunk()) {
        return end == other && a.as_chunks::<8>().0.iter().eq(b.as_chunks().0);
    }
    if let (Some(end), Some(other)) = (a.last_chunk::<4>(), b.last_chunk()) {
        return end == other && a.first_chunk::<4>() == b.first_chunk();
    }
    // The first, second and last byte are all that a string of up to three bytes has.
    a.first() == b.first() && a.last() == b.last() && a.get(1) == b.get(1)
}
