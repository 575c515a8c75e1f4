//! The prefixes that `join` and `combine` add to names: `.as('l', 'r')`.

use model::Str;

use super::ensure;

/// Maximum length of a prefix with its delimiter, in bytes. Every field of every result has a copy.
pub(super) const MAX_PREFIX: usize = 1_000;

/// What a node requires of its prefixes, and how errors describe that.
pub(super) struct Rules<'a> {
    /// `join` or `combine`.
    pub(super) node: &'a str,
    /// The number of prefixes that the node needs.
    pub(super) count: usize,
    /// The things that get one prefix each, such as `joined streams`.
    pub(super) prefixed: &'a str,
    /// No prefix may contain the delimiter.
    pub(super) delimiter: &'a str,
    /// The delimiter as errors show it.
    pub(super) shown_delimiter: &'a str,
}

impl Rules<'_> {
    /// Checks the arguments of `.as()`, with the original's messages.
    pub(super) fn check(&self, names: &[Str]) -> Result<(), String> {
        let Self { node, count, prefixed, delimiter, shown_delimiter: shown } = *self;
        let error =
            format!("a call to {node}.as() is required to specify the output stream prefixes.");
        ensure(!names.is_empty(), error)?;
        let error = format!(
            "number of prefixes specified by {node}.as() must match the number of {prefixed}"
        );
        ensure(names.len() == count, error)?;
        for (i, name) in names.iter().enumerate() {
            let error = format!(
                "must provide a prefix name for the {node} node, see .as() property method"
            );
            ensure(!name.is_empty(), error)?;
            let error = format!(
                "cannot use name {name} as field prefix, it contains the delimiter {shown}"
            );
            ensure(delimiter.is_empty() || !name.contains(delimiter), error)?;
            let error = format!("a prefix of the {node} node is longer than {MAX_PREFIX} bytes");
            ensure(name.len() + delimiter.len() <= MAX_PREFIX, error)?;
            let error = "cannot use the same prefix name see .as() property method";
            ensure(!names[..i].contains(name), error)?;
        }
        Ok(())
    }
}
