//! `kapacitor fmt PATH…`: formats scripts in place, without a member.

use std::fmt::Write as _;
use std::io::Write as _;
use std::path::Path;

use super::{error_excerpt, find_files, manifest};
use crate::command::{Call, Command, CommandResult, Failure, Output};
use crate::flags::Flag;
use crate::{file, terminal};

pub(crate) const COMMAND: Command = Command {
    name: "fmt",
    arguments: "<files or directories>",
    about: "Formats TICKscripts without a server.\n\
            Rewrites .tick files in place and lists the ones that changed. Searches directories \
            for them.\n\
            In a KapacitorTask or KapacitorTemplate, only the `script: |` block is rewritten.\n\
            Pass - as the only argument to read from standard input and write to standard output.",
    flags: &[Flag::switch(
        "check",
        "don't change any files; exit with code 1 if a file needs formatting",
    )],
    run: |call| Box::pin(async move { run(&call) }),
};

/// The name of standard input in messages.
const INPUT: &str = "<stdin>";

fn run(call: &Call) -> CommandResult {
    let only_checks = call.line.is_on("check");
    match &call.arguments()[..] {
        [] => return Err(Failure::usage("Must provide a script, a directory of scripts, or -.")),
        ["-"] => return format_input(only_checks),
        all if all.contains(&"-") => {
            return Err(Failure::usage("- cannot be combined with other files."));
        }
        _ => {}
    }
    let mut output = Output::default();
    let mut notes = Vec::new();
    let is_wanted = |path: &Path| client::folder::is_script(path) || manifest::has_rules(path);
    for path in find_files::find(&call.line.arguments, is_wanted, "*.tick files or resources")? {
        let _ = match format_file(&path, only_checks, &mut notes) {
            Ok(true) => writeln!(output.out, "{}", find_files::shown(&path)),
            Ok(false) => Ok(()),
            Err(error) => writeln!(output.note, "{error}"),
        };
    }
    let has_passed = output.note.is_empty() && (!only_checks || output.out.is_empty());
    output.note += &Output::notes(notes).note;
    if has_passed { Ok(output) } else { Err(Failure::InvalidFiles(output)) }
}

/// Returns true if the file was not formatted.
fn format_file(path: &Path, only_checks: bool, notes: &mut Vec<String>) -> Result<bool, String> {
    let name = find_files::shown(path);
    let text = file::read(&name)?;
    let formatted = match manifest::read(path)? {
        Some(resources) => manifest::format(&resources, notes)?,
        None => Some(format(&name, &text)?),
    };
    let Some(formatted) = formatted.filter(|formatted| *formatted != text) else {
        return Ok(false);
    };
    if !only_checks {
        let is_from_windows = std::fs::read(path).is_ok_and(|bytes| bytes.contains(&b'\r'));
        let newline = if is_from_windows { "\r\n" } else { "\n" };
        file::replace(path, &formatted.replace('\n', newline))?;
    }
    Ok(true)
}

fn format_input(only_checks: bool) -> CommandResult {
    terminal::stop_progress();
    let text = file::read_input()?;
    let formatted = format(INPUT, &text)
        .map_err(|error| Failure::InvalidFiles(Output::new(String::new(), error + "\n")))?;
    if only_checks {
        let unformatted = Failure::InvalidFiles(format!("{INPUT}\n").into());
        return if formatted == text { Ok(Output::default()) } else { Err(unformatted) };
    }
    // Only a terminal gets escaped text: escapes would change the strings of the script.
    let Ok(mut out) = terminal::binary_output() else { return Ok(Output::data(formatted)) };
    out.write_all(formatted.as_bytes()).map_err(|error| format!("cannot write: {error}"))?;
    Ok(Output::default())
}

fn format(name: &str, text: &str) -> Result<String, String> {
    tick::format_file(text).map_err(|error| error_excerpt::describe(name, text, &error))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    use crate::{KAPACITOR, fake_member};

    #[test]
    fn only_valid_unformatted_scripts_are_replaced() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = |name: &str| folder.path().join(name);
        let read = |name| fs::read_to_string(path(name)).expect(name);
        let run = |words: &[&str]| {
            let root = folder.path().to_string_lossy();
            let outcome = fake_member::run(&KAPACITOR, &[words, &[&*root]].concat(), &[]);
            (outcome.code, (outcome.out + &outcome.err).replace(&format!("{root}/"), ""))
        };
        let plain = "stream|log() // all";
        let formatted = "stream\n    |log() // all\n";
        for (name, text) in [("a.tick", plain), ("b.tick", formatted), ("target", plain)] {
            fs::write(path(name), text).expect("written");
        }
        symlink("target", path("link.tick")).expect("linked");
        fs::set_permissions(path("a.tick"), fs::Permissions::from_mode(0o640)).expect("set");

        assert_eq!(run(&["fmt", "-check"]), (1, "a.tick\nlink.tick\n".to_owned()));
        assert_eq!(read("a.tick"), plain);
        assert_eq!(run(&["fmt"]), (0, "a.tick\nlink.tick\n".to_owned()));
        assert_eq!([read("a.tick"), read("target")], [formatted; 2]);
        assert_eq!(
            fs::metadata(path("a.tick")).expect("there").permissions().mode() & 0o777,
            0o640
        );
        assert!(path("link.tick").is_symlink());
        assert_eq!(run(&["fmt", "-check"]), (0, String::new()));

        fs::write(path("a.tick"), "stream|(").expect("written");
        fs::write(path("b.tick"), plain).expect("written");
        let said = "b.tick\na.tick:1:8: unexpected (, expected \"identifier\"\n  1 | stream|(\n    |        ^\n";
        assert_eq!(run(&["fmt"]), (1, said.to_owned()));
        assert_eq!(read("a.tick"), "stream|(");
        assert_eq!(fs::read_dir(folder.path()).expect("readable").count(), 4);
    }
}
