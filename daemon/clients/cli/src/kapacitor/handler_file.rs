//! Topic handlers for checks, tests and backtests, which send nothing and so need no secrets.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use alert::{HandlerSpec, InvalidSpec, REDACTED};
use client::definition::InvalidDefinition;
use client::{document, folder, secrets};
use notify::{Handler, HandlerError};
use receiver::Action;

use super::check::error_position;
use super::{error_excerpt, find_files, manifest};
use crate::file;

/// Values that stand in for a secret, one for each form that an option may require.
const STAND_INS: [&str; 4] =
    ["https://secret.invalid/", "secret@secret.invalid", "secret.invalid:1", "/secret.log"];

pub(super) fn parse(path: &Path, text: &str) -> Result<HandlerSpec, InvalidDefinition> {
    let (mut spec, _) = folder::parse_handler(path, text)?;
    spec.validate()
        .map_err(|error| InvalidDefinition::key(invalid_key(&spec, &error), error.to_string()))?;
    let filled = secrets::fill(&mut spec, |name| Ok(format!("${{{name}}}")));
    filled.map_err(|error| InvalidDefinition::key("options", error))?;
    Ok(with_stand_ins(spec))
}

/// The key of a handler file that an error is about.
fn invalid_key(spec: &HandlerSpec, error: &InvalidSpec) -> &'static str {
    match error {
        InvalidSpec::Name(_) if model::check_name("ID", &spec.id, "-._").is_err() => "id",
        InvalidSpec::Name(_) => "topic",
        InvalidSpec::Kind => "kind",
        InvalidSpec::TooLarge | InvalidSpec::Placeholder(_) => "options",
    }
}

/// Reads handler files, and the handlers in files of resources. No error shows a line, because it
/// may contain a secret.
pub(super) fn read_all(paths: &[PathBuf]) -> Result<Vec<HandlerSpec>, String> {
    let mut handlers = Vec::new();
    let mut defined = BTreeMap::new();
    for path in paths {
        for spec in read(path)? {
            if let Some(first) = defined.insert((spec.topic.clone(), spec.id.clone()), path) {
                let [name, first] = [path, first].map(|path| find_files::shown(path));
                return Err(format!("{name}: {first} defines the same ID: remove one of them"));
            }
            handlers.push(spec);
        }
    }
    Ok(handlers)
}

fn read(path: &Path) -> Result<Vec<HandlerSpec>, String> {
    file::require_extension(path, &document::EXTENSIONS)?;
    if let Some(resources) = manifest::read(path)? {
        let handlers = resources.iter().filter(|resource| resource.kind() == manifest::HANDLER);
        return handlers.map(manifest::Resource::handler).collect();
    }
    let name = find_files::shown(path);
    let text = file::read(&name)?;
    parse(path, &text)
        .map(|spec| vec![spec])
        .map_err(|error| error_excerpt::headline(&name, &error_position::locate(&text, error)))
}

/// Compiles a handler as a member does when it's added. The stricter checks of its options need the
/// values of its secrets, so a handler with references to secrets gets them only from the member.
pub(super) fn compile_new(spec: &Arc<HandlerSpec>) -> Result<Handler, HandlerError> {
    let handler = Handler::compile(Arc::clone(spec))?;
    handler.check_new_match()?;
    if spec.secrets.is_empty() {
        handler.check_new()?;
    }
    Ok(handler)
}

/// Makes a handler valid if it lacks only the values of its secrets.
pub(super) fn with_stand_ins(spec: HandlerSpec) -> HandlerSpec {
    let is_valid = |spec: &HandlerSpec| Action::parse(&spec.kind, &spec.options).is_ok();
    if is_valid(&spec) {
        return spec;
    }
    let with = |stand_in: &str| {
        let mut copy = spec.clone();
        for text in copy.options.values_mut().flat_map(secrets::strings) {
            if text == REDACTED || spec.secrets.contains(text) {
                stand_in.clone_into(text);
            }
        }
        copy
    };
    let valid = STAND_INS.into_iter().map(with).find(is_valid);
    valid.unwrap_or(spec)
}
