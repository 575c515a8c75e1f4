//! `/alerts`, `/silences` and `/acknowledgements`: the calls that take a [`Selector`].

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;

use model::Str;
use notify::{Acknowledgement, History, Selector, Silence, SilenceEdit};
use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::request::ApiResponse;
use crate::{Client, Error, Level};

/// An alert that is both silenced and acknowledged counts as silenced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AlertState {
    /// Firing, and neither acknowledged nor silenced.
    Firing,
    Acknowledged,
    Silenced,
    /// It waits because of `.for()`.
    Pending,
    /// Another alert inhibits it. If it began under `.inhibit()`, it is in no topic.
    Inhibited,
    /// It has recovered in the last day.
    Recovered,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct AlertList {
    /// The worst and newest first. Pending and inhibited alerts come last.
    pub alerts: Vec<Alert>,
    /// True if alerts may be missing, because there are too many or a member did not respond.
    pub incomplete: bool,
}

/// Times are in RFC 3339.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Alert {
    pub id: Str,
    pub state: AlertState,
    /// For a pending alert, the level that it waits for.
    pub level: Level,
    /// True if only `keepFor` still holds the level.
    #[serde(default)]
    pub recovering: bool,
    pub since: String,
    pub topic: Str,
    pub task: Str,
    pub tags: BTreeMap<Str, Str>,
    /// Empty for an alert that is in no topic.
    pub message: Str,
    /// When a pending alert fires. The time has passed if the alert waits for data.
    pub due: Option<String>,
    pub silenced_until: Option<String>,
    pub acknowledged_by: Option<Str>,
    /// The cause and the inhibition rule, if a rule inhibits it.
    #[serde(default)]
    pub inhibited_by: Option<Str>,
    /// Set if the alert is firing, although its points have stopped.
    pub no_data_since: Option<String>,
}

#[derive(Debug, Deserialize)]
pub struct SavedSilence {
    pub id: String,
    /// The number of active alerts that the silence matches.
    pub alerts: usize,
}

impl AlertState {
    pub const ALL: [Self; 6] = [
        Self::Firing,
        Self::Acknowledged,
        Self::Silenced,
        Self::Pending,
        Self::Inhibited,
        Self::Recovered,
    ];

    /// True for the states of alerts that may be in no topic, so that only their task knows them.
    pub fn is_held(self) -> bool {
        matches!(self, Self::Pending | Self::Inhibited)
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Firing => "firing",
            Self::Acknowledged => "acknowledged",
            Self::Silenced => "silenced",
            Self::Pending => "pending",
            Self::Inhibited => "inhibited",
            Self::Recovered => "recovered",
        }
    }
}

impl FromStr for AlertState {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|state| state.name().eq_ignore_ascii_case(text));
        let known = Self::ALL.map(Self::name).join(", ");
        found.ok_or_else(|| format!("unknown state {text:?}: expected one of {known}"))
    }
}

/// The response of `DELETE /alerts`: two lists of alert ids.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct EndedAlerts {
    pub ended: Vec<Str>,
    /// These had not fired yet, and the tasks no longer watch their groups.
    pub forgotten: Vec<Str>,
}

/// The response of `POST /acknowledgements`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Acknowledged {
    /// One for each selected alert, including those in `kept`.
    pub acknowledgements: Vec<Acknowledgement>,
    /// The ids of the alerts that were already acknowledged. Their acknowledgements are unchanged.
    pub kept: BTreeSet<Str>,
}

impl Client {
    /// Without a state, lists all alerts that are firing or pending.
    ///
    /// # Errors
    /// Status 400 if a parameter is invalid, besides the [errors of any request](Self#errors).
    pub async fn alerts(
        &self,
        selector: &Selector,
        state: Option<AlertState>,
    ) -> Result<AlertList, Error> {
        let state = state.map(|state| ("state", state.name()));
        self.select(Method::GET, "alerts", selector, state.as_slice()).await?.decode()
    }

    /// `range` has the parameters `since` and `until`, if they are given.
    ///
    /// # Errors
    /// Status 400 if a parameter is invalid, besides the [errors of any request](Self#errors).
    pub async fn history(
        &self,
        selector: &Selector,
        range: &[(&str, &str)],
    ) -> Result<History, Error> {
        self.select(Method::GET, "history", selector, range).await?.decode()
    }

    /// # Errors
    /// Status 400 if a parameter is invalid, besides the [errors of any request](Self#errors).
    pub async fn end_alerts(&self, selector: &Selector) -> Result<EndedAlerts, Error> {
        self.select(Method::DELETE, "alerts", selector, &[]).await?.decode()
    }

    /// `author` counts only without a login.
    ///
    /// # Errors
    /// Status 400 if the selector is invalid or selects too many alerts, besides the
    /// [errors of any request](Self#errors).
    pub async fn acknowledge(
        &self,
        selector: &Selector,
        author: &str,
        comment: &str,
    ) -> Result<Acknowledged, Error> {
        let mut body = json!(selector);
        body["author"] = author.into();
        body["comment"] = comment.into();
        self.post(&["acknowledgements"], body).await?.decode()
    }

    /// Returns the ids of the alerts that are no longer acknowledged.
    ///
    /// # Errors
    /// Status 400 if a parameter is invalid, besides the [errors of any request](Self#errors).
    pub async fn unacknowledge(&self, selector: &Selector) -> Result<Vec<Str>, Error> {
        let response = self.select(Method::DELETE, "acknowledgements", selector, &[]).await?;
        response.decode_list("withdrawn")
    }

    /// # Errors
    /// Status 400 if the silence is invalid, besides the [errors of any request](Self#errors).
    pub async fn add_silence(&self, silence: &Silence) -> Result<SavedSilence, Error> {
        self.post(&["silences"], json!(silence)).await?.decode()
    }

    /// The result has a new id if the edit has replaced the silence.
    ///
    /// # Errors
    /// Status 404 if there is no such silence, and 400 if the edit is invalid, besides the
    /// [errors of any request](Self#errors).
    pub async fn edit_silence(&self, id: &str, edit: &SilenceEdit) -> Result<SavedSilence, Error> {
        self.call(Method::PATCH, &["silences", id], &[], Some(json!(edit))).await?.decode()
    }

    async fn select(
        &self,
        method: Method,
        resource: &str,
        selector: &Selector,
        others: &[(&str, &str)],
    ) -> Result<ApiResponse<'_>, Error> {
        let parameters = selector.parameters();
        let mut query: Vec<_> = parameters.iter().map(|(name, value)| (*name, &**value)).collect();
        query.extend(others);
        self.call(method, &[resource], &query, None).await
    }
}
