//! Checks the rules of the core: a component names only facts and the outbox, and only the router
//! changes facts.

use std::collections::{BTreeMap, BTreeSet};

use syn::visit::{self, Visit};

use crate::modules::Tree;

/// The components, as in the documentation of the core's root. `coordinator` lists all that the crate of that name can
/// use, so its imports count for that crate.
const COMPONENTS: [&str; 24] = [
    "tables/upkeep",
    "tables/waiting",
    "jobs/admission",
    "clients/answers",
    "jobs/completion",
    "jobs/coordination",
    "jobs/crashes",
    "jobs/expiry",
    "clients/forwarding",
    "storage/handoff",
    "cluster/metadata_quorum",
    "cluster/link",
    "cluster/refill",
    "cluster/remapping",
    "cluster/disk_status",
    "cluster/state_transfer",
    "clients/mapper",
    "clients/bulk",
    "clients/pacing",
    "storage/replicate",
    "storage/state_files",
    "jobs/slot_tasks",
    "coordinator",
    "storage/transfer",
];

/// Lists the violations of the rules.
pub(crate) fn wrong(tree: &Tree, imports: &[BTreeSet<usize>]) -> Vec<String> {
    let part = |file: usize| {
        let name = tree.name(file);
        let is_in = |folder: &&&str| {
            name.strip_prefix(**folder).is_some_and(|rest| rest.starts_with(['/', '.']))
        };
        let first = || name.split(['/', '.']).next().unwrap_or_default();
        COMPONENTS.iter().find(is_in).map_or_else(first, |component| *component).to_owned()
    };
    let parts: Vec<_> = (0..tree.files.len()).map(part).collect();
    let mut wrong = Vec::new();
    for name in COMPONENTS.iter().filter(|name| !parts.iter().any(|part| part == *name)) {
        wrong.push(format!("cortado-core: there is no component {name}"));
    }
    let mut named: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for (file, imported) in imports.iter().enumerate() {
        let from = parts[file].as_str();
        if !COMPONENTS.contains(&from) {
            continue;
        }
        let others = imported.iter().map(|other| parts[*other].as_str());
        let others = others.filter(|other| *other != from);
        let wrong = others.filter(|other| COMPONENTS.contains(other) || *other == "router");
        named.entry(from).or_default().extend(wrong.map(str::to_owned));
    }
    for (from, others) in named.into_iter().filter(|(_, others)| !others.is_empty()) {
        let others: Vec<_> = others.into_iter().collect();
        wrong.push(format!("cortado-core: the component {from} names {}", others.join(", ")));
    }
    for (file, part) in parts.iter().enumerate().filter(|(_, part)| *part != "testing") {
        let found = Found::in_file(tree, file);
        let (is_router, is_root) = (part == "router", part == "lib");
        let found = Found {
            changes_facts: found.changes_facts && !is_router,
            names_core: found.names_core && !is_router && !is_root,
            names_testing: found.names_testing && !is_root,
        };
        wrong.extend(found.faults(&format!("cortado-core: {}", tree.name(file))));
    }
    wrong
}

/// Lists the violations in the crate of the coordinator of streams, which is one component.
pub(crate) fn wrong_in_coordinator(tree: &Tree) -> Vec<String> {
    let faults = |file| {
        Found::in_file(tree, file).faults(&format!("cortado-coordinator: {}", tree.name(file)))
    };
    (0..tree.files.len()).flat_map(faults).collect()
}

#[derive(Default)]
struct Found {
    changes_facts: bool,
    names_core: bool,
    names_testing: bool,
}

impl Found {
    fn in_file(tree: &Tree, file: usize) -> Self {
        let mut found = Self::default();
        tree.files[file].items.iter().for_each(|item| found.visit_item(item));
        found
    }

    fn faults(&self, file: &str) -> Vec<String> {
        let all = [
            (self.changes_facts, "takes &mut Facts, as only the router may"),
            (self.names_core, "names Core, as only the router may"),
            (self.names_testing, "names `testing`, as only tests may"),
        ];
        all.iter()
            .filter(|(is_found, _)| *is_found)
            .map(|(_, fault)| format!("{file} {fault}"))
            .collect()
    }
}

impl<'ast> Visit<'ast> for Found {
    fn visit_type_reference(&mut self, reference: &'ast syn::TypeReference) {
        if let syn::Type::Path(path) = &*reference.elem {
            let is_facts = path.path.segments.last().is_some_and(|last| last.ident == "Facts");
            self.changes_facts |= is_facts && reference.mutability.is_some();
        }
        visit::visit_type_reference(self, reference);
    }

    fn visit_ident(&mut self, ident: &'ast proc_macro2::Ident) {
        self.names_core |= ident == "Core";
        self.names_testing |= ident == "testing";
    }
}
