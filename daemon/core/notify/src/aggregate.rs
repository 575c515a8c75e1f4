//! The state of an `aggregate` handler, which turns the events of each window into one summary.

use std::sync::Arc;

use alert::{Body, Details, Event, Level, Positions, SeriesRow, Source};
use model::{Duration, Str, Time};
use receiver::Syntax;
use receiver::kind::aggregate::Summary;
use template::{Mode, Template};

use crate::Handler;

const DEFAULT_MESSAGE: &str = "Received {{ .Count }} events in the last {{.Interval}}.";

/// Maximum number of rows in a summary. Further events are counted, but their messages and rows are
/// omitted.
const MAX_SUMMARY_ROWS: usize = 10_000;

/// Maximum size of the messages in a summary's details, in bytes.
const MAX_SUMMARY_DETAILS: usize = 1 << 20;

/// Windows are aligned to multiples of the interval (wall clock), so all members that receive the
/// same events produce the same summary.
///
/// Inputs: [`Aggregate::collect`] and [`Aggregate::handle_timeout`]. Call
/// [`Aggregate::poll_timeout`] after each.
pub(crate) struct Aggregate {
    /// Event id of the summaries.
    id: Str,
    /// Topic of the summaries.
    topic: Str,
    interval: Duration,
    /// A template over `.Count` and `.Interval`, or the parse error.
    message: Result<Template, String>,
    source: Source,
    window: Option<Window>,
    positions: Positions,
    omitted: u64,
}

struct Window {
    end: Time,
    count: u64,
    level: Level,
    time: Time,
    duration: Duration,
    details: String,
    rows: Vec<SeriesRow>,
    hops: u8,
}

impl Aggregate {
    /// Returns `None` if the handler is of another kind.
    pub(crate) fn from_handler(handler: &Handler) -> Option<Self> {
        let spec = handler.spec();
        let action = handler.action();
        let options = (action.kind.name == "aggregate").then_some(&action.options)?;
        let message = Some(options.text("message")).filter(|message| !message.is_empty());
        Some(Self {
            id: options.text("id").into(),
            topic: options.text("topic").into(),
            interval: options.duration("interval"),
            message: Template::parse("message", message.unwrap_or(DEFAULT_MESSAGE), Mode::Text),
            source: Source::for_aggregate(&spec.name()),
            window: None,
            positions: Positions::default(),
            omitted: 0,
        })
    }

    /// Adds an event to the window of `now` (wall clock). Returns the summary of the previous
    /// window if that is over.
    pub(crate) fn collect(&mut self, now: Time, event: &Event) -> Option<Event> {
        let closed = self.handle_timeout(now);
        let start = now.0 - now.0.rem_euclid(self.interval.0);
        let window = self.window.get_or_insert_with(|| Window {
            end: Time(start.saturating_add(self.interval.0)),
            count: 0,
            level: Level::Ok,
            time: Time(i64::MIN),
            duration: Duration(i64::MIN),
            details: String::new(),
            rows: Vec::new(),
            hops: 0,
        });
        let body = &*event.body;
        window.level = window.level.max(body.level);
        window.time = window.time.max(body.time);
        window.duration = window.duration.max(body.duration);
        window.hops = window.hops.max(event.hops);
        let rows = body.rows();
        if window.rows.len() + rows.len() <= MAX_SUMMARY_ROWS
            && window.details.len() + body.message.len() < MAX_SUMMARY_DETAILS
        {
            if window.count > 0 {
                window.details.push('\n');
            }
            window.details.push_str(&Syntax::Html.message(body));
            window.rows.extend(rows.iter().cloned());
        } else {
            self.omitted += 1;
        }
        window.count += 1;
        closed
    }

    /// Closes the window if it is over and returns its summary, unless that would exceed the hop
    /// limit. A window is also over if the clock was set back to before its start.
    pub(crate) fn handle_timeout(&mut self, now: Time) -> Option<Event> {
        let is_open = |end: Time| (end.minus(self.interval)..end).contains(&now);
        let window = self.window.take_if(|window| !is_open(window.end))?;
        if window.hops >= alert::MAX_HOPS {
            return None;
        }
        let summary = Summary { count: window.count, interval: self.interval };
        let message = self
            .message
            .as_ref()
            .map_err(Clone::clone)
            .and_then(|template| template.render(&summary));
        let mut body = Body {
            position: self.positions.next(&self.id, window.end, now),
            message: message.unwrap_or_else(|error| error).into(),
            details: Details::from_html(window.details.into()),
            duration: window.duration,
            level: window.level,
            source: self.source.clone(),
            ..Body::from_rows(&self.id, "", window.time, window.rows)
        };
        body.data.recoverable = false;
        Some(Event { hops: window.hops + 1, ..Event::new(self.topic.clone(), Arc::new(body)) })
    }

