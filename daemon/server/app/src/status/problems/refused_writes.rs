//! The problem of writers that lack permission. It's the same on all members.

use std::collections::BTreeSet;
use std::fmt::Display;

use super::observer::Observation;
use super::symptom::{Symptom, symptom};

/// Maximum number of addresses or databases in the text.
const MAX_NAMED: usize = 10;

const REMEDY: &str = "give the writers the token from `kapacitorctl write-token show` as their \
    password (docs/telegraf.md), or add \"write_points\" to [auth] anonymous; this clears 10 minutes \
    after the last refused write";

pub(super) fn find(seen: &Observation<'_>) -> Vec<Symptom> {
    let (databases, addresses): (BTreeSet<_>, BTreeSet<_>) =
        seen.app.ingest.refused.writers(seen.now).into_iter().unzip();
    if addresses.is_empty() {
        return Vec::new();
    }
    let text = format!(
        "writes from {} are being refused because they lack valid credentials, and tasks read their \
         database ({})",
        list(&addresses),
        list(&databases)
    );
    vec![symptom("refused writes", text, REMEDY)]
}

fn list(all: &BTreeSet<impl Display>) -> String {
    let named: Vec<_> = all.iter().take(MAX_NAMED).map(ToString::to_string).collect();
    match all.len() - named.len() {
        0 => named.join(", "),
        more => format!("{} and {more} more", named.join(", ")),
    }
}
