//! Finds the definitions of everything that is stored, and lists each on one line:
//! `SECTION NAME: DEFINITION`. Moving an item or editing its comments doesn't change the list.

use std::collections::BTreeSet;

use proc_macro2::{Delimiter, Spacing, TokenTree};
use quote::ToTokens;
use syn::visit::{self, Visit};
use syn::{Attribute, ImplItem, Item, ItemImpl, Macro};

use super::definitions::{Definitions, Name, parse_name, path_of};

/// The formats that share a directory of migrations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Section {
    Data,
    Snapshot,
}

impl Section {
    pub(super) const ALL: [Self; 2] = [Self::Data, Self::Snapshot];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Data => "data",
            Self::Snapshot => "snapshot",
        }
    }

    pub(super) fn migrations(self) -> &'static str {
        match self {
            Self::Data => "daemon/server/platform/src/store/migrations/",
            Self::Snapshot => "daemon/core/engine/src/snapshot/migrations/",
        }
    }
}

/// The name in the line of a step, which is a file of migrations or a reader of an earlier version.
pub(super) const STEP: &str = "(migration)";

/// Returns the list for these files, each of which is a path and its text.
pub(super) fn render(files: &[(String, String)], roots: &[(Section, &str)]) -> String {
    let mut definitions = Definitions::default();
    let mut steps = Vec::new();
    for (path, text) in files {
        let step = |section: Section| Some((section, path.strip_prefix(section.migrations())?));
        if let Some(step) = Section::ALL.into_iter().find_map(step) {
            steps.push(step);
        } else if path.starts_with("daemon/") {
            definitions.add_file(path, text);
        }
    }

    let mut lines = Vec::new();
    for section in Section::ALL {
        let mut list = List { all: &definitions, seen: BTreeSet::new(), lines: Vec::new() };
        for (_, root) in roots.iter().filter(|(owner, _)| *owner == section) {
            let name = definitions.resolve(&[], &parse_name(root));
            list.add_item(&name.unwrap_or_else(|| panic!("{root} has moved: update `ROOTS`")));
        }
        match section {
            Section::Data => list.add_tables(),
            Section::Snapshot => list.add_task_state(),
        }
        for (_, file) in steps.iter().filter(|(owner, _)| *owner == section) {
            if !file.contains('/') && *file != "tests.rs" {
                list.add_line(STEP, file);
            }
        }
        lines.extend(list.lines.iter().map(|line| format!("{} {line}\n", section.name())));
    }
    lines.sort();
    lines.concat()
}

/// The lines of one section.
struct List<'a> {
    all: &'a Definitions,
    seen: BTreeSet<Name>,
    lines: Vec<String>,
}

impl<'a> List<'a> {
    fn add_line(&mut self, name: &str, definition: &str) {
        self.lines.push(format!("{name}: {definition}"));
    }

    fn add_tables(&mut self) {
        for (name, item) in &self.all.items {
            if matches!(item, Item::Const(table) if path_of(&table.ty).ends_with(&["Table".into()]))
            {
                self.add_item(name);
            }
        }
    }

    fn add_task_state(&mut self) {
        for (module, call) in &self.all.macros {
            let arguments = text(&call.tokens);
            if is_called(call, "codec") {
                let (name, fields) = arguments.split_once(" { ").expect("a name and fields");
                let name = name.split('<').next().unwrap_or_default();
                let fields = fields.split([';', '}']).next().unwrap_or_default().split(',');
                let fields = self.describe_fields(module, &parse_name(name), fields);
                self.add_line(name, &format!("codec {fields}"));
            } else if is_called(call, "plain_codec") {
                for name in arguments.split("=>").next().unwrap_or_default().split(',') {
                    self.follow(module, &parse_name(name.trim()));
                }
            } else if is_called(call, "versioned") {
                // Each entry is `Type: "name", [readers]`, and each reader is a step.
                for entry in arguments.split_terminator(';') {
                    let (part, readers) = entry.split_once(", [").expect("a part and readers");
                    let (_, name) = part.split_once(": ").expect("a type and a name");
                    for version in 1..=readers.split(',').count() {
                        self.add_line(STEP, &format!("{name} to version {}", version + 1));
                    }
                }
            }
        }
        for (module, block) in self.all.impls.iter().filter(|(module, _)| module[0] == "engine") {
            self.add_state_of(module, block);
        }
    }

