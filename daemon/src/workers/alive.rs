//! Saves the groups that a task's deadman nodes know to be alive, so that a group that goes silent while the
//! task is stopped is still noticed.

use std::collections::BTreeMap;
use std::sync::Weak;

use model::{Dimensions, Group, Str};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc::UnboundedReceiver;

use crate::store::{Change, Store, StoreError, Table};

const ALIVE: Table<Row> = Table::new("alive");

/// Groups by the node that watches them.
pub(crate) type Alive = BTreeMap<Str, Vec<Group>>;

/// The stored state of a task.
#[derive(Debug, Deserialize, Serialize)]
struct Row {
    /// The version of the definition. Node names may differ in other versions.
    version: u64,
    nodes: BTreeMap<String, Vec<Key>>,
}

#[derive(Debug, Deserialize, Serialize)]
struct Key {
    /// The measurement, where it is part of the group.
    name: Option<String>,
    tags: Vec<(String, String)>,
}

impl From<&Group> for Key {
    fn from(group: &Group) -> Self {
        let tags = group.tags().iter().map(|(key, value)| (key.to_string(), value.to_string()));
        Self { name: group.name().map(ToString::to_string), tags: tags.collect() }
    }
}

impl From<Key> for Group {
    fn from(key: Key) -> Self {
        let tags = key.tags.into_iter().map(|(key, value)| (Str::from(key), Str::from(value)));
        let tags: model::Tags = tags.collect();
        let names = tags.iter().map(|(key, _)| key.clone()).collect();
        let dimensions = Dimensions { by_name: key.name.is_some(), tags: names };
        Self::of(&dimensions, &key.name.unwrap_or_default().into(), &tags)
    }
}

/// The change that saves a task's groups.
pub(crate) fn keep(task: &str, version: u64, alive: &Alive) -> Result<Change, StoreError> {
    let keys = |groups: &Vec<Group>| groups.iter().map(Key::from).collect();
    let nodes = alive.iter().map(|(node, groups)| (node.to_string(), keys(groups))).collect();
    Change::put(ALIVE, task, &Row { version, nodes })
}

/// The change that deletes a task's groups.
pub(crate) fn forget(task: &str) -> Change {
    Change::delete(ALIVE, task)
}

/// Loads a task's groups, unless its definition has changed.
pub(crate) fn read(store: &Store, task: &str, version: u64) -> Alive {
    let row = store.get(ALIVE, task).unwrap_or_else(|error| {
        tracing::warn!(service = "task_store", task, %error, "failed to load the groups that deadman watches; it will miss any that have gone silent");
        None
    });
    let Some(row) = row.filter(|row| row.version == version) else { return Alive::new() };
    let groups = |keys: Vec<Key>| keys.into_iter().map(Group::from).collect();
    row.nodes.into_iter().map(|(node, keys)| (node.into(), groups(keys))).collect()
}

/// Writes changes in batches as they arrive.
pub(crate) async fn write(mut changes: UnboundedReceiver<Change>, store: Weak<Store>) {
    const AT_ONCE: usize = 100;
    loop {
        let mut some = Vec::new();
        if changes.recv_many(&mut some, AT_ONCE).await == 0 {
            return;
        }
        let Some(store) = store.upgrade() else { return };
        let written = tokio::task::spawn_blocking(move || store.write(&some)).await;
        if let Ok(Err(error)) = written {
            tracing::warn!(service = "task_store", %error, "failed to save the groups that deadman watches");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_come_back_as_they_were() {
        let tags: model::Tags =
            [("a".into(), "".into()), ("b".into(), "x,y".into())].into_iter().collect();
        let names = vec!["a".into(), "b".into()];
        for dimensions in [
            Dimensions::default(),
            Dimensions { by_name: true, tags: Vec::new() },
            Dimensions { by_name: true, tags: names.clone() },
            Dimensions { by_name: false, tags: names },
        ] {
            let group = Group::of(&dimensions, &"cpu".into(), &tags);
            let again = Group::from(Key::from(&group));
            assert_eq!((&again, again.id(), again.dimensions()), (&group, group.id(), &dimensions));
        }
    }
}
