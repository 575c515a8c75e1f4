//! Plans the changes of topic handlers.

use std::collections::BTreeMap;
use std::sync::Arc;

use alert::{HandlerName, HandlerSpec, Owner, refuse_placeholders};
use client::folder::{describe_error, hide_options};
use dataplane::definition::{TaskError, TaskResult};
use member::{HandlerFile, Member, SeenFile};
use notify::{Handler, HandlerError};
use receiver::KindError;
use rpc::RegisterKey;

use super::{Plan, Source, check_size};
use crate::tasks::Tasks;

pub(crate) struct PlannedHandler {
    pub(crate) handler: Handler,
    /// True if it replaces no handler with the same name.
    pub(super) is_new: bool,
    pub(super) file: Option<HandlerFile>,
}

impl PlannedHandler {
    pub(super) fn key(&self) -> RegisterKey {
        let spec = self.handler.spec();
        RegisterKey::handler(&spec.topic, &spec.id)
    }
}

/// Which parts of a handler were accepted before, perhaps by an earlier release.
#[derive(Clone, Copy)]
struct Stored {
    options: bool,
    matching: bool,
}

/// Returns the topic handlers that the cluster has.
pub(crate) async fn current_handlers(
    tasks: &Tasks,
) -> TaskResult<BTreeMap<HandlerName, HandlerSpec>> {
    let look = |member: &Member| member.registers().handlers().cloned().collect::<Vec<_>>();
    let stopping = |_| TaskError::Failed("this member is shutting down".into());
    let all = tasks.runner.member.look(look).await.map_err(stopping)?;
    let specs = all.iter().filter_map(|json| HandlerSpec::from_json(json.as_bytes()).ok());
    Ok(specs.map(|spec| (spec.name(), spec)).collect())
}

impl Plan<'_> {
    /// Plans a handler that replaces `old`, which may have another id. `file` identifies its file in
    /// the load directory. Returns `None` if the handler is left as it is.
    pub(crate) fn define_handler(
        &mut self,
        old: Option<&HandlerSpec>,
        spec: HandlerSpec,
        file: Option<HandlerFile>,
    ) -> TaskResult<Option<Handler>> {
        let renamed = old.filter(|old| old.id != spec.id);
        let old_owner = old.map(|old| &old.owner);
        let owner = match (&self.source, old_owner) {
            // A load directory does not undo an edit of a handler until the file changes.
            (Source::Api, Some(owner)) if *owner != Owner::LoadDirectory => {
                owner.after_edit(renamed.is_some())
            }
            (source, _) => source.owner(old_owner),
        };
        let modified_by = self.right.author.clone();
        let new = HandlerSpec { owner, privileged: self.right.is_full, modified_by, ..spec };
        if self.source.is_apply() && old.is_some_and(|old| has_same_content(old, &new)) {
            return Ok(None);
        }
        self.source.check_owner(&new.id, old_owner)?;

        let is_same_file =
            file.is_some_and(|file| file.before == Some(SeenFile::Content(file.hash)));
        let stored = Stored {
            options: is_same_file
                || old.is_some_and(|old| old.kind == new.kind && old.options == new.options),
            matching: is_same_file || old.is_some_and(|old| old.matching == new.matching),
        };
        let handler = self.validate_handler(&Arc::new(new), old.is_some(), stored)?;
        let is_new = old.is_none() || renamed.is_some();
        self.handlers.push(PlannedHandler { handler: handler.clone(), is_new, file });
        self.deleted_handlers.extend(renamed.map(HandlerSpec::name));
        Ok(Some(handler))
    }

    /// `owner` is that of the handler, if it is known to exist.
    pub(crate) fn delete_handler(
        &mut self,
        name: HandlerName,
        owner: Option<&Owner>,
    ) -> TaskResult {
        self.source.check_owner(&name.handler, owner)?;
        self.deleted_handlers.push(name);
        Ok(())
    }

    /// Checks a handler, and its author's permission. Errors hide the options of a file, which may
    /// be secrets. Those of the API have the words and the status codes of Kapacitor 1.8.
    fn validate_handler(
        &self,
        spec: &Arc<HandlerSpec>,
        is_update: bool,
        stored: Stored,
    ) -> TaskResult<Handler> {
        let is_api = self.source == Source::Api;
        let mut valid = spec.validate();
        // The other sources have already filled in their secrets.
        if is_api {
            valid = valid.and_then(|()| Ok(refuse_placeholders(&spec.kind, &spec.options)?));
        }
        let context = if is_api { "invalid handler spec: " } else { "" };
        valid.map_err(|error| TaskError::Invalid(format!("{context}{error}")))?;
        check_size(&RegisterKey::handler(&spec.topic, &spec.id), &spec.to_json())?;

        let verb = if is_update { "update" } else { "create" };
        let invalid = |error: HandlerError| match (&self.source, &error) {
            (
                Source::Api,
                HandlerError::Kind(KindError::Unknown(_) | KindError::Options { .. }),
            ) => TaskError::Failed(format!("failed to {verb} handler: {error}")),
            (Source::Api, _) => TaskError::Invalid(format!("failed to {verb} handler: {error}")),
            (Source::Operator(_), HandlerError::Kind(KindError::Value(_)))
                if spec.has_secrets() =>
            {
                let text = "an option has an invalid value; details are hidden because they may \
                    contain a secret";
                TaskError::Invalid(text.into())
            }
            (Source::Operator(_), _) => TaskError::Invalid(error.to_string()),
            _ => TaskError::Invalid(describe_error(spec, &error)),
        };
        let handler = Handler::compile(spec.clone()).map_err(invalid)?;
        if !stored.options {
            handler.check_new().map_err(invalid)?;
        }
        if !stored.matching {
            handler.check_new_match().map_err(invalid)?;
        }

        if let Err(denied) = self.right.check(self.right.needed_by(handler.action())) {
            let text = denied.to_string();
            let is_file = self.source.is_apply();
            let text = if is_file { hide_options(spec, text) } else { spec.redact(&text) };
            return Err(TaskError::Forbidden(text));
        }
        Ok(handler)
    }
}

/// True if two handlers differ at most in their authors.
fn has_same_content(old: &HandlerSpec, new: &HandlerSpec) -> bool {
    let modified_by = old.modified_by.clone();
    *old == HandlerSpec { privileged: old.privileged, modified_by, ..new.clone() }
}
