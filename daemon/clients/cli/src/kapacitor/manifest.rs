//! Reads the files that `kubectl apply` takes, for the tasks, templates and handlers in them.
//!
//! All documents of a file form one JSON list, and a JSON pointer into it, such as
//! `/0/spec/script`, names a place in the file.

mod layout;
mod schema;

#[cfg(test)]
mod tests;

use std::path::{self, Path, PathBuf};
use std::sync::Arc;

use alert::HandlerSpec;
use client::apply::Rule;
use client::definition::{InvalidDefinition, Place};
use client::document::EXTENSIONS;
use client::yaml::{self, Limit};
use client::{document, folder, handler_resource, lost_value, overrides};
use model::Dbrp;
use serde::Deserialize as _;
use serde_json::Value as Json;
use tick::Diagnostic;

use self::layout::Layout;
use super::check::error_position;
use super::{error_excerpt, find_files, handler_file};
use crate::file;

pub(super) const TASK: &str = "KapacitorTask";
pub(super) const TEMPLATE: &str = "KapacitorTemplate";
pub(super) const HANDLER: &str = "KapacitorHandler";
pub(super) const INHIBITION: &str = "KapacitorInhibition";
const CLUSTER: &str = "KapacitorCluster";

/// The beginning of the `apiVersion` of these kinds.
const GROUP: &str = "kapacitor.dev/";
const SCRIPT: &str = "/spec/script";

/// A file of Kubernetes resources.
struct Manifest {
    path: PathBuf,
    name: String,
    text: String,
    layout: Layout,
}

/// A task, template or handler, or a resource that was probably meant to be one. It may be invalid.
#[derive(Clone)]
pub(super) struct Resource {
    manifest: Arc<Manifest>,
    /// Its place in the file.
    pointer: String,
    value: Json,
}

/// Returns the tasks, templates and handlers in a file, or `None` if it is not a file of Kubernetes
/// resources. Fails if a file that names our API group is malformed.
pub(super) fn read(path: &Path) -> Result<Option<Vec<Resource>>, String> {
    let name = find_files::shown(path);
    if !path.is_file() || !document::has_extension(path, &EXTENSIONS) {
        return Ok(None);
    }
    let names_group = || file::read_lossy(path).is_ok_and(|text| text.contains(GROUP));
    let text = match file::read(&name) {
        Ok(text) => text,
        Err(error) if names_group() => return Err(error),
        Err(_) => return Ok(None),
    };
    let mut documents = match parse(path, &text) {
        Ok(documents) => documents,
        Err(error) if text.contains(GROUP) => {
            return Err(error_excerpt::headline(&name, &error_position::locate(&text, error)));
        }
        Err(_) => return Ok(None),
    };
    let layout = Layout::parse(&text);
    layout.read_booleans(&text, &mut documents);

    let objects = objects("", &documents);
    let is_resource = |object: &Json| object.get("apiVersion").is_some() || is_rule(object);
    let has_resources = objects.iter().any(|(_, object)| is_resource(object));
    if !has_resources && folder::stem(path) != "kustomization" {
        return Ok(None);
    }
    file::require_extension(path, &EXTENSIONS)?;
    let manifest = Arc::new(Manifest { path: path.to_owned(), name, text, layout });
    let rules = objects.into_iter().filter(|(_, object)| is_rule(object));
    let resource = |(pointer, object): (String, &Json)| Resource {
        manifest: manifest.clone(),
        pointer,
        value: object.clone(),
    };
    Ok(Some(rules.map(resource).collect()))
}

/// True if a file has tasks, templates or handlers as resources, or is malformed and may have some.
pub(super) fn has_rules(path: &Path) -> bool {
    read(path).map_or(true, |resources| resources.is_some_and(|all| !all.is_empty()))
}

