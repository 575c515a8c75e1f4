//! Parses an InfluxQL `SELECT` just enough to find its clauses and the databases that it reads.
//! Everything else is passed on as written.
//!
//! InfluxDB may parse the text differently, for example at the start of a regular expression, so
//! security must not depend on this parser. It depends on [`super::read_only`].

use super::summary::Summary;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Select {
    /// The whole statement, without comments and the final `;`.
    pub(super) text: String,
    /// `SELECT … FROM …`
    head: String,
    /// The text after `FROM`.
    pub(super) measurements: String,
    pub(super) has_subquery: bool,
    /// `None` unless the statement counts, sums or averages the points of its measurements.
    pub(super) summary: Option<Summary>,
    /// The text after `WHERE`; may be empty.
    condition: String,
    /// `fill(…)`; may be empty.
    pub(super) fill: String,
    /// From `ORDER BY` or `LIMIT` on.
    tail: String,
    /// Database and retention policy of each measurement; empty if the statement omits them.
    pub(super) sources: Vec<(String, String)>,
}

/// The maximum nesting of parentheses. Subqueries are parsed recursively.
const MAX_DEPTH: usize = 100;

/// The keywords that begin a clause, in order.
const CLAUSES: [&str; 10] =
    ["FROM", "WHERE", "GROUP", "FILL", "ORDER", "LIMIT", "OFFSET", "SLIMIT", "SOFFSET", "TZ"];

/// The keywords that begin a statement.
const STATEMENTS: [&str; 11] = [
    "SELECT", "DELETE", "SHOW", "CREATE", "DROP", "EXPLAIN", "GRANT", "REVOKE", "ALTER", "SET",
    "KILL",
];

/// The keywords after which `/` begins a regular expression rather than a division.
const BEFORE_REGEX: [&str; 7] = ["SELECT", "FROM", "BY", "WHERE", "AND", "OR", "INTO"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TokenKind {
    /// A keyword, an unquoted name or a number.
    Word,
    /// `"name"`
    Name,
    /// `'text'` or `/regex/`
    Text,
    /// Any other character.
    Symbol(char),
}

#[derive(Clone, Copy, Debug)]
struct Token {
    kind: TokenKind,
    start: usize,
    end: usize,
}

impl Select {
    /// Errors have the original's wording where it has one.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let (text, tokens) = read(text)?;
        let statements: Vec<&[Token]> = tokens
            .split(|token| token.kind == TokenKind::Symbol(';'))
            .filter(|statement| !statement.is_empty())
            .collect();
        for statement in &statements {
            let first = word(&text, &statement[0]);
            if !STATEMENTS.contains(&&*first.to_uppercase()) {
                return Err(unexpected(&text, Some(&statement[0]), &STATEMENTS.join(", ")));
            }
        }
        let [statement] = &statements[..] else {
            let n = statements.len();
            return Err(format!("query must be a single select statement, got {n} statements"));
        };
        if !word(&text, &statement[0]).eq_ignore_ascii_case("SELECT") {
            return Err(format!("query is not a select statement {:?}", text.trim()));
        }
        Self::from_tokens(&text, statement)
    }

    fn from_tokens(text: &str, tokens: &[Token]) -> Result<Self, String> {
        let clauses = clauses(text, tokens)?;
        let find = |name: &str| clauses.iter().position(|(clause, _)| *clause == name);
        let end = tokens.last().map_or(0, |token| token.end);
        // The text of a clause without its first `skip` tokens.
        let cut = |name: &str, skip: usize| {
            let Some(i) = find(name) else { return "" };
            let from = tokens.get(clauses[i].1 + skip).map_or(end, |token| token.start);
            let to = clauses.get(i + 1).map_or(end, |(_, at)| tokens[*at].start);
            text[from..to].trim()
        };
        let Some(from) = find("FROM") else {
            let found = clauses.first().map(|(_, at)| &tokens[*at]);
            return Err(unexpected(text, found, "FROM"));
        };
        let after = clauses.get(from + 1).map(|(_, at)| *at);
        let measurements = &tokens[clauses[from].1 + 1..after.unwrap_or(tokens.len())];
        if measurements.is_empty() {
            let found = after.map(|at| &tokens[at]);
            return Err(unexpected(text, found, "identifier, string, number, bool"));
        }
        let tail =
            clauses.iter().find(|(name, _)| !["FROM", "WHERE", "GROUP", "FILL"].contains(name));
        let head_end = after.map_or(end, |at| tokens[at].start);
        let has_subquery = measurements.iter().any(|token| token.kind == TokenKind::Symbol('('));
        Ok(Self {
            text: text[tokens[0].start..end].to_owned(),
            head: text[tokens[0].start..head_end].trim().to_owned(),
            measurements: cut("FROM", 1).to_owned(),
            has_subquery,
            summary: summary(text, tokens.get(1..clauses[from].1).unwrap_or_default())
                .filter(|_| !has_subquery),
            condition: cut("WHERE", 1).to_owned(),
            fill: cut("FILL", 0).to_owned(),
            tail: tail.map_or("", |(_, at)| text[tokens[*at].start..end].trim()).to_owned(),
            sources: sources(text, measurements)?,
        })
    }

    /// Returns the statement with a time range added, and with its `GROUP BY` and `fill(…)`
    /// replaced.
    pub(super) fn statement(&self, range: &str, dimensions: &str, fill: &str) -> String {
        let Self { head, condition, tail, .. } = self;
        let condition =
            if condition.is_empty() { String::new() } else { format!("({condition}) AND") };
        let group = if dimensions.is_empty() { "" } else { "GROUP BY" };
        let parts = [head, "WHERE", &condition, range, group, dimensions, fill, tail];
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
    }
}

