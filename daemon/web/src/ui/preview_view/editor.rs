//! The form of a preview: the time range, the vars and the script.

use std::collections::BTreeMap;

use host::access::auth::exec_permission::HostRight;
use maud::{Markup, html};
use model::Duration;
use rules::preview::draft::{self, Draft, Mistake, Place};
use rules::tasks::Tasks;
use runtime::definition::TaskDefinition;
use tick::Var;

use super::vars;
use crate::api::request::Params;
use crate::ui::level_strip::DAY;
use crate::ui::text::{LINE, NAME, PARAGRAPH, address, cut};

const RANGES: [(&str, &str, Duration); 2] =
    [("1d", "Last day", DAY), ("7d", "Last week", Duration(7 * DAY.0))];

/// Comes before the name of a var in the name of its field.
const VAR_PREFIX: &str = "var-";

pub(super) struct Editor {
    pub(super) length: Duration,
    script: String,
    /// The vars of the script or, while that has a mistake, those of the task.
    declared: Vec<(String, Var)>,
    /// The texts of the fields that are not empty, by the name of the var.
    texts: BTreeMap<String, String>,
}

impl Editor {
    pub(super) fn of(tasks: &Tasks, task: &TaskDefinition) -> Self {
        Self {
            length: DAY,
            script: task.script.clone(),
            declared: draft::declared_vars(&tasks.runner, &task.script).unwrap_or_default(),
            texts: task.vars.iter().map(|(name, var)| (name.clone(), vars::text(var))).collect(),
        }
    }

    /// Takes over a submitted form, and returns the task that it describes.
    pub(super) fn read(
        &mut self,
        fields: &Params,
        tasks: &Tasks,
        task: &TaskDefinition,
        right: &HostRight,
    ) -> Result<Draft, Mistake> {
        let script = with_line_feeds(fields.get("script"));
        if script != with_line_feeds(&self.script) {
            self.script = script;
        }
        let filled = fields.pairs().filter(|(_, text)| !text.is_empty());
        let texts = filled.filter_map(|(field, text)| {
            Some((field.strip_prefix(VAR_PREFIX)?.to_owned(), with_line_feeds(text)))
        });
        let before = std::mem::replace(&mut self.texts, texts.collect());
        let range = RANGES.iter().find(|(since, ..)| *since == fields.get("since"));
        let (_, _, length) =
            range.ok_or_else(|| Mistake::general("choose the last day or week"))?;
        self.length = *length;
        self.declared = draft::declared_vars(&tasks.runner, &self.script)?;
        let mut values = serde_json::Map::new();
        for (name, declared) in &self.declared {
            let Some(text) = self.texts.get(name) else { continue };
            let is_unchanged =
                before.get(name) == Some(text) && task.vars[name]["type"] == declared.kind.word();
            let value = if is_unchanged {
                task.vars[name].clone()
            } else {
                let at_var = |text| Mistake { place: Place::Var(name.clone()), text };
                vars::parse(name, declared, text).map_err(at_var)?
            };
            values.insert(name.clone(), value);
        }
        draft::build(&tasks.runner, task, self.script.clone(), values, right)
    }

    pub(super) fn render(
        &self,
        task: &TaskDefinition,
        token: &Markup,
        mistake: Option<&Mistake>,
    ) -> Markup {
        html! {
            form #draft .card .padded method="post" action=(address("preview", [("id", &*task.id)]))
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
                @if !self.declared.is_empty() {
                    div #variables {
                        h2 { "Variables " span .meta { "An empty field uses the script's value." } }
                        @for (name, declared) in &self.declared { (self.field(name, declared, mistake)) }
                    }
                }
                div #source {
                    h2 {
                        label for="script" { "Script" }
                        @if !task.template_id.is_empty() {
                            " " span .meta { "Template " (cut(&task.template_id, NAME)) }
                        }
                    }
                    (self.script_field(mistake))
                }
            }
        }
    }

    fn field(&self, name: &str, declared: &Var, mistake: Option<&Mistake>) -> Markup {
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

    fn script_field(&self, mistake: Option<&Mistake>) -> Markup {
        let wrong = mistake.and_then(|mistake| match mistake.place {
            Place::Line(line) => Some((line, &mistake.text)),
            Place::Var(_) | Place::General => None,
        });
        let lines = self.script.split('\n').count();
        html! {
            div .code {
                ol #lines aria-hidden="true" {
                    @for number in 1..=lines {
                        li class=[wrong.filter(|(line, _)| *line == number).map(|_| "critical")] {}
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

/// Browsers submit each line break as CR LF.
fn with_line_feeds(text: &str) -> String {
    text.replace("\r\n", "\n")
}