    /// Goes on with the open window of the handler's previous definition.
    pub(crate) fn succeed(&mut self, old: Self) {
        self.window = old.window;
        self.positions = old.positions;
    }

    /// The topic and the id of its summaries.
    pub(crate) fn target(&self) -> (&Str, &Str) {
        (&self.topic, &self.id)
    }

    /// Wall-clock time at which to call [`Aggregate::handle_timeout`].
    pub(crate) fn poll_timeout(&self) -> Option<Time> {
        self.window.as_ref().map(|window| window.end)
    }

    /// The number of events whose messages and rows were omitted from summaries.
    pub(crate) fn omitted(&self) -> u64 {
        self.omitted
    }
}

#[cfg(test)]
mod tests {
    use alert::sample::event;

    use super::*;

    fn with_message(message: &str) -> Aggregate {
        let options = serde_json::json!({
            "id": "sum", "interval": 10_000_000_000_i64, "topic": "all", "message": message,
        });
        let spec =
            serde_json::json!({"id": "agg", "topic": "t", "kind": "aggregate", "options": options});
        let spec = serde_json::from_value(spec).expect("a spec");
        Aggregate::from_handler(&Handler::compile(Arc::new(spec)).expect("valid"))
            .expect("an aggregate")
    }

    fn aggregate() -> Aggregate {
        with_message("")
    }

    const fn at(secs: i64) -> Time {
        Time(secs * 1_000_000_000)
    }

    #[test]
    fn events_of_an_aligned_window_become_one_summary() {
        let mut aggregate = aggregate();
        assert_eq!(aggregate.poll_timeout(), None);
        assert!(aggregate.collect(at(103), &event("t", "a", Level::Info, 1)).is_none());
        assert_eq!(aggregate.poll_timeout(), Some(at(110)));
        assert!(aggregate.collect(at(109), &event("t", "b", Level::Critical, 5)).is_none());
        assert!(aggregate.handle_timeout(at(109)).is_none());
        let summary = aggregate.handle_timeout(at(110)).expect("the window is over");
        assert_eq!(&*summary.topic, "all");
        assert_eq!(summary.hops, 1);
        let body = &*summary.body;
        assert_eq!(&*body.id, "sum");
        assert_eq!(&*body.message, "Received 2 events in the last 10s.");
        assert_eq!(&*body.details(), "kiln:bay=a is CRITICAL\nkiln:bay=a is CRITICAL");
        assert_eq!((body.level, body.time, body.position.time), (Level::Critical, at(5), at(110)));
        assert_eq!(body.rows().len(), 2);
        assert!(!body.data.recoverable);
        assert!(aggregate.handle_timeout(at(200)).is_none(), "nothing came since");
    }

    #[test]
    fn a_summary_carries_so_many_rows_and_counts_all_events() {
        let mut aggregate = aggregate();
        for n in 0..MAX_SUMMARY_ROWS as i64 + 3 {
            aggregate.collect(at(1), &event("t", "a", Level::Info, n));
        }
        assert_eq!(aggregate.omitted(), 3);
        let summary = aggregate.handle_timeout(at(10)).expect("the window is over");
        assert_eq!(summary.body.rows().len(), MAX_SUMMARY_ROWS);
        assert_eq!(&*summary.body.message, "Received 10003 events in the last 10s.");
    }

    #[test]
    fn the_message_is_a_template_over_count_and_interval() {
        let mut aggregate = with_message("{{ .Count }}x{{ .Interval }}");
        aggregate.collect(at(1), &event("t", "a", Level::Info, 1));
        let summary = aggregate.handle_timeout(at(10)).expect("the window is over");
        assert_eq!(&*summary.body.message, "1x10s");
    }

    #[test]
    fn a_window_closes_when_the_clock_is_set_back() {
        let mut aggregate = aggregate();
        aggregate.collect(at(3_703), &event("t", "a", Level::Info, 1));
        assert!(aggregate.handle_timeout(at(3_700)).is_none());
        assert!(aggregate.handle_timeout(at(104)).is_some());
        aggregate.collect(at(105), &event("t", "a", Level::Info, 2));
        assert_eq!(aggregate.poll_timeout(), Some(at(110)));
    }

    #[test]
    fn a_late_timer_is_made_up_for_by_the_next_event() {
        let mut aggregate = aggregate();
        aggregate.collect(at(103), &event("t", "a", Level::Info, 1));
        let closed = aggregate.collect(at(125), &event("t", "a", Level::Info, 2)).expect("closed");
        assert_eq!(closed.body.position.time, at(110));
        assert_eq!(aggregate.poll_timeout(), Some(at(130)));
    }
}
