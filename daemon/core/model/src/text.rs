//! Fast comparison of names and tag values, which happens several times for each point.

use std::cmp::Ordering;

/// Like `==`, but faster for short strings, and for those that the parser has shared.
#[inline]
pub fn same_text(a: &str, b: &str) -> bool {
    a.len() == b.len() && (a.as_ptr() == b.as_ptr() || same(a.as_bytes(), b.as_bytes()))
}

/// Like `cmp`, but faster for strings with a long common start, such as the IDs of similar alerts.
#[inline]
pub fn compare_texts(a: &str, b: &str) -> Ordering {
    let (a, b) = (a.as_bytes(), b.as_bytes());
    let words = a.as_chunks::<8>().0.iter().zip(b.as_chunks::<8>().0);
    let equal = 8 * words.take_while(|(a, b)| a == b).count();
    a[equal..].iter().cmp(&b[equal..])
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_ordered_as_strings_are() {
        let start = "ResourceExhausted:host=é";
        let cuts = (0..=start.len()).filter_map(|end| start.get(..end));
        let texts: Vec<_> = cuts
            .flat_map(|cut| ["", "a", "z", "éaaaaaaaaa"].map(|end| [cut, end].concat()))
            .collect();
        for a in &texts {
            for b in &texts {
                assert_eq!(compare_texts(a, b), a.cmp(b), "{a} and {b}");
            }
        }
    }
}
