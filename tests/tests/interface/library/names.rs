//! The modules of the workspace's libraries, and what their names stand for.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use syn::{Attribute, Item, Meta, UseTree, Visibility};

/// The segments of a path, from the name of a crate on.
pub(super) type Name = Vec<String>;

/// A module without its tests.
#[derive(Default)]
struct Module {
    items: Vec<Item>,
    /// The paths that names are imported from, as written.
    imports: BTreeMap<String, Name>,
    /// The names that are declared or imported with `pub`.
    public: Vec<String>,
}

/// All modules of the workspace's libraries.
pub(super) struct Modules(BTreeMap<Name, Module>);

impl Modules {
    /// Reads the libraries that the manifest in `root` offers as dependencies.
    pub(super) fn read(root: &Path) -> Self {
        let mut modules = Self(BTreeMap::new());
        let manifest = fs::read_to_string(root.join("Cargo.toml")).unwrap();
        for (name, rest) in manifest.lines().filter_map(|line| line.split_once(" = { path = \"")) {
            let folder = root.join(rest.split('"').next().unwrap()).join("src");
            modules.add(vec![name.replace('-', "_")], parse(&folder.join("lib.rs")), &folder);
        }
        modules
    }

    /// Adds a module, and the modules that it declares, whose files are in `folder`.
    fn add(&mut self, name: Name, items: Vec<Item>, folder: &Path) {
        let mut module = Module::default();
        for item in items {
            match &item {
                Item::Mod(inner) if is_for_tests(&inner.attrs) => continue,
                Item::Mod(inner) => {
                    let own = inner.ident.to_string();
                    let items = match &inner.content {
                        Some((_, items)) => items.clone(),
                        None => parse(&folder.join(format!("{own}.rs"))),
                    };
                    self.add(child(&name, &own), items, &folder.join(&own));
                }
                Item::Use(import) => {
                    for (own, path) in imported(&import.tree, &[]) {
                        module.public.extend(is_public(&import.vis).then(|| own.clone()));
                        module.imports.insert(own, path);
                    }
                }
                _ => {}
            }
            let public = declared(&item).filter(|(_, visibility)| is_public(visibility));
            module.public.extend(public.map(|(own, _)| own));
            module.items.push(item);
        }
        self.0.insert(name, module);
    }

    /// Where a path that is written in `module` is defined. A path of another project is only
    /// completed by its import.
    pub(super) fn resolve(&self, module: &[String], path: &[String]) -> Name {
        let mut at = match path[0].as_str() {
            "crate" => module[..1].to_vec(),
            "self" => module.to_vec(),
            "super" => module[..module.len() - 1].to_vec(),
            first => self.member(module, first).unwrap_or_else(|| vec![first.to_owned()]),
        };
        for segment in &path[1..] {
            at = match segment.as_str() {
                "super" => at[..at.len() - 1].to_vec(),
                _ => self.member(&at, segment).unwrap_or_else(|| child(&at, segment)),
            };
        }
        at
    }

    /// Where a name of a module is defined. A module wins over a function of the same name.
    fn member(&self, module: &[String], own: &str) -> Option<Name> {
        let name = child(module, own);
        if self.is_module(&name) || self.item(&name).is_some() {
            return Some(name);
        }
        let path = self.0.get(module)?.imports.get(own)?;
        Some(if path == &[own] { path.clone() } else { self.resolve(module, path) })
    }

    pub(super) fn is_module(&self, name: &[String]) -> bool {
        self.0.contains_key(name)
    }

    /// The item that is defined under this name, unless it is a module.
    pub(super) fn item(&self, name: &[String]) -> Option<&Item> {
        let (own, module) = name.split_last()?;
        let mut items = self.0.get(module)?.items.iter().filter(|it| !matches!(it, Item::Mod(_)));
        items.find(|item| declared(item).is_some_and(|(declared, _)| declared == *own))
    }

    /// All items, each with its module.
    pub(super) fn items(&self) -> impl Iterator<Item = (&Name, &Item)> {
        self.0.iter().flat_map(|(name, module)| module.items.iter().map(move |item| (name, item)))
    }

    /// The paths by which programs can name each public item and module, by its definition.
    pub(super) fn public_paths(&self) -> BTreeMap<Name, Vec<String>> {
        let mut paths: BTreeMap<Name, Vec<String>> = BTreeMap::new();
        let crates = self.0.keys().filter(|name| name.len() == 1);
        let mut open: Vec<_> = crates.map(|name| (name.clone(), name[0].clone())).collect();
        while let Some((name, path)) = open.pop() {
            if let Some(module) = self.0.get(&name) {
                for own in &module.public {
                    let import = module.imports.get(own);
                    let defined = import.map_or(child(&name, own), |it| self.resolve(&name, it));
                    open.push((defined, format!("{path}::{own}")));
                }
            }
            paths.entry(name).or_default().push(path);
        }
        paths
    }
}

fn parse(file: &Path) -> Vec<Item> {
    let text = fs::read_to_string(file).unwrap_or_else(|error| panic!("{file:?}: {error}"));
    syn::parse_file(&text).unwrap_or_else(|error| panic!("{file:?}: {error}")).items
}

fn child(parent: &[String], own: &str) -> Name {
    [parent, &[own.to_owned()]].concat()
}

pub(super) fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

pub(super) fn is_for_tests(attributes: &[Attribute]) -> bool {
    has_attribute(attributes, "cfg", "test")
}

pub(super) fn is_hidden(attributes: &[Attribute]) -> bool {
    has_attribute(attributes, "doc", "hidden")
}

fn has_attribute(attributes: &[Attribute], name: &str, argument: &str) -> bool {
    attributes.iter().any(|attribute| match &attribute.meta {
        Meta::List(list) => list.path.is_ident(name) && list.tokens.to_string() == argument,
        _ => false,
    })
}

/// The name that an item declares.
fn declared(item: &Item) -> Option<(String, &Visibility)> {
    let (name, visibility) = match item {
        Item::Const(item) => (&item.ident, &item.vis),
        Item::Enum(item) => (&item.ident, &item.vis),
        Item::Fn(item) => (&item.sig.ident, &item.vis),
        Item::Mod(item) => (&item.ident, &item.vis),
        Item::Static(item) => (&item.ident, &item.vis),
        Item::Struct(item) => (&item.ident, &item.vis),
        Item::Trait(item) => (&item.ident, &item.vis),
        Item::Type(item) => (&item.ident, &item.vis),
        _ => return None,
    };
    Some((name.to_string(), visibility))
}

/// The names that an import brings in, each with its path. The libraries import no globs.
fn imported(tree: &UseTree, prefix: &[String]) -> Vec<(String, Name)> {
    let path = |last: &syn::Ident| match last.to_string().as_str() {
        "self" if !prefix.is_empty() => prefix.to_vec(),
        last => child(prefix, last),
    };
    match tree {
        UseTree::Path(inner) => imported(&inner.tree, &path(&inner.ident)),
        UseTree::Group(group) => group.items.iter().flat_map(|it| imported(it, prefix)).collect(),
        UseTree::Name(name) => {
            let path = path(&name.ident);
            vec![(path[path.len() - 1].clone(), path)]
        }
        UseTree::Rename(renamed) => vec![(renamed.rename.to_string(), path(&renamed.ident))],
        UseTree::Glob(_) => Vec::new(),
    }
}
