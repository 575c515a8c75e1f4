//! The form of a preview: the time range, the vars, the overrides and the script.

use std::collections::BTreeMap;

use client::overrides::{self, OVERRIDES, Override};
use client::yaml::{self, Limit};
use dataplane::definition::TaskDefinition;
use maud::{Html, html};
use model::Duration;
use platform::access::auth::exec_permission::ExecRight;
use rules::preview::draft::{self, Draft, Mistake, Place};
use rules::tasks::Tasks;
use serde_json::Value as Json;
use tick::Var;

use super::vars;
use crate::api::request::Params;
use crate::ui::level_strip::DAY;
use crate::ui::text::{LINE, NAME, PARAGRAPH, address, cut};

const RANGES: [(&str, &str, Duration); 2] =
    [("1d", "Last day", DAY), ("7d", "Last week", Duration(7 * DAY.0))];

/// Comes before the name of a var in the name of its field.
const VAR_PREFIX: &str = "var-";

/// The id and the script with which a new rule begins.
const NEW_ID: &str = "new-rule";
const NEW_SCRIPT: &str = r#"dbrp "telegraf"."autogen"

stream
    |from()
        .measurement('cpu')
        .where(lambda: "cpu" == 'cpu-total')
        .groupBy('host')
    |alert()
        .id('{{ .TaskName }}/{{ .Group }}')
        .warn(lambda: "usage_idle" < 10.0)
        .stateChangesOnly()
        .topic('alerts')
"#;

pub(super) struct Editor {
    /// The id that a new rule would have. Handlers may select by it.
    new_id: String,
    pub(super) length: Duration,
    script: String,
    /// The vars of the script or, while that has a mistake, those of the task.
    declared: Vec<(String, Var)>,
    /// The texts of the fields that are not empty, by the name of the var.
    texts: BTreeMap<String, String>,
    /// The list of overrides, as YAML.
    overrides: String,
}

impl Editor {
    /// Here and below, `task` is `None` for a new rule.
    pub(super) fn new(tasks: &Tasks, task: Option<&TaskDefinition>) -> Self {
        let script = task.map_or(NEW_SCRIPT, |task| &task.script);
        let stored = task.into_iter().flat_map(|task| &task.vars);
        Self {
            new_id: NEW_ID.to_owned(),
            length: DAY,
            script: script.to_owned(),
            declared: draft::declared_vars(&tasks.runner, script).unwrap_or_default(),
            texts: stored.map(|(name, var)| (name.clone(), vars::text(var))).collect(),
            overrides: task.map_or_default(|task| overrides_text(&task.overrides)),
        }
    }

    /// Takes over a submitted form, and returns the task that it describes.
    pub(super) fn read(
        &mut self,
        fields: &Params,
        tasks: &Tasks,
        task: Option<&TaskDefinition>,
        right: &ExecRight,
    ) -> Result<Draft, Mistake> {
        fields.get("name").trim().clone_into(&mut self.new_id);
        let script = with_line_feeds(fields.get("script"));
        if script != with_line_feeds(&self.script) {
            self.script = script;
        }
        let filled = fields.pairs().filter(|(_, text)| !text.is_empty());
        let texts = filled.filter_map(|(field, text)| {
            Some((field.strip_prefix(VAR_PREFIX)?.to_owned(), with_line_feeds(text)))
        });
        let before = std::mem::replace(&mut self.texts, texts.collect());
        if let Some((_, text)) = fields.pairs().find(|(field, _)| *field == OVERRIDES) {
            self.overrides = with_line_feeds(text);
        }
        let range = RANGES.iter().find(|(since, ..)| *since == fields.get("since"));
        let (_, _, length) = range.ok_or_else(|| Mistake::general("select a time range"))?;
        self.length = *length;
        self.declared = draft::declared_vars(&tasks.runner, &self.script)?;
        let mut values = serde_json::Map::new();
        for (name, declared) in &self.declared {
            let Some(text) = self.texts.get(name) else { continue };
            let value = if let Some(stored) = task.and_then(|task| task.vars.get(name))
                && before.get(name) == Some(text)
                && stored["type"] == declared.kind.word()
            {
                stored.clone()
            } else {
                let at_var = |text| Mistake { place: Place::Var(name.clone()), text };
                vars::parse(name, declared, text).map_err(at_var)?
            };
            values.insert(name.clone(), value);
        }

        let script = self.script.clone();
        let overrides = &read_overrides(&self.overrides)?;
        match task {
            Some(task) => draft::build(&tasks.runner, task, script, values, overrides, right),
            None => draft::build_new(&tasks.runner, &self.new_id, script, values, overrides, right),
        }
    }

