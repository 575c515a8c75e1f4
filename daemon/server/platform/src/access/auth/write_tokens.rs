//! Tokens that can only write points, and that every member accepts.
//!
//! They come from the configuration if it has any. Otherwise the cluster generates them, and shares
//! each in a register of its own, so that none is lost when two members that have one are joined.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use model::{Duration, Str, Time};
use parking_lot::{Mutex, RwLock};
use rpc::RegisterKey;
use serde::{Deserialize, Serialize};

use crate::config::Auth;
use crate::config::keys::read_write_tokens;
use crate::system::logging::Secret;
use crate::system::watched_file::Watched;

/// Random bytes in a token.
const TOKEN_BYTES: usize = 32;

/// The value of a [`RegisterKey::WriteToken`].
#[derive(Clone, Serialize, Deserialize)]
struct GeneratedToken {
    token: String,
    created: Time,
    /// Set once a newer token has replaced this one.
    expires: Option<Time>,
}

#[derive(Default)]
struct Tokens {
    /// `[auth] write-token`; empty if there is none.
    inline: Secret,
    from_file: Vec<Secret>,
    /// By id.
    generated: BTreeMap<Str, GeneratedToken>,
}

impl Tokens {
    fn configured(&self) -> impl Iterator<Item = &Secret> {
        std::iter::once(&self.inline).filter(|token| !token.is_empty()).chain(&self.from_file)
    }
}

pub struct WriteTokens {
    tokens: RwLock<Tokens>,
    file: Mutex<Watched>,
    file_error: Mutex<Option<String>>,
}

impl WriteTokens {
    pub(super) fn new(config: &Auth) -> Self {
        let file = Mutex::new(Watched::new(None));
        let tokens = Self { tokens: RwLock::default(), file, file_error: Mutex::default() };
        tokens.set_configured(config);
        tokens
    }

    pub fn accepts(&self, given: &str, now: Time) -> bool {
        let tokens = self.tokens.read();
        if tokens.configured().next().is_some() {
            return tokens.configured().any(|token| token.is(given));
        }
        let is_valid = |known: &&GeneratedToken| known.expires.is_none_or(|end| now < end);
        tokens.generated.values().filter(is_valid).any(|known| Secret::new(&known.token).is(given))
    }

    /// True if the tokens come from the configuration.
    pub fn are_configured(&self) -> bool {
        self.tokens.read().configured().next().is_some()
    }

    /// The token to give to new writers. `None` until the first one is generated.
    pub fn current(&self) -> Option<Secret> {
        let tokens = self.tokens.read();
        let lasting = tokens.generated.values().filter(|known| known.expires.is_none());
        let newest = lasting.max_by_key(|known| known.created);
        tokens.configured().next().cloned().or_else(|| Some(Secret::new(&newest?.token)))
    }

    /// Returns the register writes that add a new token, and end all others after `overlap`.
    pub fn plan_rotation(&self, now: Time, overlap: Duration) -> Vec<(RegisterKey, Option<Str>)> {
        let entry = |id: &Str, token: Option<GeneratedToken>| {
            let json = token.map(|token| serde_json::json!(token).to_string().into());
            (RegisterKey::WriteToken { id: id.clone() }, json)
        };
        let mut random = [0; TOKEN_BYTES];
        getrandom::fill(&mut random).expect("the system provides random bytes");
        let id = format!("{:016x}", getrandom::u64().expect("the system provides random bytes"));
        // The prefix keeps a token from looking like a flag on a command line.
        let token = format!("kw_{}", URL_SAFE_NO_PAD.encode(random));
        let new = GeneratedToken { token, created: now, expires: None };

        let mut writes = vec![entry(&id.into(), Some(new))];
        for (id, old) in &self.tokens.read().generated {
            let end = old.expires.into_iter().fold(now.plus(overlap), Time::min);
            let kept = (now < end).then(|| GeneratedToken { expires: Some(end), ..old.clone() });
            writes.push(entry(id, kept));
        }
        writes
    }

    /// Replaces the generated tokens with the values of these registers, by id.
    pub fn set_shared(&self, registers: BTreeMap<Str, Str>) {
        let decode = |(id, json): (Str, Str)| Some((id, serde_json::from_str(&json).ok()?));
        self.tokens.write().generated = registers.into_iter().filter_map(decode).collect();
    }

    pub(super) fn set_configured(&self, config: &Auth) {
        *self.file.lock() = Watched::new(config.write_tokens_file.as_ref());
        *self.file_error.lock() = None;
        let mut tokens = self.tokens.write();
        tokens.inline = config.write_token.clone();
        tokens.from_file.clone_from(&config.write_tokens);
    }

    pub(super) fn reload_if_changed(&self) {
        let Some(path) = self.file.lock().changed() else { return };
        let read = read_write_tokens(&path);
        match &read {
            Ok(read) if *read == self.tokens.read().from_file => {}
            Ok(read) => {
                self.tokens.write().from_file.clone_from(read);
                let tokens = read.len();
                tracing::info!(service = "auth", tokens, "reloaded the write-tokens-file");
            }
            Err(error) => tracing::error!(
                service = "auth", %error,
                "failed to reload the write-tokens-file, keeping the previous tokens"
            ),
        }
        *self.file_error.lock() = read.err();
    }

    /// Returns the error in the file of tokens, if any. The last valid tokens remain in use.
    pub fn trouble(&self) -> Option<String> {
        self.file_error.lock().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    fn open(text: &str) -> WriteTokens {
        WriteTokens::new(&crate::config::parse("k.conf".as_ref(), text).expect(text).auth)
    }

    /// Returns the new token.
    fn rotate(tokens: &WriteTokens, now: Time, overlap: Duration) -> String {
        let values = tokens.plan_rotation(now, overlap).into_iter();
        let values = values.filter_map(|(key, json)| match key {
            RegisterKey::WriteToken { id } => Some((id, json?)),
            _ => panic!("{key}"),
        });
        tokens.set_shared(values.collect());
        tokens.current().expect("a token").expose().to_owned()
    }

    #[test]
    fn a_replaced_token_works_until_the_overlap_ends() {
        let tokens = open("");
        let at = |hours: i64| Time(hours * HOUR.0);
        assert!(tokens.current().is_none() && !tokens.accepts("", at(0)));

        let first = rotate(&tokens, at(0), HOUR);
        let second = rotate(&tokens, at(1), Duration(2 * HOUR.0));
        let third = rotate(&tokens, at(2), Duration(9 * HOUR.0));
        let accepted = |now| [&first, &second, &third].map(|token| tokens.accepts(token, now));
        assert_eq!(accepted(at(2)), [true, true, true]);
        assert_eq!(accepted(at(3)), [false, true, true], "a rotation prolongs no token");
        assert_eq!(accepted(at(11)), [false, false, true]);

        rotate(&tokens, at(4), Duration(0));
        assert_eq!(accepted(at(0)), [false; 3], "not even on a member whose clock is behind");
    }

    #[test]
    fn a_configured_token_replaces_the_generated_ones() {
        let tokens = open("");
        let generated = rotate(&tokens, Time(0), HOUR);
        let text = "[auth]\nwrite-token = '0123456789abcdef'";
        tokens.set_configured(&crate::config::parse("k.conf".as_ref(), text).expect(text).auth);
        assert_eq!(tokens.current(), Some(Secret::new("0123456789abcdef")));
        assert!(tokens.accepts("0123456789abcdef", Time(0)));
        assert!(!tokens.accepts(&generated, Time(0)));
    }
}
