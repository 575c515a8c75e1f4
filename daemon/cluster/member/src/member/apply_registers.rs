//! Writes registers, merges those of other members, and puts them into effect.

use std::sync::Arc;

use alert::{HandlerName, HandlerSpec};
use model::wire::encode;
use model::{Duration, Str};
use notify::{Activity, Handler};
use rpc::{RegisterKey, RegisterState, SharedTable};

use super::Member;
use crate::error::CommandError;
use crate::input::HandlerFile;
use crate::output::Severity::{Error, Info, Warn};
use crate::output::{Done, Output};
use crate::persist::{StoreKey, Write};
use crate::registers::{Conflict, FileVerdict, Registers, row_key};

/// An expired silence stays listed for this long.
const SILENCE_AGE: Duration = Duration::from_secs(24 * 3600);

type EditResult = Result<Done, CommandError>;

impl Member {
    pub(super) fn put_handler(
        &mut self,
        spec: Arc<HandlerSpec>,
        create: bool,
        file: Option<HandlerFile>,
    ) -> EditResult {
        spec.validate().map_err(|e| CommandError::InvalidSpec(e.to_string()))?;
        let key = RegisterKey::handler(&spec.topic, &spec.id);
        match file.map(|file| self.registers.file_verdict(&key, file)) {
            Some(FileVerdict::Current) => return Ok(Done::Unchanged),
            Some(FileVerdict::Replaced) => return Ok(Done::FileReplaced),
            Some(FileVerdict::Load) | None => {}
        }
        if create && self.registers.value(&key).is_some() {
            let topic = spec.topic.as_str().into();
            let id = spec.id.as_str().into();
            return Err(CommandError::HandlerExists { topic, id });
        }
        let json = spec.to_json().into();
        Handler::compile(spec).map_err(|e| CommandError::InvalidSpec(e.to_string()))?;
        self.write_register(key, Some(json), file.map(|file| file.hash))
    }

    pub(super) fn share_file(
        &mut self,
        key: RegisterKey,
        value: Str,
        file: HandlerFile,
    ) -> EditResult {
        match self.registers.file_verdict(&key, file) {
            FileVerdict::Current => Ok(Done::Unchanged),
            FileVerdict::Replaced => Ok(Done::FileReplaced),
            FileVerdict::Load => self.write_register(key, Some(value), Some(file.hash)),
        }
    }

    pub(super) fn delete_handler(&mut self, topic: Str, id: Str) -> EditResult {
        let key = RegisterKey::Handler { topic, id };
        if self.registers.value(&key).is_none() {
            return Ok(Done::Unchanged);
        }
        self.write_register(key, None, None)
    }

    /// Writes the definitions that differ from the current ones. `None` deletes.
    pub(super) fn share(&mut self, definitions: Vec<(RegisterKey, Option<Str>)>) -> EditResult {
        let mut result = Ok(Done::Ok);
        for (key, value) in definitions {
            if self.registers.value(&key) == value.as_ref() {
                continue;
            }
            if let Err(why) = self.write_register(key.clone(), value, None) {
                self.log(Error, "failed to share a definition", &[("key", &key), ("reason", &why)]);
                result = Err(why);
            }
        }
        result
    }

    pub(super) fn write_register(
        &mut self,
        key: RegisterKey,
        value: Option<Str>,
        file: Option<u64>,
    ) -> EditResult {
        self.registers.write(self.now.wall, key.clone(), value, file)?;
        self.persist_register(&key);
        self.apply_register(&key);
        self.push_to_all(SharedTable::Registers, row_key(&key));
        Ok(Done::Ok)
    }

    pub(super) fn merge_register(&mut self, key: &RegisterKey, state: RegisterState) {
        let merged = match self.registers.merge(key, state) {
            Ok(merged) => merged,
            Err(why) => {
                self.log(Error, "rejected a shared definition", &[("key", key), ("reason", &why)]);
                return;
            }
        };
        if merged.changed {
            self.persist_register(key);
        }
        if merged.replaced {
            self.apply_register(key);
        }
        if let Some(Conflict { winner, loser, .. }) = merged.conflict {
            self.counters.conflicts += 1;
            // The losing value may contain secrets, so it is not logged.
            let message = "an edit was overwritten by a concurrent one";
            let winner = self.name_of(winner.member);
            let loser = self.name_of(loser.member);
            self.log(Warn, message, &[("key", key), ("winner", &winner), ("loser", &loser)]);
        }
    }

