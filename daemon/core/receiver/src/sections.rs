//! The handlers' sections of `kapacitor.conf`: selecting an element, and the rules that they all
//! share.

use std::collections::BTreeMap;

use crate::schema::{ConfigSection, KeyRule, KeyType};
use crate::{HandlerKind, KINDS, Options};

/// The elements of all handler sections.
#[derive(Clone, Debug, Default)]
pub struct Sections {
    by_name: BTreeMap<&'static str, Vec<Options>>,
    /// The kinds with `global = true`. Every alert node asks for this field and the next when it
    /// starts, so both are computed once.
    global: Vec<&'static HandlerKind>,
    state_changes_only: bool,
}

const ENABLED: &str = "enabled";
const DEFAULT: &str = "default";
const GLOBAL: &str = "global";
const CHANGES: &str = "state-changes-only";

impl Sections {
    pub fn new(by_name: BTreeMap<&'static str, Vec<Options>>) -> Self {
        let sections = Self { by_name, ..Self::default() };
        let is_global = |kind: &&HandlerKind| sections.any(kind, |element| element.flag(GLOBAL));
        let global: Vec<_> = KINDS.iter().copied().filter(is_global).collect();
        let asked = |element: &Options| element.flag(GLOBAL) && element.flag(CHANGES);
        let state_changes_only = global.iter().any(|kind| sections.any(kind, asked));
        Self { global, state_changes_only, ..sections }
    }

    /// The elements of the section with this name.
    pub fn elements(&self, section: &str) -> &[Options] {
        self.by_name.get(section).map_or(&[], Vec::as_slice)
    }

    /// The element that a handler with these options uses.
    ///
    /// # Errors
    /// If the options name an unknown element, no element is the default, or the element is not
    /// enabled.
    pub fn element(&self, kind: &HandlerKind, options: &Options) -> Result<&Options, String> {
        let Some(section) = &kind.section else { return Ok(Options::none()) };
        if kind.replaces_section.is_some_and(|option| !options.text(option).is_empty()) {
            return Ok(Options::none());
        }
        let elements = self.elements(section.name);
        let found = match section.id_key {
            None => elements.first(),
            Some(key) => match options.text(section.selector) {
                "" => default_of(elements),
                name => {
                    let found = elements.iter().find(|element| element.text(key) == name);
                    let unknown = || format!("no {section} has {key} = {name:?}");
                    Some(found.ok_or_else(unknown)?)
                }
            },
        };
        match found {
            Some(element) if is_on(element) => Ok(element),
            None if elements.iter().all(|element| element.get(ENABLED).is_none()) => {
                Ok(Options::none())
            }
            None if elements.iter().any(is_on) => {
                Err(format!("no {section} is marked as the default"))
            }
            _ => Err("service is not enabled".to_owned()),
        }
    }

    /// The `[[httppost]]` element with this name.
    pub fn endpoint(&self, name: &str) -> Option<&Options> {
        self.elements("httppost").iter().find(|element| element.text("endpoint") == name)
    }

    /// All `[[httppost]]` elements.
    pub fn endpoints_mut(&mut self) -> impl Iterator<Item = &mut Options> {
        self.by_name.get_mut("httppost").into_iter().flatten()
    }

    /// The kinds that are added to every alert node that does not already use them.
    pub fn global(&self) -> impl Iterator<Item = &'static HandlerKind> {
        self.global.iter().copied()
    }

    /// True if all alert nodes send only changes of level.
    pub fn state_changes_only(&self) -> bool {
        self.state_changes_only
    }

    fn any(&self, kind: &HandlerKind, asked: impl Fn(&Options) -> bool) -> bool {
        let Some(section) = &kind.section else { return false };
        self.elements(section.name).iter().any(|element| is_on(element) && asked(element))
    }

    /// Validates all enabled elements. Returns section name, element index and message of each
    /// error.
    pub fn errors(&self) -> Vec<(&'static str, usize, String)> {
        let mut errors = Vec::new();
        for section in super::sections() {
            let elements = self.elements(section.name);
            for at in (0..elements.len()).filter(|at| is_on(&elements[*at])) {
                errors.extend(check(section, elements, at).err().map(|e| (section.name, at, e)));
            }
        }
        errors
    }
}

fn is_on(element: &Options) -> bool {
    element.get(ENABLED).is_none_or(|on| on == true)
}

/// The enabled element that is marked as the default, or the only enabled one.
fn default_of(elements: &[Options]) -> Option<&Options> {
    let on = |element: &&Options| is_on(element) && element.get(DEFAULT).is_some();
    let named = elements.iter().filter(on).find(|element| element.flag(DEFAULT));
    let mut all = elements.iter().filter(on);
    let first = all.next();
    let only = if all.next().is_none() { first } else { None };
    named.or(only)
}

/// Validates one element, by itself and against the others of its list.
fn check(section: &ConfigSection, elements: &[Options], at: usize) -> Result<(), String> {
    let element = &elements[at];
    for key in section.keys {
        match key.rule {
            Some(KeyRule::Required(error)) => element.need(key.name, error)?,
            Some(KeyRule::RequiredUrl(error)) if matches!(key.kind, KeyType::Secret(_)) => {
                element.need(key.name, error)?;
                element.check_url(key.name)?;
            }
            Some(KeyRule::RequiredUrl(error)) => element.need_url(key.name, error)?,
            _ => {}
        }
    }
    (section.check)(element)?;
    let Some(key) = section.id_key else { return Ok(()) };
    if elements[..at].iter().any(|other| other.text(key) == element.text(key)) {
        return Err(format!("duplicate {key} {:?}", element.text(key)));
    }
    let defaults = elements.iter().filter(|element| is_on(element) && element.flag(DEFAULT));
    if defaults.count() > 1 {
        return Err("more than one configuration is marked as the default".to_owned());
    }
    let is_default = default_of(elements).is_some_and(|default| std::ptr::eq(default, element));
    if element.flag(GLOBAL) && !is_default {
        return Err("only the default config may be assigned as global".to_owned());
    }
    if element.flag(CHANGES) && !element.flag(GLOBAL) {
        let text =
            "stateChangesOnly may only be assigned when the config is both default and global";
        return Err(text.to_owned());
    }
    Ok(())
}