    /// Adds what a node or a hand-written `Codec` saves.
    fn add_state_of(&mut self, module: &[String], block: &ItemImpl) {
        let (owner, path) = (text(&block.self_ty), path_of(&block.self_ty));
        let lines_before = self.lines.len();
        for item in &block.items {
            match item {
                ImplItem::Macro(item) if is_called(&item.mac, "saves") => {
                    let arguments = text(&item.mac.tokens);
                    let fields = arguments.split(';').next().unwrap_or_default().split(',');
                    let fields = self.describe_fields(module, &path, fields);
                    self.add_line(&owner, &format!("saves {fields}"));
                }
                ImplItem::Fn(save) if save.sig.ident == "save" => {
                    let body = text(&save.block);
                    let fields = self.describe_fields(module, &path, fields_used_in(&body));
                    self.add_line(&owner, &format!("saves {body} with {fields}"));
                }
                ImplItem::Type(state) if state.ident == "State" => {
                    self.add_line(&owner, &format!("saves {} per group", text(&state.ty)));
                    self.follow_all(module, |paths| paths.visit_type(&state.ty));
                }
                ImplItem::Fn(encode) if encode.sig.ident == "encode" && is_of(block, "Codec") => {
                    self.add_line(&owner, &format!("encodes {}", text(&encode.block)));
                    // A cache encodes nothing, so its fields don't matter.
                    let name = self.all.resolve(module, &path);
                    if let Some(name) = name.filter(|_| !encode.block.stmts.is_empty()) {
                        self.add_item(&name);
                    }
                }
                _ => {}
            }
        }
        // A node's first saved field is a change, not an addition.
        if is_of(block, "RunningNode") && self.lines.len() == lines_before {
            self.add_line(&owner, "saves nothing");
        }
    }

    /// Returns `{ a: A, b.c: C }` for the fields `a` and `b.c` of `owner`, and adds their types.
    fn describe_fields<'f>(
        &mut self,
        module: &[String],
        owner: &[String],
        fields: impl Iterator<Item = &'f str>,
    ) -> String {
        let mut described = Vec::new();
        for field in fields.map(str::trim) {
            let (module, kind) = self.find_field(module, owner, field).unwrap_or_else(|| {
                panic!("can't find the type of `{field}` in {owner:?}, which {module:?} saves")
            });
            self.follow_all(&module, |paths| paths.visit_type(kind));
            described.push(format!("{field}: {}", text(kind)));
        }
        format!("{{ {} }}", described.join(", "))
    }

    /// The type of a field such as `b.c`, and the module in which that type is written.
    fn find_field(
        &self,
        module: &[String],
        owner: &[String],
        field: &str,
    ) -> Option<(Name, &'a syn::Type)> {
        let mut module = self.all.resolve(module, owner)?;
        let Item::Struct(owner) = &self.all.items[&module] else {
            return None;
        };
        module.pop();
        let (first, rest) = field.split_once('.').unwrap_or((field, ""));
        let kind = &owner.fields.iter().find(|field| text(&field.ident) == first)?.ty;
        match rest {
            "" => Some((module, kind)),
            _ => self.find_field(&module, &path_of(kind), rest),
        }
    }

    /// Adds an item, the code that serializes it, and the stored types in it.
    fn add_item(&mut self, name: &Name) {
        if !self.seen.insert(name.clone()) {
            return;
        }
        let (short_name, module) = name.split_last().expect("a name");
        let item = &self.all.items[name];
        let definition = text(item);
        self.add_line(short_name, &definition);
        self.follow_all(module, |paths| paths.visit_item(item));

        let is_converted = definition.contains("into = \"");
        let conversion = format!("impl From<{short_name}>for ");
        for (_, block) in self.all.impls.iter().filter(|(other, _)| other == module) {
            if serializes(block, short_name)
                || (is_converted && text(block).starts_with(&conversion))
            {
                self.add_line(short_name, &text(block));
            }
        }
    }

    fn follow_all(&mut self, module: &[String], visit: impl FnOnce(&mut Paths)) {
        let mut paths = Paths::default();
        visit(&mut paths);
        for path in paths.0 {
            self.follow(module, &path);
        }
    }

    /// Adds the item at `path`, unless it is a type that serde doesn't encode. Such a type is not
    /// stored, or has a `Codec`, which says what to list.
    fn follow(&mut self, module: &[String], path: &[String]) {
        let Some(name) = self.all.resolve(module, path) else {
            return;
        };
        let (short_name, module) = name.split_last().expect("a name");
        let attributes = match &self.all.items[&name] {
            Item::Struct(item) => &item.attrs,
            Item::Enum(item) => &item.attrs,
            _ => return self.add_item(&name),
        };
        let is_derived = attributes.iter().any(|attribute| {
            let derives = text(&attribute.meta);
            derives.starts_with("derive(") && derives.to_lowercase().contains("serialize")
        });
        let mut blocks = self.all.impls.iter().filter(|(other, _)| other == module);
        if is_derived || blocks.any(|(_, block)| serializes(block, short_name)) {
            self.add_item(&name);
        }
    }
}

