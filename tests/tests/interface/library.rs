//! The public items of the crate `cortado`, read from its sources.

mod names;
mod spelling;

use std::collections::BTreeSet;
use std::path::Path;

use quote::{ToTokens, quote};
use syn::punctuated::Punctuated;
use syn::{Attribute, Fields, FnArg, ImplItem, Item, ItemImpl, Signature, Token, TraitItem, Type};

use self::names::{Modules, Name, is_for_tests, is_hidden, is_public};
use self::spelling::{Scope, Speller};
use super::record::{Lines, demand};

/// What programs may rely on: to connect, run SQL, run a job, publish and follow. A type stands for its fields and
/// traits, but not for its variants and methods.
const PROMISED: [&str; 31] = [
    "Cluster",
    "Cluster::close",
    "Cluster::from_folder",
    "Cluster::new",
    "Error",
    "Error::exit_code",
    "Target",
    "job::PlanSource::load",
    "job::new_job_id",
    "job::submit",
    "job::wait",
    "publish::publish",
    "stream::find",
    "stream::rows",
    "sql::Answer",
    "sql::Answer::Copy",
    "sql::Answer::Deleted",
    "sql::Answer::Inserted",
    "sql::Answer::Rows",
    "sql::Answer::Updated",
    "sql::Options",
    "sql::Rows",
    "sql::Rows::csv",
    "sql::Rows::path",
    "sql::Session",
    "sql::Session::idempotent",
    "sql::Session::in_process",
    "sql::Session::keeping",
    "sql::Session::new",
    "sql::Session::run",
    "sql::Session::warnings",
];

/// The lines of the promised items, without the fields that show types of other crates.
pub(super) fn promised(mut lines: Lines) -> Lines {
    lines.retain(|line| {
        let (subject, description) = line.split_once(": ").unwrap_or((line, ""));
        let item = subject.split(['.', ' ', '(']).next().unwrap().trim_start_matches("cortado::");
        let is_internal = !description.contains("fn(") && description.contains("cortado_");
        PROMISED.contains(&item) && !is_internal
    });
    lines
}

/// Describes the library of the workspace in `sources`.
pub(super) fn probe(sources: &Path) -> Lines {
    let modules = Modules::read(sources);
    let paths = modules.public_paths();
    let exported = paths.iter().filter(|(_, paths)| paths.iter().any(|path| is_exported(path)));
    let speller = Speller { modules: &modules, paths: &paths, named: BTreeSet::new() };
    let mut library = Library { speller, lines: Lines::new(), taken: BTreeSet::new() };
    exported.for_each(|(name, _)| library.describe(name));
    library.literals();
    library.lines
}

fn is_exported(path: &str) -> bool {
    path.starts_with("cortado::")
}

struct Library<'a> {
    speller: Speller<'a>,
    lines: Lines,
    /// The types that functions take as arguments.
    taken: BTreeSet<Name>,
}

