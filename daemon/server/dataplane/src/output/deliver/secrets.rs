//! Keeps the secrets of a request out of error messages, which everyone who may read alerts can
//! see.
//!
//! Servers quote requests in many ways: in part, escaped, or in another case. Replacing exact
//! copies would miss those, so a text that shares a piece with a secret is withheld as a whole.
//!
//! URLs and headers also have ordinary words, which a receiver may well use in its reason. Those of
//! well-known APIs are public. Any other might be a password, so only that word is hidden.

use alert::{HandlerSpec, REDACTED};
use receiver::{HandlerKind, Options, origin};
use reqwest::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use reqwest::{Request, Url};
use serde_json::Value;

/// Shorter secrets would match ordinary text.
const MIN_SECRET_BYTES: usize = 4;

/// The least length of a word of a secret. Words are runs of letters and digits, which survive
/// escaping.
const MIN_WORD_BYTES: usize = 6;

/// Of a longer word, this many consecutive bytes count as a quotation.
const PIECE_BYTES: usize = 8;

/// A longer run of lower-case letters is taken for a token, not for a word.
const MAX_PLAIN_WORD_BYTES: usize = 13;

/// Words that many receivers have in their URLs, also in the plural.
const PUBLIC_WORDS: &str = "alert api channel chat create enqueue event generic hook incident \
    incoming integration invoke json kapacitor manual message notification notify oauth2 \
    postmessage sendmessage service slack team token trigger v1 v2 v3 webhook workflow write";

/// Secrets that a request contains.
#[derive(Clone, Default)]
pub(crate) struct Secrets {
    /// In lower case. A text that quotes a piece of one is withheld.
    tokens: Vec<String>,
    /// Texts that may or may not be secret. They are hidden where they occur.
    doubtful: Vec<String>,
}

impl Secrets {
    /// The values of a section's secret keys, and of the handler's options that replace them.
    pub(super) fn for_handler(kind: &HandlerKind, options: &Options, element: &Options) -> Self {
        let keys = kind.section.iter().flat_map(|section| section.keys);
        let names = keys.filter(|key| key.is_secret()).map(|key| key.name);
        let values = names.flat_map(|name| [options.get(name), element.get(name)]).flatten();
        // `basic-auth` is a table.
        let texts = values.map(|value| value.get("password").unwrap_or(value));
        let mut secrets = Self::default();
        texts.filter_map(Value::as_str).for_each(|text| secrets.add(text));
        secrets
    }

    /// The arguments of a program. Those with spaces are left out: they are scripts for a shell,
    /// and contain the messages that they print. So are the names of options.
    pub(super) fn from_arguments(arguments: &[String]) -> Self {
        let is_option = |argument: &str| {
            argument.strip_prefix("--").is_some_and(|name| name.split('-').all(is_plain_word))
        };
        let mut secrets = Self::default();
        arguments
            .iter()
            .filter(|argument| !argument.contains(' ') && !is_option(argument))
            .for_each(|argument| secrets.add(argument));
        secrets
    }

    /// Adds the URL and the headers of a request, including its login.
    pub(crate) fn with_request(mut self, request: &Request) -> Self {
        let url = request.url();
        self.add_path_and_query(url.path(), url.query().unwrap_or_default());
        url.query_pairs().for_each(|(_, value)| self.add_doubtful(&value));
        for (name, value) in request.headers() {
            let value = String::from_utf8_lossy(value.as_bytes());
            match value.split_once(' ') {
                _ if name == CONTENT_TYPE || name == ACCEPT => {}
                Some((_scheme, credentials)) if name == AUTHORIZATION => self.add(credentials),
                _ => self.add_doubtful(&value),
            }
        }
        self
    }

    /// Adds a secret. Of a URL, only the part after the host is secret.
    fn add(&mut self, secret: &str) {
        let is_url = secret.starts_with("http://") || secret.starts_with("https://");
        if !is_url {
            self.tokens.push(secret.to_ascii_lowercase());
            return;
        }
        let rest = &secret[origin(secret).len()..];
        let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
        self.add_path_and_query(path, query);
    }

    /// The names of parameters are public.
    fn add_path_and_query(&mut self, path: &str, query: &str) {
        self.add_doubtful(path);
        for parameter in query.split('&') {
            // In a token that is padded with `=`, nothing else follows.
            let pair = parameter.trim_end_matches('=').split_once('=');
            self.add_doubtful(pair.map_or(parameter, |(_, value)| value));
        }
    }

    /// Adds a text that may have both tokens and ordinary words.
    fn add_doubtful(&mut self, text: &str) {
        let mut private = words(text).filter(|word| !is_public_word(word)).peekable();
        if private.peek().is_some() && text.len() >= MIN_SECRET_BYTES {
            self.doubtful.push(text.to_owned());
        }
        for word in private.filter(|word| word.len() >= MIN_WORD_BYTES) {
            let list = if is_plain_word(word) { &mut self.doubtful } else { &mut self.tokens };
            list.push(word.to_ascii_lowercase());
        }
    }

    /// Returns a text from the server without the secrets that it may quote, or else a note.
    pub(crate) fn screen(&self, text: &str) -> String {
        let lower = text.to_ascii_lowercase();
        if self.tokens.iter().flat_map(|token| pieces(token)).any(|piece| lower.contains(piece)) {
            return format!("{REDACTED}, because it contains one of the request's secrets");
        }
        HandlerSpec { secrets: self.doubtful.clone(), ..HandlerSpec::default() }.redact(text)
    }

