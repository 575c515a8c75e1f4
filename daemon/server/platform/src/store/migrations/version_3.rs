//! From data version 3, which commit 2a1ef338 wrote, to version 4: each definition names its owner.
//!
//! Version 3 had three ways to tell the owner: the fields `managed` and `set`, the table `loaded`
//! for the tasks and templates of the load directory, and a handler's latest write for its file.

use std::collections::BTreeSet;

use model::wire;
use rpc::{RegisterKey, RegisterState};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::store::database::Database;
use crate::store::error::StoreError;
use crate::store::table::{Change, Table, decode};

/// Both have one row, with an empty key.
const LOADED: Table<Loaded> = Table::new("loaded");
const HANDLER_FILES: Table<Value> = Table::new("handler_files");

const REGISTERS: &str = "specs";

#[derive(Default, Deserialize)]
struct Loaded {
    templates: BTreeSet<String>,
    tasks: BTreeSet<String>,
    handlers: Value,
}

pub(super) fn plan(database: &Database) -> Result<Vec<Change>, StoreError> {
    let mut changes = Vec::new();
    let mut loaded = Loaded::default();
    if let Some(row) = database.row(LOADED.name, b"")? {
        loaded = decode(LOADED, b"", &row)?;
        changes.push(Change::put(HANDLER_FILES, "", &loaded.handlers)?);
        changes.push(Change::delete(LOADED, ""));
    }

    let Loaded { tasks, templates, .. } = &loaded;
    for (name, from_files) in
        [("tasks", tasks), ("replaced_tasks", tasks), ("templates", templates)]
    {
        let table = Table::new(name);
        for (key, value) in database.rows(name)? {
            let id = String::from_utf8_lossy(&key);
            let old = decode(table, &key, &value)?;
            if let Some(new) = with_owner(old, from_files.contains(&*id)) {
                changes.push(Change::put(table, &id, &new)?);
            }
        }
    }

    for (key, row) in database.rows(REGISTERS)? {
        if let Some(value) = convert_register(&row) {
            changes.push(Change::Put { table: REGISTERS, key, value });
        }
    }
    Ok(changes)
}

/// Keeps the stamp, because every member converts its own copy to the same text. Returns `None` if
/// the row stays as it is.
fn convert_register(row: &[u8]) -> Option<Vec<u8>> {
    let (key, state): (RegisterKey, RegisterState) =
        wire::decode_within(alert::MEMORY_FACTOR, row).ok()?;
    let old = serde_json::from_str(state.value.as_ref()?).ok()?;
    let new = match key {
        RegisterKey::Task { .. } | RegisterKey::Template { .. } => with_owner(old, false)?,
        RegisterKey::Handler { .. } => {
            let is_from_file = state.past_writes.first().is_some_and(|write| write.file.is_some());
            let mut handler = with_owner(old, is_from_file)?;
            // A handler with an unknown field can't be patched.
            handler.shift_remove("managed");
            handler
        }
        _ => return None,
    };
    let value = Some(Value::Object(new).to_string().into());
    Some(wire::encode(&(key, RegisterState { value, ..state })))
}

/// Returns `None` if the API owns the definition, or if an upgraded member has converted it.
///
/// Two rules keep a cluster right while only some members are upgraded. `owner` becomes the first
/// field, because the text that sorts last wins between equal stamps, and the old one begins with
/// `id`. And `managed` stays, because the other members read a task's prefix from it.
fn with_owner(
    mut definition: Map<String, Value>,
    is_from_file: bool,
) -> Option<Map<String, Value>> {
    if definition.contains_key("owner") {
        return None;
    }
    let set = definition.shift_remove("set");
    let owner = match definition.get("managed") {
        _ if is_from_file => json!("load-directory"),
        Some(management) => json!({"operator": management}),
        None => json!({"set": set?}),
    };
    definition.shift_insert(0, "owner".into(), owner);
    Some(definition)
}
