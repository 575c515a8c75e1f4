//! The times and the comment in the form of a silence, as text, and what they mean.

use axum::http::StatusCode;
use model::{Duration, Time};
use notify::{InvalidSilence, Selector, Silence, SilenceEdit};

use crate::api::request::Params;
use crate::api::response::ApiError;
use crate::ui::text::{NAME, cut};
use crate::ui::time_field;

/// The lengths that forms offer, as value and label.
pub(super) const DURATIONS: [(&str, &str); 6] = [
    ("30m", "30 min"),
    ("1h", "1 hour"),
    ("2h", "2 hours"),
    ("8h", "8 hours"),
    ("1d", "1 day"),
    ("1w", "1 week"),
];

/// For a recurring silence, this choice stands for [`Silence::RECURRING_LENGTH`].
pub(super) const DEFAULT_DURATION: &str = "2h";

/// The precision of a date picker.
const MINUTE: Duration = Duration::from_secs(60);

/// A start that is at most this old means now, because filling in the form takes time.
const GRACE: Duration = Duration::from_secs(5 * 60);

#[derive(Debug, Default)]
pub(super) struct Entered {
    /// The chosen one of [`DURATIONS`], or the length of a silence that is renewed.
    pub(super) duration: String,
    /// Any duration. It overrides `duration`.
    pub(super) length: String,
    pub(super) start: String,
    /// Periods, separated by semicolons.
    pub(super) during: String,
    /// For an edit: the duration that is added to the end. Empty for none.
    pub(super) extended: String,
    /// For an edit: the length that the silence had when the form was shown, in nanoseconds.
    shown_length: String,
    /// For an edit: any end. It overrides `extended`.
    pub(super) until: String,
    pub(super) comment: String,
}

/// Why a form can't be saved.
#[derive(Clone, Debug)]
pub(super) struct Mistake {
    pub(super) place: Place,
    pub(super) text: String,
    pub(super) status: StatusCode,
}

/// The field next to which a mistake is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Matchers,
    Start,
    During,
    /// The custom duration or, in an edit, the end.
    End,
    Comment,
    /// No single field.
    Form,
}

impl Entered {
    /// True if the parameters come from the form, which always sends its comment.
    pub(super) fn is_in(params: &Params) -> bool {
        params.pairs().any(|(name, _)| name == "comment")
    }

    pub(super) fn from_params(params: &Params) -> Self {
        let text = |name| params.get(name).trim().to_owned();
        let duration = Some(text("for")).filter(|duration| !duration.is_empty());
        Self {
            duration: duration.unwrap_or_else(|| DEFAULT_DURATION.to_owned()),
            length: text("length"),
            start: text("start"),
            during: text("during"),
            extended: text("extended"),
            shown_length: text("shown-length"),
            until: text("until"),
            comment: text("comment"),
        }
    }

    /// The reverse of [`Self::from_params`].
    pub(super) fn parameters(&self) -> Vec<(&'static str, String)> {
        let all = [
            ("for", &self.duration),
            ("length", &self.length),
            ("start", &self.start),
            ("during", &self.during),
            ("extended", &self.extended),
            ("shown-length", &self.shown_length),
            ("until", &self.until),
            ("comment", &self.comment),
        ];
        all.map(|(name, value)| (name, value.clone())).into()
    }

    pub(super) fn for_edit(silence: &Silence, now: Time) -> Self {
        Self {
            start: if silence.begin > now { silence.begin.to_string() } else { String::new() },
            during: silence.during.join("; "),
            comment: silence.comment.clone(),
            ..Self::default()
        }
    }

    /// The same silence again, from now on.
    pub(super) fn for_renewal(silence: &Silence) -> Self {
        let seconds = silence.planned_length().as_secs_f64().round() as u64;
        let mut minutes = ((seconds + 30) / 60).max(1);
        // An edit of the matchers leaves an odd remainder of the length that someone has chosen.
        if !seconds.is_multiple_of(60) && minutes > 10 {
            minutes = minutes.next_multiple_of(5);
        }
        let length = Duration::from_secs(60 * minutes as i64);
        let mut entered = Self {
            duration: DEFAULT_DURATION.to_owned(),
            during: silence.during.join("; "),
            comment: silence.comment.clone(),
            ..Self::default()
        };
        let mut offered = DURATIONS.into_iter().map(|(value, _)| value);
        match offered.find(|value| entered.length_of_choice(value) == Some(length)) {
            Some(value) => value.clone_into(&mut entered.duration),
            // In minutes, because `2h` would stand for a year if the silence recurs.
            None => entered.duration = format!("{minutes}m"),
        }
        entered
    }