impl Library<'_> {
    /// Adds a line for each spelling of the tokens.
    fn add(&mut self, scope: Scope<'_>, start: &str, tokens: impl ToTokens) {
        let spellings = self.speller.spell(scope, tokens);
        self.lines.extend(spellings.iter().map(|end| format!("{start}{end}")));
    }

    /// Describes an item under each of its paths.
    fn describe(&mut self, name: &Name) {
        let modules = self.speller.modules;
        for path in self.speller.paths_of(name) {
            let scope = Scope { module: &name[..name.len() - 1], owner: &path };
            match modules.item(name) {
                Some(item) => self.item(scope, item),
                None => self.lines.extend([path.clone()]),
            }
            for (module, item) in modules.items() {
                if let Item::Impl(block) = item
                    && let Type::Path(own) = &*block.self_ty
                    && !is_for_tests(&block.attrs)
                    && modules.resolve(module, &segments(&own.path)) == *name
                {
                    self.implementation(Scope { module, ..scope }, block);
                }
            }
        }
    }

    fn item(&mut self, scope: Scope<'_>, item: &Item) {
        let path = scope.owner;
        match item {
            Item::Fn(function) => self.function(scope, path, &function.sig),
            Item::Const(constant) => self.add(scope, &format!("{path}: const "), &constant.ty),
            Item::Static(value) => self.add(scope, &format!("{path}: static "), &value.ty),
            Item::Type(alias) => self.add(scope, &format!("{path}: type "), &alias.ty),
            Item::Struct(structure) => {
                self.lines.insert(format!("{path}: struct"));
                self.derives(path, &structure.attrs);
                self.fields(scope, path, &structure.fields, is_public);
            }
            Item::Enum(choice) => {
                self.lines.insert(format!("{path}: enum"));
                self.derives(path, &choice.attrs);
                for variant in choice.variants.iter().filter(|variant| !is_hidden(&variant.attrs)) {
                    let path = format!("{path}::{}", variant.ident);
                    let form = match &variant.fields {
                        Fields::Named(_) => " {..}".to_owned(),
                        Fields::Unnamed(all) => {
                            format!("({})", vec!["_"; all.unnamed.len()].join(", "))
                        }
                        Fields::Unit => String::new(),
                    };
                    self.lines.insert(format!("{path}{form}: variant"));
                    self.fields(scope, &path, &variant.fields, |_| true);
                }
            }
            Item::Trait(contract) => {
                let subject = format!("{path}: trait");
                self.lines.insert(subject.clone());
                for bound in &contract.supertraits {
                    demand(&mut self.lines, &subject, &bound.to_token_stream().to_string());
                }
                for member in &contract.items {
                    let TraitItem::Fn(method) = member else { continue };
                    self.function(scope, &format!("{path}::{}", method.sig.ident), &method.sig);
                    if method.default.is_none() {
                        demand(&mut self.lines, &subject, &format!("fn {}", method.sig.ident));
                    }
                }
            }
            _ => {}
        }
    }

    fn fields(
        &mut self,
        scope: Scope<'_>,
        path: &str,
        fields: &Fields,
        is_visible: fn(&syn::Visibility) -> bool,
    ) {
        for (at, field) in fields.iter().enumerate().filter(|(_, field)| is_visible(&field.vis)) {
            let name = field.ident.as_ref().map_or(at.to_string(), ToString::to_string);
            self.add(scope, &format!("{path}.{name}: "), &field.ty);
        }
    }

    fn derives(&mut self, path: &str, attributes: &[Attribute]) {
        for derive in attributes.iter().filter(|attribute| attribute.path().is_ident("derive")) {
            let list = derive.parse_args_with(Punctuated::<syn::Path, Token![,]>::parse_terminated);
            for contract in list.unwrap() {
                let name = &contract.segments.last().unwrap().ident;
                self.lines.insert(format!("{path}: impl {name}"));
            }
        }
    }

    fn implementation(&mut self, scope: Scope<'_>, block: &ItemImpl) {
        let path = scope.owner;
        if let Some((contract, _)) = &block.trait_ {
            // Like a derive, the line has only the last segment.
            let last = contract.segments.last().unwrap();
            if last.ident != "Drop" {
                self.add(scope, &format!("{path}: impl {}", last.ident), &last.arguments);
            }
            return;
        }
        for member in &block.items {
            match member {
                ImplItem::Fn(method) if is_public(&method.vis) && !is_for_tests(&method.attrs) => {
                    self.function(scope, &format!("{path}::{}", method.sig.ident), &method.sig);
                }
                ImplItem::Const(constant) if is_public(&constant.vis) => {
                    self.add(scope, &format!("{path}::{}: const ", constant.ident), &constant.ty);
                }
                _ => {}
            }
        }
    }

    /// Describes a function by its types; the names of arguments may change.
    fn function(&mut self, scope: Scope<'_>, path: &str, signature: &Signature) {
        let Signature { asyncness, generics, output, .. } = signature;
        let arguments = signature.inputs.iter().map(|argument| match argument {
            FnArg::Receiver(own) if !matches!(own.kind, syn::ReceiverKind::Reference(..)) => {
                quote!(self)
            }
            FnArg::Receiver(own) => own.to_token_stream(),
            FnArg::Typed(argument) => argument.ty.to_token_stream(),
        });
        let (arguments, bounds) = (quote!(#(#arguments),*), &generics.where_clause);
        self.speller.named.clear();
        self.speller.spell(scope, &arguments);
        self.taken.append(&mut self.speller.named);
        let tokens = quote!(#asyncness fn #generics (#arguments) #output #bounds);
        self.add(scope, &format!("{path}: "), tokens);
        if signature.constness.is_some() {
            self.lines.insert(format!("{path}: const fn"));
        }
    }

    /// Programs build the structs that `cortado` exports and takes as arguments, so a new field of
    /// such a struct breaks them.
    fn literals(&mut self) {
        for name in &self.taken {
            let Some(Item::Struct(structure)) = self.speller.modules.item(name) else { continue };
            let is_sealed = structure.attrs.iter().any(|it| it.path().is_ident("non_exhaustive"));
            if is_sealed || !structure.fields.iter().all(|field| is_public(&field.vis)) {
                continue;
            }
            for path in self.speller.paths_of(name).iter().filter(|path| is_exported(path)) {
                for field in structure.fields.iter().filter_map(|field| field.ident.as_ref()) {
                    demand(&mut self.lines, &format!("{path}: literal"), &field.to_string());
                }
            }
        }
    }
}

fn segments(path: &syn::Path) -> Name {
    path.segments.iter().map(|segment| segment.ident.to_string()).collect()
}
