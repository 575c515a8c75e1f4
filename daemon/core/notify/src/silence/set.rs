//! The silences that `kapacitor apply` deploys from the files of a set.
//!
//! Such a silence has the id `SET:NAME:SUFFIX`. The suffix tells its versions apart, because an edit
//! may end a silence and begin another one. The set isn't a field, because clients of earlier
//! releases can't list silences that have a field they don't know.

use super::Silence;

/// The characters of a random id that become the suffix.
const SUFFIX_CHARS: usize = 8;

/// The set and the file that a silence comes from. Neither name contains a colon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SetSilence<'a> {
    pub set: &'a str,
    /// The name of the file, without its extension.
    pub name: &'a str,
}

impl SetSilence<'_> {
    /// The id of a new version of the silence.
    pub fn id(self, random: &str) -> String {
        let suffix: String = random.chars().take(SUFFIX_CHARS).collect();
        format!("{}:{}:{suffix}", self.set, self.name)
    }
}

impl Silence {
    /// `None` for a silence that was created by hand.
    pub fn in_set(&self) -> Option<SetSilence<'_>> {
        let (set, rest) = self.id.split_once(':')?;
        let (name, _) = rest.split_once(':')?;
        Some(SetSilence { set, name })
    }

    /// The id of a silence that replaces this one. It stays in its set, so the next `apply` reverts
    /// the edit.
    pub fn successor_id(&self, random: String) -> String {
        self.in_set().map(|origin| origin.id(&random)).unwrap_or(random)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silence_and_its_successors_stay_in_their_set() {
        let origin = SetSilence { set: "db", name: "backup" };
        let deployed = Silence { id: origin.id("4ff3e8a2-6c1d"), ..Silence::default() };
        assert_eq!(deployed.in_set(), Some(origin));
        assert_eq!(deployed.successor_id("0123456789".into()), "db:backup:01234567");

        let by_hand = Silence { id: "4ff3e8a2-6c1d".into(), ..Silence::default() };
        assert_eq!(by_hand.in_set(), None);
        assert_eq!(by_hand.successor_id("0123456789".into()), "0123456789");
    }
}
