//! File permissions. A member's data includes passwords, tokens and keys, so only its own user may
//! access it.

use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;

/// Permissions of every file.
pub const FILE_MODE: u32 = 0o600;

/// Creates a directory that only the owner can access.
///
/// # Errors
/// The system's error, also if the directory exists or its parent does not.
pub fn create_dir(dir: &Path) -> io::Result<()> {
    DirBuilder::new().mode(0o700).create(dir)
}