/// The resources in those of the files that can be read.
pub(super) fn resources_in(files: impl IntoIterator<Item = impl AsRef<Path>>) -> Vec<Resource> {
    files.into_iter().filter_map(|path| read(path.as_ref()).ok()?).flatten().collect()
}

/// Returns the list of all documents.
fn parse(path: &Path, text: &str) -> Result<Json, InvalidDefinition> {
    if document::is_json(path) {
        return Ok(Json::Array(vec![document::parse(path, text, Limit::File)?]));
    }
    let convert = |mut document: serde_yaml::Value| {
        document.apply_merge()?;
        Json::deserialize(document)
    };
    let explain = |error| lost_value::explain_syntax_error(text, error);
    let documents = yaml::parse_all(text, Limit::File).map_err(explain)?;
    let converted: Result<Json, serde_yaml::Error> = documents.into_iter().map(convert).collect();
    converted.map_err(|error| explain(error.into()))
}

/// The objects in a list with their pointers. The items of a `List` follow it.
fn objects<'a>(pointer: &str, list: &'a Json) -> Vec<(String, &'a Json)> {
    let mut found = Vec::new();
    for (index, object) in list.as_array().into_iter().flatten().enumerate() {
        found.push((format!("{pointer}/{index}"), object));
        if text(&object["kind"]).ends_with("List") {
            found.extend(objects(&format!("{pointer}/{index}/items"), &object["items"]));
        }
    }
    found
}

/// Either the kind or the group is enough, so that a typo in the other one is found.
fn is_rule(object: &Json) -> bool {
    match text(&object["kind"]) {
        TASK | TEMPLATE | HANDLER | INHIBITION => true,
        CLUSTER => false,
        _ => text(&object["apiVersion"]).starts_with(GROUP) && object.get("items").is_none(),
    }
}

fn text(value: &Json) -> &str {
    value.as_str().unwrap_or_default()
}

/// Returns the text of the file of `resources`, if there are any, with each `script: |` formatted.
/// An unformatted script in another style stays as it is, and gets a note.
pub(super) fn format(
    resources: &[Resource],
    notes: &mut Vec<String>,
) -> Result<Option<String>, String> {
    let Some(first) = resources.first() else { return Ok(None) };
    let Manifest { text: content, layout, .. } = &*first.manifest;
    let mut formatted = String::new();
    let mut copied = 0;
    for resource in resources {
        let Some(script) = resource.script() else { continue };
        let tidy = tick::format_file(script).map_err(|error| resource.script_error(&error))?;
        if tidy.trim() == script.trim() {
            continue;
        }
        let pointer = format!("{}{SCRIPT}", resource.pointer);
        if let Some((range, block)) = layout.refill(content, &pointer, &tidy) {
            formatted.extend([&content[copied..range.start], &block]);
            copied = range.end;
        } else {
            notes.push(resource.headline(SCRIPT, "to format this script, write it as `script: |`"));
        }
    }
    formatted.push_str(&content[copied..]);
    Ok(Some(formatted))
}

impl Resource {
    pub(super) fn kind(&self) -> &str {
        text(&self.value["kind"])
    }

    pub(super) fn name(&self) -> &str {
        text(&self.value["metadata"]["name"])
    }

    pub(super) fn namespace(&self) -> &str {
        text(&self.value["metadata"]["namespace"])
    }

    pub(super) fn path(&self) -> &Path {
        &self.manifest.path
    }

    pub(super) fn spec(&self) -> &Json {
        &self.value["spec"]
    }

    pub(super) fn script(&self) -> Option<&str> {
        self.spec()["script"].as_str()
    }

    /// Fails if the API server would refuse the resource, or drop one of its fields.
    pub(super) fn validate(&self) -> Result<(), String> {
        schema::validate(&self.value).map_err(|mistake| self.error(&mistake.field, mistake.message))
    }

