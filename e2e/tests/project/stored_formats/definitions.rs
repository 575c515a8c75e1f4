//! The items in the sources, and which of them a name refers to. Many types share a name, so this
//! follows `use` declarations, except those with a `*`.

use std::collections::{BTreeMap, BTreeSet};

use quote::ToTokens as _;
use syn::{ImplItem, Item, ItemImpl, Macro, UseTree};

/// A path such as `engine::node::Stats`. A full one starts with its crate.
pub(super) type Name = Vec<String>;

#[derive(Default)]
pub(super) struct Definitions {
    /// Types, constants, functions and methods, by their full names.
    pub(super) items: BTreeMap<Name, Item>,
    /// Each `impl` block, with its module.
    pub(super) impls: Vec<(Name, ItemImpl)>,
    /// Each macro that is called in place of an item, with its module.
    pub(super) macros: Vec<(Name, Macro)>,
    /// The path in each `use`, by the full name that it introduces.
    imports: BTreeMap<Name, Name>,
    /// Modules, and types that have methods.
    scopes: BTreeSet<Name>,
}

impl Definitions {
    /// Adds a file such as `daemon/core/engine/src/node.rs`. Tests are skipped.
    pub(super) fn add_file(&mut self, path: &str, text: &str) {
        let Some((folder, file)) = path.split_once("/src/") else {
            return;
        };
        let file = file.trim_end_matches(".rs").split('/').filter(|part| *part != "lib");
        let module: Name = folder.rsplit('/').take(1).chain(file).map(str::to_owned).collect();
        if !module.iter().any(|part| part == "tests") {
            let code = text.split("\n#[cfg(test)]\nmod tests {").next().unwrap_or_default();
            let file = syn::parse_file(code).unwrap_or_else(|error| panic!("{path}: {error}"));
            self.add_module(&module, file.items);
        }
    }

    fn add_module(&mut self, module: &[String], items: Vec<Item>) {
        self.scopes.insert(module.to_vec());
        for item in items {
            let name = match &item {
                Item::Struct(item) => &item.ident,
                Item::Enum(item) => &item.ident,
                Item::Type(item) => &item.ident,
                Item::Const(item) => &item.ident,
                Item::Fn(item) => &item.sig.ident,
                _ => {
                    self.add_unnamed(module, item);
                    continue;
                }
            };
            self.items.insert(join(module, name), item);
        }
    }

    fn add_unnamed(&mut self, module: &[String], item: Item) {
        match item {
            Item::Use(item) => self.add_import(module, &[], &item.tree),
            Item::Macro(item) => self.macros.push((module.to_vec(), item.mac)),
            Item::Mod(item) => {
                let items = item.content.map_or_default(|(_, items)| items);
                self.add_module(&join(module, &item.ident), items);
            }
            Item::Impl(block) => {
                if let Some(owner) = path_of(&block.self_ty).last() {
                    let owner = join(module, owner);
                    for item in &block.items {
                        let ImplItem::Fn(method) = item else { continue };
                        let item = Item::Verbatim(method.to_token_stream());
                        self.items.insert(join(&owner, &method.sig.ident), item);
                    }
                    self.scopes.insert(owner);
                }
                self.impls.push((module.to_vec(), block));
            }
            _ => {}
        }
    }

    fn add_import(&mut self, module: &[String], prefix: &[String], tree: &UseTree) {
        let (name, path) = match tree {
            UseTree::Name(last) if last.ident == "self" => {
                (prefix.last().expect("a module").clone(), prefix.to_vec())
            }
            UseTree::Name(last) => (last.ident.to_string(), join(prefix, &last.ident)),
            UseTree::Rename(last) => (last.rename.to_string(), join(prefix, &last.ident)),
            UseTree::Path(path) => {
                return self.add_import(module, &join(prefix, &path.ident), &path.tree);
            }
            UseTree::Group(group) => {
                return group.items.iter().for_each(|tree| self.add_import(module, prefix, tree));
            }
            UseTree::Glob(_) => return,
        };
        // `use codec;` exports a macro, and would otherwise refer to itself.
        if path[0] != name {
            self.imports.insert(join(module, name), path);
        }
    }

    /// The full name of the item that `path` refers to in `scope`, unless it is from a library.
    pub(super) fn resolve(&self, scope: &[String], path: &[String]) -> Option<Name> {
        let (first, rest) = path.split_first()?;
        let name = join(scope, first);
        if rest.is_empty() && self.items.contains_key(&name) {
            return Some(name);
        }
        match first.as_str() {
            "crate" => self.resolve(&scope[..1], rest),
            "self" => self.resolve(scope, rest),
            "super" => self.resolve(&scope[..scope.len() - 1], rest),
            _ if !rest.is_empty() && self.scopes.contains(&name) => self.resolve(&name, rest),
            _ => match self.imports.get(&name) {
                Some(import) => self.resolve(scope, &[import, rest].concat()),
                None => self.resolve(&path[..1], rest),
            },
        }
    }
}

fn join(scope: &[String], name: impl ToString) -> Name {
    [scope, &[name.to_string()]].concat()
}

pub(super) fn parse_name(path: &str) -> Name {
    path.split("::").map(str::to_owned).collect()
}

/// The path of a type without its arguments. It is empty for tuples, arrays and the like.
pub(super) fn path_of(kind: &syn::Type) -> Name {
    let syn::Type::Path(kind) = kind else {
        return Name::new();
    };
    kind.path.segments.iter().map(|segment| segment.ident.to_string()).collect()
}
