//! A map whose values exist only while they are in use.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

/// All users of a key share one value. It is dropped with its last user.
pub(super) struct SharedByKey<Key, Value>(Mutex<BTreeMap<Key, Weak<Value>>>);

impl<Key, Value> Default for SharedByKey<Key, Value> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<Key: Ord, Value> SharedByKey<Key, Value> {
    pub(super) fn get(&self, key: Key, new: impl FnOnce() -> Value) -> Arc<Value> {
        let mut values = self.0.lock();
        if let Some(value) = values.get(&key).and_then(Weak::upgrade) {
            return value;
        }
        values.retain(|_, value| value.strong_count() > 0);
        let value = Arc::new(new());
        values.insert(key, Arc::downgrade(&value));
        value
    }
}