    /// A new silence, without an ID and an author.
    pub(super) fn to_silence(&self, selector: Selector, now: Time) -> Result<Silence, Mistake> {
        let begin = self.start(now)?.unwrap_or(now);
        let (text, length) = match &*self.length {
            "" => (&self.duration, self.length_of_choice(&self.duration)),
            custom => (&self.length, Duration::parse_influx(custom)),
        };
        let length = length.ok_or_else(|| {
            let text = cut(text, NAME);
            Mistake::new(Place::End, format!("{text:?} isn't a duration such as 90m, 3d or 52w"))
        })?;
        let silence = Silence {
            selector,
            begin,
            end: begin.plus(length),
            during: self.periods(),
            comment: self.comment.clone(),
            ..Silence::default()
        };
        silence.validate()?;
        check_that_it_applies(&silence, now)?;
        Ok(silence)
    }

    /// `old` is the silence as it is now, and `author` the person who edits it.
    pub(super) fn to_edit(
        &self,
        old: &Silence,
        selector: Selector,
        author: &str,
        now: Time,
    ) -> Result<SilenceEdit, Mistake> {
        let keeps_start = time_field::parse(&self.start)
            .is_some_and(|start| start.truncate(MINUTE) == old.begin.truncate(MINUTE));
        let begin = if keeps_start { None } else { self.start(now)? };
        // A silence that hasn't begun keeps its length.
        let moved = begin.filter(|_| old.begin > now);
        let kept_end = moved.map_or(old.end, |begin| begin.plus(old.end.since(old.begin)));
        let end = match parse_time(&self.until, Place::End)? {
            Some(until) => until,
            None => kept_end.plus(self.extension(old, author)?),
        };
        let edit = SilenceEdit {
            selector,
            begin,
            end: (end != old.end).then_some(end),
            during: Some(self.periods()),
            author: String::new(),
            comment: Some(self.comment.clone()),
        };
        check_that_it_applies(&old.edit(edit.clone(), String::new(), now)?.silence, now)?;
        Ok(edit)
    }

    /// Zero if the author has already made this extension, as when the form is sent twice.
    fn extension(&self, old: &Silence, author: &str) -> Result<Duration, Mistake> {
        if self.extended.is_empty() {
            return Ok(Duration(0));
        }
        let invalid = || Mistake::new(Place::Form, "choose the extension again");
        let extension = Duration::parse_influx(&self.extended).ok_or_else(invalid)?;
        let before = old.end.since(old.begin).0.saturating_sub(extension.0);
        let is_repeated = old.author == author && self.shown_length == before.to_string();
        Ok(if is_repeated { Duration(0) } else { extension })
    }

    fn length_of_choice(&self, value: &str) -> Option<Duration> {
        if value == DEFAULT_DURATION && !self.periods().is_empty() {
            return Some(Silence::RECURRING_LENGTH);
        }
        Duration::parse_influx(value)
    }

    fn start(&self, now: Time) -> Result<Option<Time>, Mistake> {
        let start = parse_time(&self.start, Place::Start)?;
        if start.is_some_and(|start| start < now.minus(GRACE)) {
            return Err(Mistake::new(Place::Start, "the start is in the past"));
        }
        Ok(start.map(|start| start.max(now)))
    }

    fn periods(&self) -> Vec<String> {
        let periods = self.during.split(';').map(str::trim).filter(|period| !period.is_empty());
        periods.map(str::to_owned).collect()
    }
}

/// Returns `None` for a blank field.
fn parse_time(text: &str, place: Place) -> Result<Option<Time>, Mistake> {
    if text.is_empty() {
        return Ok(None);
    }
    let invalid =
        || Mistake::new(place, format!("{:?} isn't a valid date and time", cut(text, NAME)));
    time_field::parse(text).map(Some).ok_or_else(invalid)
}

fn check_that_it_applies(silence: &Silence, now: Time) -> Result<(), Mistake> {
    let never = "the silence would end before any of these periods begins";
    silence.next_active(now).map(drop).ok_or_else(|| Mistake::new(Place::During, never))
}

impl Mistake {
    pub(super) fn new(place: Place, text: impl ToString) -> Self {
        Self { place, text: text.to_string(), status: StatusCode::BAD_REQUEST }
    }
}

impl From<InvalidSilence> for Mistake {
    fn from(error: InvalidSilence) -> Self {
        let place = match &error {
            InvalidSilence::Period(period) => return Self::new(Place::During, period),
            InvalidSilence::Selector(_) | InvalidSilence::Recoveries | InvalidSilence::Costly => {
                Place::Matchers
            }
            InvalidSilence::Times | InvalidSilence::EndInPast => Place::End,
            InvalidSilence::TooLong(_) => Place::Comment,
            InvalidSilence::Ended => Place::Form,
        };
        Self::new(place, error)
    }
}

impl From<ApiError> for Mistake {
    fn from(ApiError { status, text }: ApiError) -> Self {
        Self { place: Place::Form, text, status }
    }
}
