//! Quantities as Kubernetes writes them: `8Gi`, `1.5G`, `1e9`, `50m`.

/// Parses a size into bytes, so that `1Gi` equals `1024Mi`. Returns `None` if the text is invalid.
pub fn bytes(text: &str) -> Option<u64> {
    Some(value(text)?.round() as u64)
}

/// Parses a quantity into bytes or cores. Returns `None` if the text is invalid.
pub fn value(text: &str) -> Option<f64> {
    let number = text.trim_end_matches(char::is_alphabetic);
    let power = |prefixes: &str, prefix: &str| Some(prefixes.find(prefix)? as i32 + 1);
    let factor = match &text[number.len()..] {
        "" => 1.0,
        "m" => 0.001,
        suffix if suffix.len() == 1 => 1000_f64.powi(power("kMGTPE", suffix)?),
        suffix if suffix.len() == 2 => 1024_f64.powi(power("KMGTPE", suffix.strip_suffix('i')?)?),
        _ => return None,
    };
    Some(number.parse::<f64>().ok()? * factor)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_compare_by_value() {
        for (a, b) in [
            ("1Gi", "1024Mi"),
            ("1.5Gi", "1536Mi"),
            ("1G", "1000M"),
            ("1e9", "1G"),
            ("1.1Gi", "1181116006400m"),
        ] {
            assert_eq!(bytes(a).expect(a), bytes(b).expect(b), "{a} {b}");
        }
        assert!(bytes("8G") < bytes("8Gi"));
        for invalid in ["", "Gi", "1X", "1Gib", "1e", "1.2.3"] {
            assert_eq!(bytes(invalid), None, "{invalid}");
        }
    }
}
