//! The values of an incident: from InfluxDB if there is one, and otherwise those that were kept.

use alert::Level;
use app::App;
use app::status::incidents::story::Story;
use dataplane::definition::TaskDefinition;
use engine::{JudgedField, JudgedValues};
use maud::{Html, html};
use model::{Duration, Str, Time};
use notify::AlertRecord;
use platform::access::auth::permissions::{Caller, Needs};
use replay::{Plot, SLOTS, Timeline};
use rules::inspect::overview::{TaskInspection, plan_with_vars};
use rules::preview::incident_plots::{IncidentPlot, PlotRange, PlotRequest};

use crate::api::response::{ApiError, ApiResult};
use crate::ui::plot::{HEIGHT, MAX_THRESHOLDS, Scale, plot, short};
use crate::ui::preview_view::chart::{axis, bands, numbers, outline};
use crate::ui::text::{LINE, NAME, count, cut, level_word, moment, period};

/// The choices of the range selector, with their `range` parameters and labels.
const RANGES: [(PlotRange, &str, &str); 3] = [
    (PlotRange::Incident, "incident", "Incident"),
    (PlotRange::Day, "day", "Day"),
    (PlotRange::Week, "week", "Week"),
];

pub(super) fn parse_range(text: &str) -> ApiResult<PlotRange> {
    if text.is_empty() {
        return Ok(PlotRange::Incident);
    }
    let range = RANGES.into_iter().find(|(_, name, _)| *name == text).map(|(range, ..)| range);
    range.ok_or_else(|| {
        ApiError::bad(format!("invalid range {text:?}: expected incident, day or week"))
    })
}

/// True if an InfluxDB keeps its values from clients without a login, and the caller is one. With
/// `api`, a caller could query them anyway.
pub(super) fn needs_login(app: &App, caller: &Caller) -> bool {
    let config = app.overrides.in_effect();
    !caller.is_logged_in()
        && !caller.has(Needs::Api)
        && config.influxdb.iter().any(|influxdb| influxdb.enabled && influxdb.has_credentials())
}

/// Returns `None` if the alert has no task, or its task was deleted.
pub(super) async fn read_plot(
    app: &App,
    story: &Story,
    task: Option<&TaskDefinition>,
    range: PlotRange,
) -> Option<IncidentPlot> {
    let AlertRecord { node, tags, .. } = story.incident.peak();
    let request = PlotRequest {
        node: node.clone(),
        tags: tags.clone(),
        start: story.incident.start,
        end: story.end(),
        range,
    };
    Some(app.previews.plot(task?, request).await)
}

/// True if the event at the incident's peak shows that its conditions read only tags, and fields
/// that are no numbers.
pub(super) fn has_no_numbers(app: &App, story: &Story, task: &TaskDefinition) -> bool {
    let AlertRecord { node, tags, fields, .. } = story.incident.peak();
    let Ok((plan, _)) = plan_with_vars(&app.tasks, task) else { return false };
    let Some(path) = plan.alert_paths().find(|path| path.alert.name == *node) else { return false };
    let is_no_number =
        |name: &Str| fields.get(name).map_or(tags.contains_key(name), |value| !value.is_number());
    path.options
        .conditions
        .iter()
        .flat_map(|(_, condition)| condition.references())
        .all(is_no_number)
}

pub(super) struct Values<'a> {
    pub(super) story: &'a Story,
    pub(super) plot: Option<IncidentPlot>,
    pub(super) range: PlotRange,
    /// Empty for a past incident.
    pub(super) inspection: &'a TaskInspection,
    /// When the task was last saved.
    pub(super) modified: Option<Time>,
    /// See [`has_no_numbers`].
    pub(super) has_no_numbers: bool,
    /// True for a reader who may see the script, which conditions and errors quote.
    pub(super) shows_script: bool,
    /// See [`needs_login`].
    pub(super) needs_login: bool,
}

