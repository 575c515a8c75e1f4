//! `log`: appends alert data to a file, one line per event.

use tick::{ArgType, Signature};

use crate::parameter::{int, text};
use crate::{Context, HandlerKind, HandlerRequest, Options, Script};

/// The default mode of a new file.
const DEFAULT_MODE: u32 = 0o600;

pub(super) static LOG: HandlerKind = HandlerKind {
    script: Some(Script {
        method: Signature::method("log", &[ArgType::String]),
        arguments: &["path"],
        go_type: "LogHandler",
    }),
    options: &[text("path", "filePath").destination(), int("mode", "mode")],
    check,
    ..HandlerKind::sender("log", render)
};

fn check(options: &Options) -> Result<(), String> {
    let path = options.text("path");
    if !path.starts_with('/') {
        return Err(format!("log path must be absolute: {path} is not absolute"));
    }
    mode(options).map(drop)
}

/// Permission bits of a new file, without set-user-ID and similar bits. The owner must be able to
/// write.
fn mode(options: &Options) -> Result<u32, String> {
    let mode = options.int("mode");
    match u32::try_from(mode) {
        Ok(0) => Ok(DEFAULT_MODE),
        Ok(mode) if mode & 0o200 != 0 => Ok(mode & 0o777),
        _ => Err(format!("invalid file mode {}, must be user writable", show_mode(mode))),
    }
}

/// `-rw-r--r--`.
fn show_mode(mode: i64) -> String {
    let bits = "rwxrwxrwx".char_indices();
    let shown = bits.map(|(i, c)| if mode & (1 << (8 - i)) != 0 { c } else { '-' });
    std::iter::once('-').chain(shown).collect()
}

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let path = c.text("path").to_owned();
    let text = c.event.alert_data();
    Ok(HandlerRequest::File { path, mode: mode(c.options)?, text })
}