/// Returns the keyword and token index of each clause.
fn clauses(text: &str, tokens: &[Token]) -> Result<Vec<(&'static str, usize)>, String> {
    let mut depth = 0usize;
    let mut found = Vec::new();
    for (at, token) in tokens.iter().enumerate() {
        match token.kind {
            TokenKind::Symbol('(') if depth == MAX_DEPTH => {
                return Err(format!("the query nests more than {MAX_DEPTH} parentheses"));
            }
            TokenKind::Symbol('(') => depth += 1,
            TokenKind::Symbol(')') => {
                depth = depth.checked_sub(1).ok_or_else(|| unexpected(text, Some(token), "EOF"))?;
            }
            TokenKind::Word if depth == 0 => {
                let upper = word(text, token).to_uppercase();
                found.extend(CLAUSES.iter().find(|clause| **clause == upper).map(|c| (*c, at)));
            }
            _ => {}
        }
    }
    if depth > 0 { Err(unexpected(text, None, ")")) } else { Ok(found) }
}

/// Judges the columns between `SELECT` and `FROM`.
fn summary(text: &str, columns: &[Token]) -> Option<Summary> {
    let is_word = |token: &Token, name: &str| word(text, token).eq_ignore_ascii_case(name);
    let of_column = |column: &[Token]| {
        let call = match column {
            [call @ .., keyword, _] if is_word(keyword, "AS") => call,
            call => call,
        };
        let (function, rest) = split_call(text, call)?;
        let is_number = |token: &Token| {
            token.kind == TokenKind::Symbol('.')
                || (token.kind == TokenKind::Word && word(text, token).parse::<f64>().is_ok())
        };
        // Anything else after the call, as in `count(a) / count(b)`, makes the result something else.
        let Some((operator, operand)) = rest.split_first() else { return Some(function) };
        match operator.kind {
            TokenKind::Symbol('*' | '/') => operand.iter().all(is_number).then_some(function),
            TokenKind::Symbol('-') => {
                let (other, rest) = split_call(text, operand)?;
                let pair = format!("{function} {other}").to_ascii_lowercase();
                (rest.is_empty() && matches!(&*pair, "max min" | "last first")).then_some("spread")
            }
            _ => None,
        }
    };
    let all = columns.split(|token| token.kind == TokenKind::Symbol(',')).map(of_column);
    Summary::of_columns(all.map(Option::unwrap_or_default))
}