fn is_called(call: &Macro, name: &str) -> bool {
    call.path.segments.last().is_some_and(|last| last.ident == name)
}

fn is_of(block: &ItemImpl, name_of_trait: &str) -> bool {
    let last = block.trait_.as_ref().and_then(|(path, _)| path.segments.last());
    last.is_some_and(|last| last.ident == name_of_trait)
}

fn serializes(block: &ItemImpl, name: &str) -> bool {
    is_of(block, "Serialize") && path_of(&block.self_ty) == [name]
}

/// Yields `a.b` for `self.a.b.clone()`.
fn fields_used_in(code: &str) -> impl Iterator<Item = &str> {
    code.split("self.").skip(1).filter_map(|rest| {
        let (chain, after) = rest.split_at(rest.find(|c| !is_in_word(c) && c != '.')?);
        if after.starts_with('(') { Some(chain.rsplit_once('.')?.0) } else { Some(chain) }
    })
}

/// The paths of types, and those that serde's attributes name.
#[derive(Default)]
struct Paths(Vec<Name>);

impl Visit<'_> for Paths {
    fn visit_type(&mut self, kind: &syn::Type) {
        self.0.push(path_of(kind));
        visit::visit_type(self, kind);
    }

    fn visit_attribute(&mut self, attribute: &Attribute) {
        let attribute = text(&attribute.meta);
        let options = attribute.strip_prefix("serde(").unwrap_or_default().split([',', ')']);
        for (key, path) in options.filter_map(|option| option.trim().split_once(" = ")) {
            let path = path.trim_matches('"');
            match key {
                "with" => self.0.push(parse_name(&format!("{path}::serialize"))),
                "from" | "try_from" | "into" | "serialize_with" | "default" => {
                    self.0.push(parse_name(path));
                }
                _ => {}
            }
        }
    }
}

fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

/// The code on one line, without visibility, trailing commas, or attributes other than serde's.
pub(super) fn text(code: &impl ToTokens) -> String {
    let mut line = String::new();
    let mut tokens = code.to_token_stream().into_iter().peekable();
    let starts_with = |token: &TokenTree, words: &[&str]| {
        let TokenTree::Group(group) = token else {
            return false;
        };
        let first = group.stream().into_iter().next();
        first.is_some_and(|first| words.contains(&&*first.to_string()))
    };
    while let Some(token) = tokens.next() {
        match token {
            TokenTree::Ident(word) if word == "pub" => {
                tokens.next_if(|scope| starts_with(scope, &["crate", "super", "in"]));
            }
            TokenTree::Punct(mark) if mark.as_char() == '#' => {
                if tokens.next_if(|body| !starts_with(body, &["serde", "cfg_attr"])).is_none() {
                    line.push('#');
                }
            }
            TokenTree::Punct(mark) => {
                let ends_operator = line.ends_with([':', '=', '!', '+', '-', '<']);
                match (mark.as_char(), mark.spacing()) {
                    (',', _) if tokens.peek().is_none() => {}
                    (mark @ (',' | ';'), _) => line.extend([mark, ' ']),
                    (':', Spacing::Alone) if !ends_operator => line.push_str(": "),
                    ('=', Spacing::Alone) if !ends_operator => line.push_str(" = "),
                    (mark, _) => line.push(mark),
                }
            }
            TokenTree::Group(group) => {
                let (open, close) = match group.delimiter() {
                    Delimiter::Brace => (" { ", " } "),
                    Delimiter::Bracket => ("[", "]"),
                    Delimiter::Parenthesis | Delimiter::None => ("(", ")"),
                };
                line.extend([open, &text(&group.stream()), close]);
            }
            word => {
                if line.ends_with(|last| is_in_word(last) || last == ']' || last == ')') {
                    line.push(' ');
                }
                line.push_str(&word.to_string());
            }
        }
    }
    line.split_whitespace().collect::<Vec<_>>().join(" ").replace(" ,", ",")
}