    /// Fails if an earlier resource among `known` has the same kind, namespace and name. Only those
    /// in the same folder count, because other folders may be meant for other clusters.
    pub(super) fn check_unique(&self, known: &[Self]) -> Result<(), String> {
        let file = |resource: &Self| path::absolute(resource.path()).unwrap_or_default();
        let has_same_name = |other: &&Self| {
            other.kind() == self.kind()
                && other.namespace() == self.namespace()
                && other.name() == self.name()
                && file(other).parent() == file(self).parent()
        };
        let Some(first) = known.iter().find(has_same_name) else { return Ok(()) };
        if file(first) == file(self) && first.pointer == self.pointer {
            return Ok(());
        }
        let text = format!(
            "{} also defines the {} {}: rename or remove one of them",
            first.location(),
            self.kind(),
            self.name()
        );
        Err(self.error("/metadata/name", text))
    }

    /// The resource that holds the script: this one, or its template among `known`. A template in
    /// the same namespace comes first, then one in the same file.
    pub(super) fn script_holder<'a>(&'a self, known: &'a [Self]) -> Result<&'a Self, String> {
        let Some(name) = self.spec()["template"].as_str() else { return Ok(self) };
        let named = known.iter().filter(|other| other.kind() == TEMPLATE && other.name() == name);
        let distance =
            |other: &&Self| (other.namespace() != self.namespace(), other.path() != self.path());
        named.min_by_key(distance).ok_or_else(|| {
            let text = format!(
                "none of the files defines {TEMPLATE} {name}: add its file or directory to the \
                 command line"
            );
            self.error("/spec/template", text)
        })
    }

    /// The vars, overrides and databases of a task, with the script of its
    /// [holder](Self::script_holder).
    pub(super) fn rule(&self, holder: &Self) -> Result<Rule, String> {
        let dbrp = |entry: &Json| Dbrp {
            db: text(&entry["db"]).into(),
            rp: entry["rp"].as_str().unwrap_or("autogen").into(),
        };
        let list = self.spec().get("overrides").filter(|list| !list.is_null());
        let overrides = list.map(overrides::from_json).transpose();
        Ok(Rule {
            overrides: overrides.map_err(|error| self.spec_error(error))?.unwrap_or_default(),
            script: holder.script().unwrap_or_default().to_owned(),
            vars: self.spec()["vars"].as_object().cloned().unwrap_or_default(),
            dbrps: self.spec()["dbrps"].as_array().into_iter().flatten().map(dbrp).collect(),
        })
    }

    /// Checks an inhibition rule.
    pub(super) fn inhibition(&self) -> Result<notify::InhibitionRule, String> {
        self.validate()?;
        let fields = self.spec().as_object().cloned().unwrap_or_default();
        folder::inhibition_from_fields(self.name(), &fields).map_err(|error| self.spec_error(error))
    }

    /// Checks a handler, and returns it with stand-ins for the values from Secrets.
    pub(super) fn handler(&self) -> Result<HandlerSpec, String> {
        self.validate()?;
        self.check_lost_values("options")?;
        self.check_lost_values("notify")?;
        let mut secrets = Vec::new();
        let converted = handler_resource::convert(self.spec(), self.name(), &mut |secret| {
            let placeholder = format!("${{{}}}", secret.key);
            secrets.push(placeholder.clone());
            placeholder
        });
        let spec = HandlerSpec { secrets, ..converted.map_err(|error| self.spec_error(error))? };
        handler_resource::check(self.spec()).map_err(|error| {
            let message = folder::hide_options(&spec, error.message);
            self.spec_error(InvalidDefinition { message, ..error })
        })?;
        Ok(handler_file::with_stand_ins(spec))
    }

