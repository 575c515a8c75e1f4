//! Decides whether one list of stored formats may replace another.

use syn::{Attribute, Fields, Item};

use super::LISTING;
use super::listing::{STEP, Section, text};

/// Fails if a recorded line has changed in a way that needs a migration, and its section has no new
/// step. The error says what to do.
pub(super) fn check(recorded: &str, current: &str) -> Result<(), String> {
    for section in Section::ALL {
        let removed = lines_only_in(recorded, current, section);
        let added = lines_only_in(current, recorded, section);
        let steps = |lines: &[&str]| lines.iter().filter(|line| line.contains(STEP)).count();
        if steps(&added) > steps(&removed) {
            continue;
        }

        // Snapshots are plain postcard, in which a reader can't tell that a field is missing.
        let is_extended =
            |old: &str| section == Section::Data && added.iter().any(|new| extends(new, old));
        let broken: Vec<_> = removed.into_iter().filter(|old| !is_extended(old)).collect();
        if !broken.is_empty() {
            return Err(format!(
                "A stored format has changed without a migration.\n\nBefore:\n{}\n\nNow:\n{}\n\n\
                 Add a step to {}, `git add` it, and run `make generated`. See docs/formats.md.\n\
                 If the stored bytes are the same, for example because you renamed a type, or if \
                 a step that isn't released yet covers the change, edit these lines in {LISTING} \
                 instead, and give the reason in the commit message. Renaming a field or variant \
                 changes JSON, unless you add `#[serde(rename = \"old\")]`.",
                broken.join("\n"),
                added.join("\n"),
                section.migrations(),
            ));
        }
    }
    Ok(())
}

/// Equal lines are counted, because types in different modules can have the same definition.
fn lines_only_in<'a>(list: &'a str, other: &str, section: Section) -> Vec<&'a str> {
    let mut lines: Vec<_> = list.lines().filter(|line| line.starts_with(section.name())).collect();
    for line in other.lines() {
        if let Some(index) = lines.iter().position(|own| *own == line) {
            lines.remove(index);
        }
    }
    lines
}

/// True if the `new` type only adds last fields with a default, or last variants, to the `old` one.
fn extends(new: &str, old: &str) -> bool {
    let parse = |line: &str| syn::parse_str::<Item>(line.split_once(": ")?.1).ok();
    let (Some(mut new), Some(old)) = (parse(new), parse(old)) else {
        return false;
    };
    match (&mut new, &old) {
        (Item::Struct(new), Item::Struct(old)) => {
            drop_new_fields(&mut new.fields, &old.fields, has_option(&new.attrs, "default"));
        }
        (Item::Enum(new), Item::Enum(old)) => {
            // The variant for unknown values stays the last one.
            let is_other = |variant: &syn::Variant| has_option(&variant.attrs, "other");
            let known = old.variants.iter().filter(|variant| !is_other(variant)).count();
            let variants = std::mem::take(&mut new.variants).into_iter().enumerate();
            let kept = variants.filter(|(index, variant)| *index < known || is_other(variant));
            new.variants = kept.map(|(_, variant)| variant).collect();
            for (new, old) in new.variants.iter_mut().zip(&old.variants) {
                drop_new_fields(&mut new.fields, &old.fields, false);
            }
        }
        _ => return false,
    }
    text(&new) == text(&old)
}

fn drop_new_fields(new: &mut Fields, old: &Fields, all_have_defaults: bool) {
    let Fields::Named(new) = new else { return };
    let is_optional = |field: &syn::Field| {
        all_have_defaults || has_option(&field.attrs, "default") || has_option(&field.attrs, "skip")
    };
    // The field that collects unknown keys stays the last one.
    let rest = old.iter().next_back().filter(|field| has_option(&field.attrs, "flatten"));
    let known = old.len() - usize::from(rest.is_some());
    let fields = std::mem::take(&mut new.named).into_iter().enumerate();
    let kept = fields.filter(|(index, field)| *index < known || !is_optional(field));
    new.named = kept.map(|(_, field)| field).collect();
}

/// True for `#[serde(option)]` and `#[serde(option = "…")]`.
fn has_option(attributes: &[Attribute], option: &str) -> bool {
    let has_it = |attribute: &Attribute| {
        text(&attribute.meta).split(['(', ')', ',', ' ']).any(|word| word == option)
    };
    attributes.iter().any(has_it)
}
