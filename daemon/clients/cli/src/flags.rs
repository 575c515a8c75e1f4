//! Splits a command line into flags and arguments. The syntax and the errors are Go's, but flags
//! may appear anywhere, and `-o` also has the spellings of kubectl and gh.

use crate::command::FORMAT;
use crate::version;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Flag {
    /// Without the dash.
    pub(crate) name: &'static str,
    /// The placeholder for its value in the help. `None` for a switch.
    pub(crate) value: Option<&'static str>,
    pub(crate) help: &'static str,
}

impl Flag {
    pub(crate) const fn value(name: &'static str, value: &'static str, help: &'static str) -> Self {
        Self { name, value: Some(value), help }
    }

    pub(crate) const fn switch(name: &'static str, help: &'static str) -> Self {
        Self { name, value: None, help }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CommandLine {
    pub(crate) arguments: Vec<String>,
    /// In the order given. A switch has the value `true` or `false`.
    pub(crate) flags: Vec<(&'static str, String)>,
    /// How `-o` was spelled, such as `--json`.
    pub(crate) format_spelling: Option<String>,
    /// `-h` or `-help`.
    pub(crate) help: bool,
}

impl CommandLine {
    /// Parses `words` up to the first error. `known` has the flags of all commands.
    pub(crate) fn parse<'a>(
        &mut self,
        words: impl IntoIterator<Item = String>,
        known: impl Iterator<Item = &'a Flag> + Clone,
    ) -> Result<(), String> {
        let mut words = words.into_iter();
        while let Some(word) = words.next() {
            if word == "--" {
                self.arguments.extend(words);
                break;
            }
            let Some(flag) = word.strip_prefix('-').filter(|rest| !rest.is_empty()) else {
                self.arguments.push(word);
                continue;
            };
            let flag = flag.strip_prefix('-').unwrap_or(flag);
            let (name, value) = split(flag, |name| known.clone().any(|flag| flag.name == name));
            if matches!(name, "h" | "help") {
                self.help = true;
                continue;
            }
            if name == version::COMMAND.name {
                self.arguments.insert(0, name.to_owned());
                continue;
            }
            if name == FORMAT.name {
                self.format_spelling = word.split('=').next().map(str::to_owned);
            }

            let flag = known.clone().find(|flag| flag.name == name);
            let flag = flag.ok_or_else(|| self.undefined_flag(name))?;
            let invalid =
                |value| format!("invalid boolean value {value:?} for -{name}: parse error");
            let missing = || format!("flag needs an argument: -{name}");
            let value = match (flag.value, value) {
                (Some(_), Some(value)) => value.to_owned(),
                (Some(_), None) => words.next().ok_or_else(missing)?,
                (None, None) => true.to_string(),
                (None, Some(value)) => parse_bool(value).ok_or_else(|| invalid(value))?.to_string(),
            };
            self.flags.push((flag.name, value));
        }
        Ok(())
    }

    /// The error for a flag that the command does not have.
    pub(crate) fn undefined_flag(&self, name: &str) -> String {
        match &self.format_spelling {
            Some(typed) if name == FORMAT.name => format!("flag provided but not defined: {typed}"),
            _ => format!("flag provided but not defined: -{name}"),
        }
    }

    /// The last value of a flag.
    pub(crate) fn flag(&self, name: &'static str) -> Option<&str> {
        self.all(name).last()
    }

    /// All values of a flag.
    pub(crate) fn all(&self, name: &'static str) -> impl Iterator<Item = &str> {
        self.flags.iter().filter(move |(flag, _)| *flag == name).map(|(_, value)| value.as_str())
    }

    pub(crate) fn is_on(&self, switch: &'static str) -> bool {
        self.flag(switch) == Some("true")
    }
}

/// Splits a flag without its dashes into its name and the value in the same word, if any.
/// `--json`, `--output` and `-ojson` all become `-o`.
fn split(flag: &str, is_known: impl Fn(&str) -> bool) -> (&str, Option<&str>) {
    match flag.split_once('=') {
        Some(("output", value)) => ("o", Some(value)),
        Some((name, value)) => (name, Some(value)),
        None if flag == "output" => ("o", None),
        None if flag == "json" => ("o", Some("json")),
        None if flag.starts_with('o') && !is_known(flag) => ("o", flag.strip_prefix('o')),
        None => (flag, None),
    }
}

/// Go's `strconv.ParseBool`.
pub(crate) fn parse_bool(text: &str) -> Option<bool> {
    match text {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Some(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Some(false),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KNOWN: [Flag; 4] = [
        Flag::value("o", "FORMAT", ""),
        Flag::value("url", "URL", ""),
        Flag::value("dbrp", "DB.RP", ""),
        Flag::switch("skipVerify", ""),
    ];

    fn read(line: &str) -> Result<CommandLine, String> {
        let mut given = CommandLine::default();
        given.parse(line.split_whitespace().map(str::to_owned), KNOWN.iter())?;
        Ok(given)
    }

    #[test]
    fn flags_may_appear_anywhere_with_one_dash_or_two() {
        for line in [
            "-url http://h -skipVerify member add a:1",
            "--url http://h member --skipVerify add a:1",
            "member add a:1 -url=http://h -skipVerify=true",
            "member add -url x --url=http://h -skipVerify=false -skipVerify=T -- a:1",
        ] {
            let given = read(line).expect(line);
            assert_eq!(given.arguments, ["member", "add", "a:1"], "{line}");
            assert_eq!(given.flag("url"), Some("http://h"), "{line}");
            assert!(given.is_on("skipVerify"), "{line}");
        }
    }

    #[test]
    fn a_flag_may_come_more_than_once_and_have_any_value() {
        let given = read("x -dbrp a.b - -dbrp=c.d=e -dbrp -f").expect("valid");
        assert_eq!(given.all("dbrp").collect::<Vec<_>>(), ["a.b", "c.d=e", "-f"]);
        assert_eq!(given.arguments, ["x", "-"]);
        assert!(read("define --help").expect("valid").help);
    }

    #[test]
    fn the_format_has_the_spellings_of_kubectl_and_gh() {
        for line in
            ["-o json a", "-o=json a", "-ojson a", "--output json a", "--output=json a", "--json a"]
        {
            let given = read(line).expect(line);
            assert_eq!(given.flag("o"), Some("json"), "{line}");
            assert_eq!(given.arguments, ["a"], "{line}");
        }
    }

    #[test]
    fn bad_flags_are_named() {
        for (line, expect) in [
            ("-nope", "flag provided but not defined: -nope"),
            ("x -url", "flag needs an argument: -url"),
            ("-skipVerify=maybe", "invalid boolean value \"maybe\" for -skipVerify: parse error"),
        ] {
            assert_eq!(read(line).expect_err(line), expect);
        }
    }
}
