//! What Linux and macOS have no common interface for. Both files have the same functions.

#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "macos")]
mod macos;

#[cfg(target_os = "linux")]
pub use linux::*;
#[cfg(target_os = "macos")]
pub use macos::*;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_process_uses_some_of_the_available_memory() {
        let available = available_memory().expect("the host has memory");
        assert!((1 << 20..available).contains(&(resident_memory() as u64)));
    }
}