    pub(super) fn render(
        &self,
        task: Option<&TaskDefinition>,
        token: &Html,
        mistake: Option<&Mistake>,
    ) -> Html {
        html! {
            form #draft .card .padded method="post" action=(address("preview", task.map(|task| ("id", &*task.id))))
                autocomplete="off" autocapitalize="off" spellcheck="false" {
                (token)
                div #run {
                    div .choices role="radiogroup" aria-label="Time range" {
                        @for (since, label, length) in RANGES {
                            label {
                                input type="radio" name="since" value=(since) checked[length == self.length];
                                span { (label) }
                            }
                        }
                    }
                    button .button .primary { "Run preview" }
                    div #running hidden {
                        progress max="100" aria-label="Progress" {}
                        span .meta {}
                        button #cancel .button type="button" { "Cancel" }
                    }
                    p #interrupted .notice .warning .sentence role="alert" hidden {}
                }
                @if task.is_none() {
                    div #naming .variable {
                        label for="name" { "Task ID" }
                        input #name name="name" value=(self.new_id) required;
                    }
                }
                @if !self.declared.is_empty() {
                    div #variables {
                        h2 { "Variables " span .meta { "Leave a field empty to use the script's default." } }
                        @for (name, declared) in &self.declared { (self.field(name, declared, mistake)) }
                    }
                }
                @if !self.declared.is_empty() || !self.overrides.is_empty() {
                    div #of-overrides .variable {
                        label for=(OVERRIDES) { "Overrides" }
                        textarea id=(OVERRIDES) name=(OVERRIDES) rows=(self.overrides.lines().count().clamp(2, 10))
                            placeholder="- match: [host=db*]\n  vars: {crit: 98}" { "\n" (self.overrides) }
                    }
                }
                div #source {
                    h2 {
                        label for="script" { "Script" }
                        @if let Some(task) = task.filter(|task| !task.template_id.is_empty()) {
                            " " span .meta { "Template " (cut(&task.template_id, NAME)) }
                        }
                    }
                    (self.script_field(mistake))
                }
            }
        }
    }

    fn field(&self, name: &str, declared: &Var, mistake: Option<&Mistake>) -> Html {
        let mistake = mistake.filter(|mistake| mistake.place == Place::Var(name.to_owned()));
        let id = format!("{VAR_PREFIX}{name}");
        let text = self.texts.get(name).map_or("", String::as_str);
        let default = vars::default_text(declared).unwrap_or_else(|| "required".to_owned());
        let invalid = mistake.map(|_| "true");
        html! {
            div .variable id={ "of-" (id) } {
                label for=(id) { code { (name) } }
                @if text.contains('\n') {
                    textarea id=(id) name=(id) rows="3" aria-invalid=[invalid] { "\n" (text) }
                } @else {
                    input id=(id) name=(id) value=(text) placeholder=(cut(&default, LINE))
                        aria-invalid=[invalid] aria-describedby=[mistake.map(|_| "mistake")];
                }
                @if let Some(mistake) = mistake {
                    p #mistake .notice .critical .sentence { (cut(&mistake.text, PARAGRAPH)) }
                } @else if !declared.description.is_empty() {
                    p .meta { (cut(&declared.description, LINE)) }
                }
            }
        }
    }

    fn script_field(&self, mistake: Option<&Mistake>) -> Html {
        let wrong = mistake.and_then(|mistake| match mistake.place {
            Place::Line(line) => Some((line, &mistake.text)),
            Place::Var(_) | Place::General => None,
        });
        html! {
            div .code {
                ol #lines aria-hidden="true" {
                    // On a phone, lines wrap. An invisible copy makes each number as high as its line.
                    @for (number, text) in (1..).zip(self.script.split('\n')) {
                        li class=[wrong.filter(|(line, _)| *line == number).map(|_| "critical")] { span { (text) } }
                    }
                }
                // Browsers drop a line break at the start of a text area.
                textarea #script name="script" wrap="off" aria-invalid=[wrong.map(|_| "true")]
                    aria-describedby=[wrong.map(|_| "mistake")] { "\n" (self.script) }
            }
            @if let Some((line, text)) = wrong {
                p #mistake .notice .critical { b { "Line " (line) ": " } (cut(text, PARAGRAPH)) }
            }
        }
    }
}

fn overrides_text(stored: &[Override]) -> String {
    if stored.is_empty() {
        return String::new();
    }
    serde_yaml::to_string(&overrides::to_plain(stored)).expect("any JSON is valid YAML")
}

fn read_overrides(text: &str) -> Result<Vec<Override>, Mistake> {
    match yaml::parse(text, Limit::Definition) {
        Ok(Json::Null) => Ok(Vec::new()),
        Ok(list) => overrides::from_json(&list).map_err(Mistake::general),
        Err(error) => Err(Mistake::general(format!("the overrides aren't valid YAML: {error}"))),
    }
}

/// Browsers submit each line break as CR LF.
fn with_line_feeds(text: &str) -> String {
    text.replace("\r\n", "\n")
}