/// The name of the function that these tokens begin with, and the tokens after its call.
fn split_call<'a, 'b>(text: &'a str, tokens: &'b [Token]) -> Option<(&'a str, &'b [Token])> {
    let closes = |token: &&Token| token.kind == TokenKind::Symbol(')');
    let [function, _, ..] = tokens else { return None };
    // A call with several arguments has been cut at its first comma.
    let first = tokens.iter().position(|token| closes(&token)).unwrap_or(tokens.len());
    let end = first + tokens[first..].iter().take_while(closes).count();
    Some((word(text, function), &tokens[end..]))
}

/// Returns the databases and retention policies after `FROM`, including those of subqueries.
fn sources(text: &str, tokens: &[Token]) -> Result<Vec<(String, String)>, String> {
    let mut found = Vec::new();
    let mut rest = tokens;
    while let Some(first) = rest.first() {
        let mut depth = 0usize;
        let comma = rest.iter().position(|token| {
            match token.kind {
                TokenKind::Symbol('(') => depth += 1,
                TokenKind::Symbol(')') => depth = depth.saturating_sub(1),
                _ => {}
            }
            depth == 0 && token.kind == TokenKind::Symbol(',')
        });
        let (source, others) = rest.split_at(comma.unwrap_or(rest.len()));
        rest = others.get(1..).unwrap_or_default();
        if first.kind == TokenKind::Symbol('(') {
            let inner = source.get(1..source.len().saturating_sub(1)).unwrap_or_default();
            found.append(&mut Select::from_tokens(text, inner)?.sources);
            continue;
        }
        let parts: Vec<String> = source
            .split(|token| token.kind == TokenKind::Symbol('.'))
            .map(|part| part.iter().map(|token| name(text, token)).collect())
            .collect();
        found.push(match &parts[..] {
            [database, policy, _] => (database.clone(), policy.clone()),
            [policy, _] => (String::new(), policy.clone()),
            _ => (String::new(), String::new()),
        });
    }
    Ok(found)
}

fn word<'a>(text: &'a str, token: &Token) -> &'a str {
    &text[token.start..token.end]
}

/// A name without its quotes.
fn name(text: &str, token: &Token) -> String {
    let word = word(text, token);
    if token.kind != TokenKind::Name {
        return word.to_owned();
    }
    let mut name = String::new();
    let mut chars = word[1..word.len() - 1].chars();
    while let Some(c) = chars.next() {
        let escaped = if c == '\\' { chars.next() } else { None };
        name.push(escaped.map_or(c, |c| if c == 'n' { '\n' } else { c }));
    }
    name
}

fn unexpected(text: &str, found: Option<&Token>, expected: &str) -> String {
    let (found, at) = found.map_or(("EOF", text.len()), |token| (word(text, token), token.start));
    let before = &text[..at];
    let line = before.matches('\n').count() + 1;
    let char = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
    format!(
        "failed to parse InfluxQL query: found {found}, expected {expected} at line {line}, char {char}"
    )
}

/// Splits a text into tokens, and replaces its comments with spaces.
fn read(text: &str) -> Result<(String, Vec<Token>), String> {
    let mut text = text.to_owned();
    let mut tokens: Vec<Token> = Vec::new();
    let mut at = 0;
    while let Some(c) = text[at..].chars().next() {
        let rest = &text[at..];
        let comment = match rest.get(..2) {
            Some("--") => Some(rest.find('\n').unwrap_or(rest.len())),
            Some("/*") => Some(rest.find("*/").map_or(rest.len(), |end| end + 2)),
            _ => None,
        };
        if let Some(length) = comment {
            text.replace_range(at..at + length, &" ".repeat(length));
            continue;
        }
        let (kind, length) = match c {
            c if c.is_whitespace() => {
                at += c.len_utf8();
                continue;
            }
            '\'' => (TokenKind::Text, quoted(rest, c)),
            '"' => (TokenKind::Name, quoted(rest, c)),
            '/' if begins_regex(&text, tokens.last()) => (TokenKind::Text, quoted(rest, c)),
            c if is_of_word(c) => {
                (TokenKind::Word, rest.find(|c| !is_of_word(c)).or(Some(rest.len())))
            }
            c => (TokenKind::Symbol(c), Some(c.len_utf8())),
        };
        let Some(length) = length else {
            let token = Token { kind, start: at, end: text.len() };
            return Err(unexpected(&text, Some(&token), &c.to_string()));
        };
        tokens.push(Token { kind, start: at, end: at + length });
        at += length;
    }
    Ok((text, tokens))
}

