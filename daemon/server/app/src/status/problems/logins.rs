//! Problems with authentication: repeated failures, and invalid files of users or write tokens.

use super::observer::Observation;
use super::symptom::{Symptom, symptom};

pub(super) fn failures(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "search the log for login=failed, then correct the password on those hosts or \
        block them; this clears two minutes after the last failure";
    let found = seen.app.auth.failing_logins().map(|series| {
        let text = format!(
            "repeated authentication failures ({} so far); the latest came from {}",
            series.count, series.last_from
        );
        Symptom { count: series.count, ..symptom("logins", text, remedy) }
    });
    found.into_iter().collect()
}

pub(super) fn users(seen: &Observation<'_>) -> Vec<Symptom> {
    let found = |why| {
        symptom(
            "users",
            format!("still using the previous list of users: {why}"),
            "fix the users-file",
        )
    };
    let tokens = seen.app.auth.write_tokens.trouble().map(|why| {
        let text = format!("still using the previous write tokens: {why}");
        symptom("write tokens", text, "fix the write-tokens-file")
    });
    seen.app.auth.trouble().map(found).into_iter().chain(tokens).collect()
}
