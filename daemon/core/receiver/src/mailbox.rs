//! Email addresses as people write them. Validation and delivery both use this parser.

use email_address::EmailAddress;

/// An address with an optional display name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mailbox {
    /// Without quotes and control characters.
    pub name: Option<String>,
    /// Such as `ann@example.org`.
    pub address: String,
}

impl Mailbox {
    /// Parses `ann@x`, `Ann <ann@x>` or `ann@x (Ann)`. The name needs no quotes, even if it has
    /// punctuation.
    ///
    /// # Errors
    /// If the text isn't exactly one address.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let in_brackets = text.strip_suffix('>').and_then(|rest| rest.rsplit_once('<'));
        let commented = text.strip_suffix(')').and_then(|rest| rest.split_once('('));
        let (name, address) = match (in_brackets, commented) {
            (Some(parts), _) => parts,
            (None, Some((address, name))) => (name, address),
            (None, None) => ("", text),
        };
        let address = unquote(address.trim());
        // Two addresses without a separator would look like a name and an address.
        let has_other_address = unquoted(name).any(|(_, c)| c == '<');
        if has_other_address || !is_address(&address) {
            return Err(format!("invalid email address {text:?}"));
        }
        let name = unquote(name).replace(char::is_control, " ").trim().to_owned();
        Ok(Self { name: (!name.is_empty()).then_some(name), address })
    }

    /// Splits a list at commas and semicolons, except those in a name: `Lee, Ann <ann@x>` is one
    /// item.
    pub(crate) fn split(list: &str) -> Vec<&str> {
        let separators = unquoted(list).filter(|(_, c)| matches!(c, ',' | ';')).map(|(at, _)| at);
        let mut items = Vec::new();
        let mut start = 0;
        // The first of the preceding parts without an address: its index and its offset.
        let mut name = None;
        for end in separators.chain([list.len()]) {
            let mut part = list[start..end].trim();
            if part.contains('@') {
                if let Some((index, offset)) = name.take().filter(|_| part.ends_with('>')) {
                    items.truncate(index);
                    part = list[offset..end].trim();
                }
                items.push(part);
            } else if !part.is_empty() {
                name = name.or(Some((items.len(), start)));
                items.push(part);
            }
            start = end + 1;
        }
        items
    }
}

/// The mail library can't write a user in quotes or a host in brackets into a header.
fn is_address(text: &str) -> bool {
    let Some((user, host)) = text.split_once('@') else { return false };
    !text.contains(['"', '['])
        && EmailAddress::is_valid_local_part(user)
        && EmailAddress::is_valid_domain(host)
}

/// The characters outside of quotes, with their offsets.
fn unquoted(text: &str) -> impl Iterator<Item = (usize, char)> {
    let mut is_quoted = false;
    let mut is_escaped = false;
    text.char_indices().filter(move |(_, c)| {
        is_quoted ^= *c == '"' && !is_escaped;
        is_escaped = *c == '\\' && !is_escaped;
        !is_quoted
    })
}

/// Removes quotes and the backslashes of escapes.
fn unquote(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        match c {
            '"' => {}
            '\\' => out.extend(chars.next()),
            c => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_read_as_people_write_them() {
        for (list, expect) in [
            ("ann@x; bob@x,, cy@x;", "=ann@x|=bob@x|=cy@x"),
            ("Lee, Ann <ann@x>, Ops; 2, DB <db@x>", "Lee, Ann=ann@x|Ops; 2, DB=db@x"),
            ("Ann Lee (on call) <ann@x>; <bob@x>", "Ann Lee (on call)=ann@x|=bob@x"),
            (r#""a@b, \"<c>" <ann@x>, "bob"@x"#, r#"a@b, "<c>=ann@x|=bob@x"#),
            ("ann@x (Ann), jörg@büro.example", "Ann=ann@x|=jörg@büro.example"),
            ("Ann\r\nBcc: <ann@x>", "Ann  Bcc:=ann@x"),
            ("bob, ann@x, cy", "invalid|=ann@x|invalid"),
            ("ann@x bob@x, Ann <ann@x> Bob <bob@x>", "invalid|invalid"),
            ("a@, @x, a@b@c, a b@x, a@x..y, a@[::1], <a@x", &["invalid"; 7].join("|")),
            (" ", ""),
        ] {
            let show = |text| match Mailbox::parse(text) {
                Ok(Mailbox { name, address }) => format!("{}={address}", name.unwrap_or_default()),
                Err(_) => "invalid".to_owned(),
            };
            let found: Vec<String> = Mailbox::split(list).into_iter().map(show).collect();
            assert_eq!(found.join("|"), expect, "{list}");
        }
    }
}