fn is_of_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// Returns the length in bytes including the closing `mark`, or `None` if it is missing.
fn quoted(text: &str, mark: char) -> Option<usize> {
    let mut escaped = false;
    for (at, c) in text.char_indices().skip(1) {
        if c == mark && !escaped {
            return Some(at + c.len_utf8());
        }
        escaped = c == '\\' && !escaped;
    }
    None
}

fn begins_regex(text: &str, before: Option<&Token>) -> bool {
    before.is_none_or(|token| match token.kind {
        TokenKind::Word => BEFORE_REGEX.contains(&&*word(text, token).to_uppercase()),
        TokenKind::Name | TokenKind::Text | TokenKind::Symbol(')') => false,
        TokenKind::Symbol(_) => true,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn range_and_dimensions_go_where_they_belong() {
        for (text, expect) in [
            ("SELECT mean(v) FROM d.r.m", "SELECT mean(v) FROM d.r.m WHERE RANGE GROUP BY host"),
            (
                "select v / 2 from \"d\".\"r\".\"m x\" where a = 'it\\'s, FROM' or b =~ /x\\/ LIMIT/ group by x, time(1m) fill(0) order by time desc limit 1;",
                "select v / 2 from \"d\".\"r\".\"m x\" WHERE (a = 'it\\'s, FROM' or b =~ /x\\/ LIMIT/) AND RANGE GROUP BY host fill(0) order by time desc limit 1",
            ),
            (
                "SELECT max(a) FROM (SELECT mean(v) AS a FROM d.r.m WHERE x > 1 GROUP BY time(1m)) -- the worst\n WHERE a > 1 SLIMIT 2",
                "SELECT max(a) FROM (SELECT mean(v) AS a FROM d.r.m WHERE x > 1 GROUP BY time(1m)) WHERE (a > 1) AND RANGE GROUP BY host SLIMIT 2",
            ),
            (
                "SELECT /^u/ FROM d.r./^c.*/ /* all */",
                "SELECT /^u/ FROM d.r./^c.*/ WHERE RANGE GROUP BY host",
            ),
        ] {
            let select = Select::parse(text).expect(text);
            assert_eq!(select.statement("RANGE", "host", &select.fill), expect);
        }
        let nested = format!("SELECT a FROM {}d.r.m{}", "(".repeat(3000), ")".repeat(3000));
        let refused = Select::parse(&nested).err().unwrap_or_default();
        assert!(refused.contains("more than 100 parentheses"), "{refused}");
        let select = Select::parse("SELECT v FROM d.r.m GROUP BY x fill(1)").expect("valid");
        assert_eq!(
            select.statement("RANGE", "", "fill(2)"),
            "SELECT v FROM d.r.m WHERE RANGE fill(2)"
        );
    }

    #[test]
    fn only_calls_that_are_plain_or_scaled_or_a_spread_give_a_summary() {
        for (select, expect) in [
            ("count(v) FROM d.r.m", Some(Summary::OnlyCounts)),
            ("COUNT(distinct(v)) AS n, count(*) FROM d.r.m", Some(Summary::OnlyCounts)),
            ("count(v), sum(\"a b\") as \"s\" FROM d.r.m", Some(Summary::WithSums)),
            ("count(v), mean(v) FROM d.r.m", Some(Summary::Mixed)),
            ("percentile(v, 95), max(v) FROM d.r.m", Some(Summary::Average)),
            ("max(v) FROM d.r.m", None),
            ("sum(a) / sum(b) FROM d.r.m", None),
            ("count(v) + 1 FROM d.r.m", None),
            ("sum(v)/60 AS rate FROM d.r.m", Some(Summary::WithSums)),
            ("mean(v) * 0.5 FROM d.r.m", Some(Summary::Average)),
            ("sum(v) / 60 + 1 FROM d.r.m", None),
            ("sum(v) * -1 FROM d.r.m", None),
            ("max(v) - min(v) FROM d.r.m", Some(Summary::Mixed)),
            ("LAST(v)-first(v) AS growth FROM d.r.m", Some(Summary::Mixed)),
            ("last(a) - last(b) FROM d.r.m", None),
            ("count FROM d.r.m", None),
            ("count(v) FROM (SELECT v FROM d.r.m)", None),
        ] {
            assert_eq!(Select::parse(&format!("SELECT {select}")).expect(select).summary, expect);
        }
    }

    #[test]
    fn every_measurement_tells_its_database() {
        for (from, expect) in [
            ("d.r.m", vec![("d", "r")]),
            ("\"d.1\".\"a\\\"b\".m, e..n", vec![("d.1", "a\"b"), ("e", "")]),
            (
                "(SELECT v FROM (SELECT v FROM d.r.m), r.n), m",
                vec![("d", "r"), ("", "r"), ("", "")],
            ),
            ("d.r./^a,b/", vec![("d", "r")]),
        ] {
            let select = Select::parse(&format!("SELECT v FROM {from}")).expect(from);
            let sources = select.sources.iter().map(|(db, rp)| (db.as_str(), rp.as_str()));
            assert_eq!(sources.collect::<Vec<_>>(), expect);
        }
    }

    #[test]
    fn comments_and_the_final_semicolon_are_removed() {
        for (text, expect) in [
            ("SELECT v FROM d.r.m;", "SELECT v FROM d.r.m"),
            ("-- the worst\nSELECT v FROM d.r.m /* ; */ ; ", "SELECT v FROM d.r.m"),
            // InfluxDB ends these comments elsewhere.
            ("-- \rDROP DATABASE d /* \nSELECT v FROM d.r.m -- */", "SELECT v FROM d.r.m"),
            ("/*/ SELECT v FROM d.r.m -- */ DROP DATABASE d", "SELECT v FROM d.r.m"),
        ] {
            assert_eq!(Select::parse(text).expect(text).text, expect);
        }
        let explained = Select::parse("EXPLAIN ANALYZE SELECT v FROM d.r.m").expect_err("refused");
        assert!(explained.starts_with("query is not a select statement"), "{explained}");
    }

    #[test]
    fn mistakes_are_told_as_the_original_does() {
        let parse = "failed to parse InfluxQL query: found";
        let statements = STATEMENTS.join(", ");
        for (text, expect) in [
            ("", "query must be a single select statement, got 0 statements".to_owned()),
            (
                "SELECT a FROM m; SELECT b FROM m",
                "query must be a single select statement, got 2 statements".to_owned(),
            ),
            (
                "DROP MEASUREMENT m",
                "query is not a select statement \"DROP MEASUREMENT m\"".to_owned(),
            ),
            ("SELEC a FROM m", format!("{parse} SELEC, expected {statements} at line 1, char 1")),
            ("SELECT mean(t)", format!("{parse} EOF, expected FROM at line 1, char 15")),
            ("SELECT mean(t)\nWHERE x", format!("{parse} WHERE, expected FROM at line 2, char 1")),
            ("SELECT mean(t FROM m", format!("{parse} EOF, expected ) at line 1, char 21")),
            ("SELECT a FROM m WHERE b = 'x", format!("{parse} 'x, expected ' at line 1, char 27")),
        ] {
            assert_eq!(Select::parse(text), Err(expect), "{text}");
        }
    }
}