    pub(super) fn persist_register(&mut self, key: &RegisterKey) {
        self.persist(match self.registers.state(key) {
            Some(state) => Write::Put(StoreKey::register(key), encode(&(key, state))),
            None => Write::Delete(StoreKey::register(key)),
        });
    }

    /// Puts the current value of `key` into effect.
    pub(super) fn apply_register(&mut self, key: &RegisterKey) {
        self.staged.remove(key);
        let value = self.registers.value(key).cloned();
        let result = match key {
            RegisterKey::Handler { topic, id } => {
                let name = HandlerName { topic: topic.clone(), handler: id.clone() };
                self.apply_handler(&name, value, self.follows_edit(key))
            }
            RegisterKey::Silence { id } => self.apply_silence(id, value),
            RegisterKey::Inhibition { id } => self.apply_inhibition_rule(id, value),
            RegisterKey::Acknowledgement { alert } => self.apply_acknowledgement(alert, value),
            RegisterKey::Deletion { topic } => {
                if self.follows_edit(key) {
                    self.events.end_incidents_of(topic);
                }
                self.events.drop_topic(topic);
                return;
            }
            RegisterKey::Template { .. }
            | RegisterKey::Task { .. }
            | RegisterKey::Override { .. }
            | RegisterKey::User { .. }
            | RegisterKey::WriteToken { .. } => {
                self.outputs.push_back(Output::DefinitionChanged(key.clone()));
                return;
            }
            RegisterKey::Unknown { .. } => {
                let message = "ignoring a shared definition from a newer release";
                self.log(Info, message, &[("key", key)]);
                return;
            }
        };
        if let Err(why) = result {
            self.log(
                Error,
                "failed to load a shared definition",
                &[("key", key), ("reason", &why)],
            );
        }
    }

    /// True if this member tells receivers of the edit of a register. A member that learns of it
    /// late has outdated alerts, and leaves that to the others. One that leaves its cluster drops
    /// its registers without any edit.
    fn follows_edit(&self, key: &RegisterKey) -> bool {
        let order = self.events.order();
        self.registers.state(key).is_some_and(|state| {
            if state.stamp.member == self.id { order.is_ready() } else { order.is_up_to_date() }
        })
    }

    /// Removes the handler if it was deleted or does not compile.
    fn apply_handler(
        &mut self,
        name: &HandlerName,
        json: Option<Str>,
        follows: bool,
    ) -> Result<(), String> {
        let Some(json) = json else {
            self.events.delete_handler(name, follows);
            return Ok(());
        };
        let spec = HandlerSpec::from_json(json.as_bytes());
        let put = spec.and_then(|spec| self.events.edit_handler(name, spec, follows));
        put.inspect_err(|_| self.events.remove_handler(name))
    }

    /// Removes the silence if it was deleted or cannot be read. Ignoring a field of a later release
    /// could silence more than its author meant.
    fn apply_silence(&mut self, id: &Str, json: Option<Str>) -> Result<(), String> {
        let read = json.map(|json| serde_json::from_str(&json).map_err(|e| e.to_string()));
        if read.is_none() {
            let removed = self.silences().find(|silence| *silence.id == **id).cloned();
            self.record_activity(removed.map(Activity::Silence));
        }
        self.events.set_silence(id, read.clone().and_then(Result::ok));
        read.transpose().map(drop)
    }

    /// Like a silence, a rule that cannot be read has no effect.
    fn apply_inhibition_rule(&mut self, id: &Str, json: Option<Str>) -> Result<(), String> {
        let read = json.map(|json| serde_json::from_str(&json).map_err(|e| e.to_string()));
        self.events.set_inhibition_rule(id, read.clone().and_then(Result::ok));
        read.transpose().map(drop)
    }

    fn apply_acknowledgement(&mut self, alert: &Str, json: Option<Str>) -> Result<(), String> {
        let read = json.map(|json| serde_json::from_str(&json).map_err(|e| e.to_string()));
        let new = read.clone().and_then(Result::ok);
        let old = self.acknowledgements().get(alert).filter(|old| Some(*old) != new.as_ref());
        let removed = self.now.wall;
        self.record_activity(
            old.cloned()
                .map(|acknowledgement| Activity::Acknowledgement { acknowledgement, removed }),
        );
        self.events.set_acknowledgement(alert, new);
        read.transpose().map(drop)
    }