impl Values<'_> {
    /// The last values that the task has judged in this incident.
    pub(super) fn judged(&self) -> Option<&JudgedValues> {
        self.inspection.judged.as_ref().or(self.story.kept_values.as_ref())
    }

    pub(super) fn is_deadman(&self) -> bool {
        self.judged().is_some_and(|judged| judged.deadman_interval.is_some())
    }

    /// `address` returns this page's address for a value of the `range` parameter.
    pub(super) fn card(&self, address: impl Fn(&str) -> String) -> Html {
        let has_influxdb = !matches!(self.plot, None | Some(IncidentPlot::NoInfluxdb));
        html! {
            section #values .card .padded {
                div .heading {
                    h2 { "Values" }
                    @if has_influxdb && !self.is_deadman() && !self.has_no_numbers {
                        nav .chips aria-label="Plot range" {
                            @for (range, name, label) in RANGES {
                                a .chip href=(address(name)) aria-current=[(range == self.range).then_some("true")] { (label) }
                            }
                        }
                    }
                }
                (self.render())
            }
        }
    }

    fn render(&self) -> Html {
        let story = self.story;
        if let Some(JudgedValues { fields, deadman_interval: Some(interval), .. }) = self.judged() {
            return html! { @for field in fields { (point_count(field, *interval, story.is_ongoing())) } };
        }
        match &self.plot {
            _ if self.needs_login => html! {
                p #no-plot .meta { "InfluxDB requires a login, so its values do too." }
                p { a .button href="login" { "Log in to see the values" } }
            },
            Some(IncidentPlot::Ready(timeline)) if !timeline.plots.is_empty() => html! {
                @for plot in &timeline.plots { (figure(story, timeline, plot)) }
                @if let Some(modified) = self.modified.filter(|time| *time > story.incident.start) {
                    p #edited .meta {
                        "This plot uses the current rule, which was saved at " (moment(modified))
                        ", after the incident started."
                    }
                }
            },
            _ if self.has_no_numbers && self.judged().is_none() => no_numbers(),
            _ => html! { (self.kept()) (self.why_no_plot()) },
        }
    }

    fn kept(&self) -> Html {
        html! {
            @if let Some(JudgedValues { conditions, fields, .. }) = self.judged() {
                @for field in fields {
                    (plot(field))
                    @if !self.shows_script { (limits(&field.thresholds)) }
                }
                @if fields.is_empty() { (no_numbers()) }
                @if self.shows_script {
                    ul .legend .conditions {
                        @for (level, condition) in conditions {
                            li .(level_word(*level)) { (level.name()) " if " code { (cut(condition, LINE)) } }
                        }
                    }
                }
            } @else if !self.story.is_ongoing() {
                p .meta { "The values recorded for this incident have expired." }
            } @else if let Some(error) = &self.inspection.error {
                p .meta .sentence { (cut(error, LINE)) }
            } @else {
                p .meta { "The task has not evaluated this alert since it started." }
            }
        }
    }

    fn why_no_plot(&self) -> Html {
        let why = match &self.plot {
            Some(IncidentPlot::Waiting) => "Loading the plot from InfluxDB…".to_owned(),
            Some(IncidentPlot::Failed(why)) if self.shows_script => {
                format!("Failed to load the plot from InfluxDB: {}", cut(why, LINE))
            }
            Some(IncidentPlot::Failed(_)) => "Failed to load the plot from InfluxDB.".to_owned(),
            Some(IncidentPlot::Ready(_)) if self.judged().is_none() => {
                "InfluxDB has no data for this incident.".to_owned()
            }
            _ => return html! {},
        };
        html! { p #no-plot .meta { (why) } }
    }
}

fn no_numbers() -> Html {
    html! { p .meta { "The conditions don't use any numeric fields." } }
}

fn limits(thresholds: &[(Level, f64)]) -> Html {
    html! {
        ul .legend .conditions {
            @for (level, value) in thresholds.iter().take(MAX_THRESHOLDS) {
                li .(level_word(*level)) { (level.name()) " " (short(*value)) }
            }
        }
    }
}

/// One field with its limits. The bands are the levels that the history has.
fn figure(story: &Story, timeline: &Timeline, plot: &Plot) -> Html {
    let scale = Scale::enclosing(numbers(plot));
    let field = cut(&plot.field, NAME);
    let lowest = plot.all.slots().map(|(_, low, _)| low).fold(f64::MAX, f64::min);
    let highest = plot.all.slots().map(|(_, _, high)| high).fold(f64::MIN, f64::max);
    let description =
        format!("{field} over time, between {} and {}", short(lowest), short(highest));
    html! {
        figure .plot .course {
            figcaption { code { (field) } (limits(&plot.thresholds)) }
            svg height=(HEIGHT) role="img" aria-label=(description) {
                (bands(&timeline.levels_of(&story.levels_within(timeline.range))))
                (scale.lines(&plot.thresholds))
                svg viewBox={ "-0.5 0 " (SLOTS) " " (HEIGHT) } preserveAspectRatio="none" {
                    path .all d=(outline(&plot.all, &scale)) {}
                }
            }
            (axis(timeline.range))
        }
    }
}

/// What a `deadman` has counted: last, or else when it fired.
fn point_count(field: &JudgedField, interval: Duration, is_ongoing: bool) -> Html {
    let counted = if is_ongoing { field.values.last() } else { field.values.first() };
    let counted = counted.map_or(0, |(_, points)| points.round() as usize);
    html! {
        p #points {
            @if counted == 0 { "No points" } @else { "Only " (count(counted, "point")) }
            " arrived in " @if is_ongoing { "the last " } (period(interval)) "."
            @for (_, threshold) in field.thresholds.iter().filter(|(_, threshold)| *threshold > 0.0) {
                " The rule expects more than " (threshold) "."
            }
        }
    }
}