    /// Checks the result of [`Self::handler`] as a member checks a new handler. Returns `None` if
    /// only the stand-ins for its secrets are invalid.
    pub(super) fn check_new_handler(
        &self,
        spec: HandlerSpec,
    ) -> Result<Option<notify::Handler>, String> {
        let spec = Arc::new(spec);
        match handler_file::compile_new(&spec) {
            Ok(handler) => Ok(Some(handler)),
            Err(error @ notify::HandlerError::Match(_)) => {
                Err(self
                    .spec_error(InvalidDefinition::key("match", format!("spec.match: {error}"))))
            }
            Err(_) if !spec.secrets.is_empty() => Ok(None),
            Err(error) => {
                let message = folder::hide_options(&spec, format!("spec.options: {error}"));
                Err(self.spec_error(InvalidDefinition::key("options", message)))
            }
        }
    }

    /// Fails if YAML has read a value of the map at this key of the spec as a comment.
    fn check_lost_values(&self, key: &str) -> Result<(), String> {
        let Some(map) = self.spec()[key].as_object() else { return Ok(()) };
        for name in map.keys() {
            // Only the value's own line counts, because the file may have other handlers.
            let field = format!("/spec/{key}/{name}");
            let rest = self.manifest.text.get(self.start_of(&field)..).unwrap_or_default();
            let line = rest.lines().next().unwrap_or_default();
            lost_value::check_map(line, map).map_err(|error| self.error(&field, error.message))?;
        }
        Ok(())
    }

    /// Describes an error at a key, var or option of the spec.
    pub(super) fn spec_error(&self, error: InvalidDefinition) -> String {
        let field = match error.place {
            Place::Key(key) => format!("/spec/{key}"),
            Place::Var(name) => format!("/spec/vars/{name}"),
            Place::HandlerOption(name) => format!("/spec/options/{name}"),
            Place::Whole | Place::Offset(_) => "/spec".to_owned(),
        };
        self.error(&field, error.message)
    }

    /// Describes an error in the script, at its line in the file.
    pub(super) fn script_error(&self, error: &Diagnostic) -> String {
        let Manifest { name, text, .. } = &*self.manifest;
        error_excerpt::describe(name, text, &self.place_in_file(error))
    }

    /// Only the first line of [`Self::script_error`].
    pub(super) fn script_headline(&self, error: &Diagnostic) -> String {
        error_excerpt::headline(&self.manifest.name, &self.place_in_file(error))
    }

    fn place_in_file(&self, error: &Diagnostic) -> Diagnostic {
        let Manifest { text, layout, .. } = &*self.manifest;
        let pointer = format!("{}{SCRIPT}", self.pointer);
        let offset = layout.in_script(text, &pointer, self.script().unwrap_or_default(), error);
        let offset = offset.unwrap_or_else(|| layout.start_of(&pointer));
        let placed = self.diagnostic(offset, error.without_position().to_owned());
        Diagnostic { syntax_error: error.syntax_error.clone(), ..placed }
    }

    /// Describes an error at a field, such as `/spec/topic`. Only tasks and templates show their
    /// line, because that of a handler may contain a secret.
    pub(super) fn error(&self, field: &str, message: String) -> String {
        if !matches!(self.kind(), TASK | TEMPLATE) {
            return self.headline(field, &message);
        }
        let Manifest { name, text, .. } = &*self.manifest;
        error_excerpt::describe(name, text, &self.diagnostic(self.start_of(field), message))
    }

    fn headline(&self, field: &str, message: &str) -> String {
        let error = self.diagnostic(self.start_of(field), message.to_owned());
        error_excerpt::headline(&self.manifest.name, &error)
    }

    /// The file and line where the resource begins.
    pub(super) fn location(&self) -> String {
        let line = self.diagnostic(self.start_of(""), String::new()).line;
        format!("{}:{line}", self.manifest.name)
    }

    fn start_of(&self, field: &str) -> usize {
        self.manifest.layout.start_of(&format!("{}{field}", self.pointer))
    }

    fn diagnostic(&self, offset: usize, message: String) -> Diagnostic {
        let error = InvalidDefinition { message, place: Place::Offset(offset) };
        error_position::locate(&self.manifest.text, error)
    }
}