    /// Describes a failed request. The path of a redirect is screened, because the server chooses
    /// it.
    pub(crate) fn describe(&self, error: reqwest::Error) -> String {
        if !error.is_redirect() {
            return super::http::causes(error);
        }
        let text = super::http::causes(error);
        let (shown, path) = text.split_at(origin(&text).len());
        match self.screen(path) {
            screened if screened == path => text,
            _ => format!("{shown}/…"),
        }
    }
}

/// Hides the secrets of a handler in the error of a delivery. Such an error names the host in the
/// form that was looked up, so the host of an address with a secret is hidden, too.
pub fn redact(spec: &HandlerSpec, error: &str) -> String {
    let host = |address: &str| Some(Url::parse(address).ok()?.host_str()?.to_owned());
    let hosts = spec.secrets.iter().filter_map(|secret| {
        host(secret).or_else(|| host(&format!("http://{secret}")).filter(|host| host.contains('.')))
    });
    let secrets = hosts.chain(spec.secrets.iter().cloned()).collect();
    HandlerSpec { secrets, ..HandlerSpec::default() }.redact(error)
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty())
}

fn is_plain_word(word: &str) -> bool {
    word.len() <= MAX_PLAIN_WORD_BYTES && word.bytes().all(|byte| byte.is_ascii_lowercase())
}

fn is_public_word(word: &str) -> bool {
    let singular = word.strip_suffix('s').unwrap_or(word);
    PUBLIC_WORDS.split(' ').any(|public| public.eq_ignore_ascii_case(singular))
}

/// The parts of a secret that must not be shown.
fn pieces(secret: &str) -> impl Iterator<Item = &str> {
    let parts = words(secret).filter(|word| word.len() >= MIN_WORD_BYTES).flat_map(|word| {
        let length = word.len().min(PIECE_BYTES);
        (0..=word.len() - length).map(move |at| &word[at..at + length])
    });
    parts.chain(Some(secret).filter(|secret| secret.len() >= MIN_SECRET_BYTES))
}

#[cfg(test)]
mod tests {
    use receiver::Action;
    use reqwest::Method;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_secret_is_hidden_in_the_form_that_an_error_gives_it() {
        for (secret, quoted) in [
            ("SeSame", "sesame"),
            ("Se\"same", r#""Se\"same""#),
            ("https://SeSame.example.com/hook", "sesame.example.com"),
            ("https://Bücher.example/", "xn--bcher-kva.example"),
            ("SeSame.example.com:7777", "sesame.example.com"),
        ] {
            let spec = HandlerSpec { secrets: vec![secret.into()], ..HandlerSpec::default() };
            assert_eq!(redact(&spec, &format!("É to {quoted}: down")), "É to [REDACTED]: down");
        }
    }

    #[test]
    fn a_reason_that_only_shares_a_word_with_the_url_is_shown() {
        for (path, reason, expect) in [
            ("/services/T01/x1Y2z3W4v5", "no_services for this webhook", None),
            ("/api/v2/alerts", "Cannot POST /api/v2/alerts", None),
            ("/webhook?channel=C1", "webhook disabled: channel_not_found", None),
            (
                "/hook/opensesame",
                "no %2Fhook%2FOpenSesame here",
                Some("no %2Fhook%2F[REDACTED] here"),
            ),
        ] {
            let url = format!("http://example.com{path}");
            let mut secrets = Secrets::default();
            secrets.add(&url);
            let request = Request::new(Method::POST, url.parse().expect("a URL"));
            assert_eq!(secrets.with_request(&request).screen(reason), expect.unwrap_or(reason));
        }
    }

    #[test]
    fn a_response_that_quotes_a_secret_in_any_form_is_withheld() {
        let options = json!({"routing-key": "key0fHandler"});
        let action = Action::parse("pagerduty2", options.as_object().expect("an object"));
        let Action { kind, options } = action.expect("valid");
        let element = Options::for_section([("routing-key", json!("r-o-u-t"))].into());
        let url = "http://example.com/hook/T0123456789abcdef?sig=a%2Bb-c".parse().expect("a URL");
        let mut request = Request::new(Method::POST, url);
        for (name, value) in [
            ("authorization", "Bearer dG9rZW4xMjM="),
            ("x-api-key", "opensesame"),
            ("content-type", "application/json"),
        ] {
            request.headers_mut().insert(name, value.parse().expect("a value"));
        }
        let secrets = Secrets::for_handler(kind, &options, &element).with_request(&request);
        for (text, is_shown) in [
            ("channel_not_found", true),
            ("example.com expects application/json and a bearer token for this hook", true),
            ("Cannot POST /hook/T0123456789abcdef", false),
            ("no route for %2Fhook%2Ft0123456789ABCDEF", false),
            ("Cannot POST &#x2F;hook&#x2F;T01234567...", false),
            ("bad signature a+b-c", false),
            ("unknown token dG9rZW4xMjM\\u003d", false),
            ("X-Api-Key: opensesame", false),
            ("invalid routing key 'key0fHandler'", false),
            ("invalid routing key 'r-o-u-t'", false),
        ] {
            assert_eq!(secrets.screen(text) == text, is_shown, "{text}");
        }
    }
}
