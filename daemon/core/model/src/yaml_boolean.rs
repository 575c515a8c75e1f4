//! The booleans of YAML 1.1, which Kapacitor 1.8 and kubectl read.

/// Reads one of the words that YAML 1.1 has for true and false, but that are strings in YAML 1.2.
pub fn yaml_boolean(word: &str) -> Option<bool> {
    match word {
        "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => Some(true),
        "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => Some(false),
        _ => None,
    }
}