    fn record_activity(&mut self, activity: Option<Activity>) {
        self.outputs.extend(activity.map(Box::new).map(Output::Activity));
    }

    /// Adopts the registers of the cluster that this member joins, and returns the ones that it
    /// contributes. Those are written again, so that their versions are above all of the cluster's.
    pub(super) fn join_registers(
        &mut self,
        theirs: Vec<(RegisterKey, RegisterState)>,
        highest: u64,
    ) -> Vec<(RegisterKey, RegisterState)> {
        let empty = Registers::new(self.id, highest.max(self.registers.highest()));
        let own = std::mem::replace(&mut self.registers, empty);
        self.registers.expire(self.now.wall);
        for (key, state) in theirs {
            self.merge_register(&key, state);
        }
        let mut contributed = Vec::new();
        for (key, RegisterState { value, past_writes, .. }) in own.iter() {
            let file = past_writes.first().and_then(|past| past.file);
            // A deletion of long ago must not discard a definition that has the same name.
            if self.registers.is_current(key) {
                if value.is_some() {
                    self.log(
                        Warn,
                        "the cluster's definition replaced the local one",
                        &[("key", key)],
                    );
                }
                continue;
            }
            if value.is_none() {
                self.register_dropped(key);
                continue;
            }
            match self.write_register(key.clone(), value.clone(), file) {
                Ok(_) => contributed.extend(self.registers.row(row_key(key))),
                Err(_) => self.register_dropped(key),
            }
        }
        contributed
    }

    /// Drops all registers after this member has left its cluster.
    pub(super) fn forget_registers(&mut self) {
        for (key, state) in self.registers.iter() {
            if let RegisterKey::Task { id } = key {
                // Nothing will confirm the events that the task raised while this member was cut
                // off.
                self.events.withdraw(id);
                if state.value.is_some() {
                    self.events.leave_task_behind(id.clone());
                }
            }
        }
        self.drop_registers();
    }

    /// Drops all registers. The daemon saves copies.
    pub(super) fn drop_registers(&mut self) {
        let old = std::mem::replace(&mut self.registers, Registers::new(self.id, 0));
        for (key, _) in old.iter() {
            self.register_dropped(key);
        }
        let values =
            old.iter().filter_map(|(key, state)| Some((key.clone(), state.value.clone()?)));
        self.outputs.push_back(Output::SaveRegisters(values.collect()));
    }

    fn register_dropped(&mut self, key: &RegisterKey) {
        self.persist_register(key);
        if !matches!(key, RegisterKey::Deletion { .. }) {
            self.apply_register(key);
        }
    }

    /// Deletes the silences that expired long ago by the clocks of all members.
    pub(super) fn collect_silences(&mut self) {
        let Some(now) = self.slowest_clock() else { return };
        let old = self.silences().filter(|silence| now.since(silence.end) > SILENCE_AGE);
        let deletions =
            old.map(|silence| (RegisterKey::Silence { id: silence.id.as_str().into() }, None));
        // A failure is logged, and the next round tries again.
        let _ = self.share(deletions.collect());
    }

    /// Deletes the acknowledgements of alerts that have ended or got worse. One member does this.
    pub(super) fn collect_acknowledgements(&mut self) {
        let void = self.events.void_acknowledgements(self.slowest_clock().unwrap_or(self.now.wall));
        if !void.is_empty() && self.membership.is_ready() && self.is_first_for("acknowledgements") {
            // A failure is logged, and the next round tries again.
            let _ = self.share(
                void.into_iter()
                    .map(|alert| (RegisterKey::Acknowledgement { alert }, None))
                    .collect(),
            );
        }
    }

    /// Drops the expired tombstones that all members have.
    pub(super) fn collect_tombstones(&mut self) {
        let dropped = self.registers.collect_tombstones(self.now.wall, &self.peer_ids());
        if !dropped.is_empty() {
            // The highest version must outlive the tombstones.
            self.persist_identity();
        }
        for key in &dropped {
            self.persist_register(key);
        }
    }
}
