//! Inhibition: a group of one alert suppresses events of a category, across tasks.
//!
//! An alert that inhibits its own category is *mutual*. Mutual alerts inhibit neither themselves
//! nor each other, or none of them would be sent.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, PoisonError, RwLock};

use model::{Str, Tags};
use rustc_hash::FxHashMap;

/// All inhibitors of a member. Clones share their state. While none is active, a check costs one
/// atomic load.
#[derive(Clone, Debug, Default)]
pub struct Inhibitors(Arc<Registry>);

#[derive(Debug, Default)]
struct Registry {
    /// The number of active inhibitors.
    active: AtomicUsize,
    by_category: RwLock<FxHashMap<Str, Vec<Shape>>>,
}

/// The inhibitors of a category that compare the same tags.
#[derive(Debug)]
struct Shape {
    keys: Vec<Str>,
    is_mutual: bool,
    /// The tag values that are currently suppressed, with the number of inhibitors for each.
    on: FxHashMap<Tags, usize>,
}

/// One `.inhibit` call for one group of an alert node. Dropping it ends the inhibition.
#[derive(Debug)]
pub struct Inhibitor {
    registry: Arc<Registry>,
    category: Str,
    tags: Tags,
    is_mutual: bool,
    on: bool,
}

impl Inhibitors {
    /// Creates an inactive inhibitor. When active, it suppresses events of `category` that have the
    /// same values for all `tags`. A missing tag counts as empty.
    pub fn register(&self, category: Str, tags: Tags, is_mutual: bool) -> Inhibitor {
        Inhibitor { registry: Arc::clone(&self.0), category, tags, is_mutual, on: false }
    }

    /// True if an event of `category` with `tags` is currently suppressed.
    pub fn is_inhibited(&self, category: &str, tags: &Tags, is_mutual: bool) -> bool {
        if self.0.active.load(Ordering::Acquire) == 0 {
            return false;
        }
        let map = self.0.by_category.read().unwrap_or_else(PoisonError::into_inner);
        map.get(category).is_some_and(|shapes| {
            let mut shapes = shapes.iter().filter(|shape| !(is_mutual && shape.is_mutual));
            shapes.any(|shape| shape.on.contains_key(&restrict(tags, &shape.keys)))
        })
    }
}

/// The tags named by `keys`. Missing ones are empty.
fn restrict(tags: &Tags, keys: &[Str]) -> Tags {
    keys.iter()
        .map(|key| (key.clone(), tags.get(key).cloned().unwrap_or_else(|| "".into())))
        .collect()
}

impl Inhibitor {
    pub fn set(&mut self, on: bool) {
        if on == self.on {
            return;
        }
        self.on = on;
        let mut map = self.registry.by_category.write().unwrap_or_else(PoisonError::into_inner);
        let shapes = map.entry(self.category.clone()).or_default();
        let is_same = |shape: &Shape| {
            shape.is_mutual == self.is_mutual
                && shape.keys.iter().eq(self.tags.iter().map(|(key, _)| key))
        };
        let at = shapes.iter().position(is_same).unwrap_or_else(|| {
            let keys = self.tags.iter().map(|(key, _)| key.clone()).collect();
            shapes.push(Shape { keys, is_mutual: self.is_mutual, on: FxHashMap::default() });
            shapes.len() - 1
        });
        let shape = &mut shapes[at];
        if on {
            *shape.on.entry(self.tags.clone()).or_default() += 1;
            self.registry.active.fetch_add(1, Ordering::AcqRel);
            return;
        }
        self.registry.active.fetch_sub(1, Ordering::AcqRel);
        if let Some(count) = shape.on.get_mut(&self.tags) {
            *count -= 1;
            if *count == 0 {
                shape.on.remove(&self.tags);
            }
        }
        if shape.on.is_empty() {
            shapes.swap_remove(at);
        }
        if shapes.is_empty() {
            map.remove(&self.category);
        }
    }
}

impl Drop for Inhibitor {
    fn drop(&mut self) {
        self.set(false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tags(list: &[(&str, &str)]) -> Tags {
        list.iter().map(|(k, v)| (Str::from(*k), Str::from(*v))).collect()
    }

    #[test]
    fn mutual_alerts_do_not_inhibit_each_other() {
        for (cause, symptom, expect) in
            [(true, true, false), (true, false, true), (false, true, true)]
        {
            let all = Inhibitors::default();
            let mut inhibitor = all.register("c".into(), Tags::empty(), cause);
            inhibitor.set(true);
            assert_eq!(all.is_inhibited("c", &Tags::empty(), symptom), expect);
        }
    }

    #[test]
    fn an_inhibitor_suppresses_its_category_and_tags_until_switched_off_or_dropped() {
        let all = Inhibitors::default();
        let mut one = all.register("small".into(), tags(&[("k", "a")]), false);
        let event = tags(&[("k", "a"), ("other", "x")]);
        assert!(!all.is_inhibited("small", &event, false));
        one.set(true);
        assert!(all.is_inhibited("small", &event, false));
        assert!(!all.is_inhibited("big", &event, false));
        assert!(!all.is_inhibited("small", &tags(&[("k", "b")]), false));
        one.set(false);
        assert!(!all.is_inhibited("small", &event, false));
        one.set(true);
        let mut two = all.register("small".into(), tags(&[("k", "a")]), false);
        two.set(true);
        drop(one);
        assert!(all.is_inhibited("small", &event, false));
        drop(two);
        assert!(!all.is_inhibited("small", &event, false));
        assert!(all.0.by_category.read().expect("not poisoned").is_empty());
        assert_eq!(all.0.active.load(Ordering::Acquire), 0);
    }
}
