//! The check that a finished statement can only read.
//!
//! It does not parse, because InfluxDB may disagree about where a string, a comment or a regular
//! expression ends. It rejects anything that could write data or begin another statement, even
//! inside quotes.

use crate::effect::Query;
use crate::node::ensure;

impl Query {
    /// Checks the statement. Call it before sending.
    ///
    /// # Errors
    /// If the statement might make InfluxDB do more than read.
    pub fn check_read_only(&self) -> Result<(), String> {
        check(&self.statement)
    }
}

pub(super) fn check(statement: &str) -> Result<(), String> {
    let upper = statement.to_ascii_uppercase();
    ensure(upper.starts_with("SELECT"), "invalid query: it must begin with SELECT")?;
    // InfluxDB skips a NUL inside a keyword.
    let is_hidden = |c: char| c.is_ascii_control() && !c.is_ascii_whitespace();
    ensure(!upper.contains(is_hidden), "invalid query: it must not contain control characters")?;
    let error = "invalid query: ';' is allowed only at the end; to match one, use a regular expression with \\x3B";
    ensure(!upper.contains(';'), error)?;
    // A preceding digit may be the end of a number.
    let is_into = |(at, word): (usize, &str)| {
        let before = &upper[..at];
        let after = &upper[at + word.len()..];
        !before.ends_with(|c: char| c.is_ascii_alphabetic() || c == '_')
            && !after.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_')
    };
    let error =
        "invalid query: it must not contain the word INTO; write results back with influxDBOut";
    ensure(!upper.match_indices("INTO").any(is_into), error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn influxdb_gets_nothing_that_could_be_more_than_a_select() {
        for (statement, expect) in [
            ("select v\r\n\tFROM d.r.pinto", None),
            ("SELECT v FROM d.r.into_a", None),
            ("DROP DATABASE d", Some("begin with SELECT")),
            ("SELECT v + 5. / 2 FROM d.r.m; DROP DATABASE d; SELECT 1 / 2 FROM d.r.m", Some("';'")),
            ("SELECT v FROM d.r.m WHERE a = 'x;y'", Some("';'")),
            ("SELECT v FROM d.r.m GROUP BY \"a;\"", Some("';'")),
            ("SELECT v INTO d.r.n FROM d.r.m", Some("INTO")),
            ("SELECT v FROM (SELECT v\ninto d.r.n FROM d.r.m)", Some("INTO")),
            ("SELECT v + 2.0INTO d.r.n FROM d.r.m", Some("INTO")),
            ("SELECT v IN\0TO d.r.n FROM d.r.m", Some("control characters")),
        ] {
            match (check(statement), expect) {
                (Ok(()), None) => {}
                (Err(error), Some(expect)) => {
                    assert!(error.contains(expect), "{statement}: {error}");
                }
                (got, _) => panic!("{statement}: {got:?}"),
            }
        }
    }
}
