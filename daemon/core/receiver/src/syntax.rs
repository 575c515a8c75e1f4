//! Escapes the values in a custom message for a receiver that reads markup.
//!
//! The right escape depends on where the author has put the value: a backslash would break a URL,
//! and would be visible in code. Only the author's markup decides that, so one value never changes
//! how the next is escaped.

use alert::{Body, Piece, escape_html};

use crate::layout::{backslash, escape_markdown};

/// The markup that a receiver reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Syntax {
    Html,
    /// api.slack.com/reference/surfaces/formatting
    Slack,
    Markdown,
    /// core.telegram.org/bots/api#formatting-options
    TelegramMarkdown,
    TelegramMarkdownV2,
}

impl Syntax {
    /// Escapes a text that has no markup at all.
    pub(crate) fn escape(self, text: &str) -> String {
        match self {
            Self::Html | Self::Slack => escape_html(text),
            Self::Markdown => escape_markdown(text),
            Self::TelegramMarkdown => backslash(text, "_*`["),
            Self::TelegramMarkdownV2 => backslash(text, "\\_*[]()~`>#+-=|{}.!"),
        }
    }

    /// The message of an event, in which only a template's author has written markup.
    pub fn message(self, body: &Body) -> String {
        if body.has_plain_message() {
            self.escape(&body.message)
        } else {
            self.custom_message(body)
        }
    }

    /// Like [`Syntax::message`], for a message that is known to come from a template.
    pub(crate) fn custom_message(self, body: &Body) -> String {
        let pieces = body.message_pieces();

        // A backtick that is never closed doesn't start code.
        let mut end = Place::default();
        for piece in &pieces {
            if let Piece::Markup(markup) = piece {
                end.advance(markup);
            }
        }
        let has_code = end.backticks == 0;

        let mut place = Place::default();
        let mut out = String::with_capacity(body.message.len());
        for piece in &pieces {
            match piece {
                Piece::Markup(markup) => {
                    place.advance(markup);
                    out.push_str(markup);
                }
                Piece::Value(value) => out.push_str(&self.escape_at(value, &place, has_code)),
            }
        }
        out
    }

    fn escape_at(self, value: &str, place: &Place, has_code: bool) -> String {
        if self == Self::Markdown && has_code && place.backticks > 0 {
            // Code has no escapes. Adaptive cards have no code, and would still show a link.
            let code = value.replace('`', "'").replace("](", "] (");
            return if place.backticks < 3 { code.replace(['\r', '\n'], " ") } else { code };
        }

        let value = if place.is_url { percent_encode(value) } else { value.to_owned() };
        match (self, place.telegram_closer) {
            (Self::Html, _) => escape_html(&value).replace('"', "&quot;").replace('\'', "&#39;"),
            (Self::Markdown, _) if place.is_url => value,
            // An entity has no escapes either, so it's closed and opened again.
            (Self::TelegramMarkdown, Some(mark @ ('*' | '_'))) => {
                value.replace(mark, &format!("{mark}\\{mark}{mark}"))
            }
            (Self::TelegramMarkdown, Some('`')) => value.replace('`', "'"),
            (Self::TelegramMarkdown, Some(']')) => value.replace('[', "(").replace(']', ")"),
            (Self::TelegramMarkdown, Some(_)) => value.replace(')', "%29"),
            // A final backslash would escape the author's next mark.
            (Self::TelegramMarkdown, None) if value.ends_with('\\') => self.escape(&value) + " ",
            _ => self.escape(&value),
        }
    }
}

/// Where the author's markup so far has left off.
#[derive(Default)]
struct Place {
    is_url: bool,
    /// The number of backticks that have opened code in Markdown; 0 outside of code.
    backticks: usize,
    /// The character that ends the open entity in Telegram's Markdown, whose entities don't nest.
    telegram_closer: Option<char>,
}

impl Place {
    fn advance(&mut self, markup: &str) {
        let word = markup.rsplit(ends_url).next().unwrap_or_default();
        let before = &markup[..markup.len() - word.len()];
        let is_link_target = before.ends_with(']') && word.starts_with('(');
        self.is_url = (self.is_url && before.is_empty()) || is_link_target || word.contains("://");

        let unescaped = markup.replace("\\`", "");
        for run in unescaped.split(|c| c != '`').map(str::len).filter(|run| *run > 0) {
            if self.backticks == 0 {
                self.backticks = run;
            } else if self.backticks == run {
                self.backticks = 0;
            }
        }

        let mut previous = ' ';
        for c in markup.chars() {
            self.telegram_closer = match (self.telegram_closer, previous, c) {
                (None, '\\', _) => None,
                (None, _, '*' | '_' | '`') => Some(c),
                (None, _, '[') => Some(']'),
                (None, ']', '(') => Some(')'),
                (closer, ..) => closer.filter(|closer| *closer != c),
            };
            previous = c;
        }
    }
}

fn ends_url(c: char) -> bool {
    c.is_whitespace() || "\"')*<>]`|".contains(c)
}

/// Encodes what could end a URL or start markup. A value may still be a whole path or query.
fn percent_encode(value: &str) -> String {
    let mut out = String::with_capacity(value.len());
    for c in value.chars() {
        if ends_url(c) || "([\\".contains(c) {
            out.extend(c.to_string().bytes().map(|byte| format!("%{byte:02X}")));
        } else {
            out.push(c);
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::Syntax::{Html, Markdown, Slack, TelegramMarkdown, TelegramMarkdownV2};
    use crate::tests::markup::custom;

    #[test]
    fn a_value_is_escaped_for_its_place_in_the_markup() {
        for (syntax, template, tag, expect) in [
            (Slack, "*TAG*", "a&b <c>'", "*a&amp;b &lt;c&gt;'*"),
            (Slack, "<http://g/TAG|TAG>", "a|b c", "<http://g/a%7Cb%20c|a|b c>"),
            (Slack, "<@TAG>", "U-1", "<@U-1>"),
            (Html, r#"<a title="TAG">"#, r#"" href='x"#, r#"<a title="&quot; href=&#39;x">"#),
            (Markdown, "**TAG** http://g/TAG", "web_1", r"**web\_1** http://g/web_1"),
            (Markdown, "[TAG](/TAG)TAG", "a_)", r"[a\_\)](/a_%29)a\_\)"),
            (Markdown, "http://g/TAG/TAG", "[a](b)", "http://g/%5Ba%5D%28b%29/%5Ba%5D%28b%29"),
            (Markdown, "`TAG` TAG", "a_`\n", "`a_' ` a\\_\\`\n"),
            (Markdown, "```\nTAG\n```", "[a](b)\n``", "```\n[a] (b)\n''\n```"),
            (Markdown, "it`s TAG", "<a>", r"it`s \<a\>"),
            (TelegramMarkdown, "*TAG* _TAG_ TAG", "a_b", r"*a_b* _a_\__b_ a\_b"),
            (TelegramMarkdown, "[TAG](http://g/TAG) `TAG`", "_]", "[_)](http://g/_%5D) `_]`"),
            (TelegramMarkdown, r"\*TAG*b*", r"_\", r"\*\_\ *b*"),
            (TelegramMarkdownV2, "*TAG*", "-1.5", r"*\-1\.5*"),
        ] {
            let event = custom(&template.replace("TAG", "{{ .Tags.host }}"), tag);
            assert_eq!(syntax.message(&event.body), expect, "{syntax:?}: {template}");
        }
    }
}
