//! Fits the tables of a restore into what the cluster has: the sequences and the tables that they need, and the names of their own sequences.

use std::collections::{BTreeMap, BTreeSet};

use cortado_protocol::JobId;
use cortado_protocol::catalog::{Object, ObjectKind};
use cortado_sdk::Error;
use cortado_session::tables::{belongings_of, needs_of, numbered_name};

use crate::index::Index;
use crate::selection::{Item, Selection};

/// By its id in the backup: the id of a table or a sequence of the cluster, and the original if that is another object.
pub(crate) type Links = BTreeMap<JobId, (JobId, Option<Object>)>;

/// What the tables of a backup need, by id. Each comes with the item that brings it back, if the backup has its rows.
pub(crate) struct Needs(BTreeMap<JobId, (Object, Option<Item>)>);

impl Needs {
    pub(crate) fn of(index: &Index) -> Self {
        let needed = BTreeSet::from_iter(index.objects.iter().flat_map(needs_of));
        let owners = BTreeMap::from_iter(
            index
                .objects
                .iter()
                .flat_map(|own| belongings_of(own).into_iter().map(move |id| (id, own))),
        );
        let saved = index.objects.iter().filter(|object| needed.contains(&object.id));
        let saved = saved.map(|object| {
            (object, Some(Item::of_object(owners.get(&object.id).copied().unwrap_or(object))))
        });
        let all = saved.chain(index.needed.iter().map(|object| (object, None)));
        Self(all.map(|(object, item)| (object.id, (object.clone(), item))).collect())
    }

    /// Finds in the cluster what some restored tables need and don't bring: by its name, as a dump would, or else under a new one.
    ///
    /// They go without what the operator has excepted, and without what an earlier release has left out of a backup unnamed.
    pub(crate) fn find(
        &self,
        restored: &[Object],
        present: &[Object],
        selection: &Selection,
    ) -> Result<Links, Error> {
        let brought = BTreeSet::from_iter(restored.iter().map(|object| object.id));
        let tables = || present.iter().filter(|own| own.exists && own.kind == ObjectKind::Table);
        let (mut links, mut lacking) = (Links::new(), BTreeMap::new());
        for table in restored {
            for id in needs_of(table).into_iter().filter(|id| !brought.contains(id)) {
                let saved = self.0.get(&id);
                let name = saved.map(|(original, _)| original.full_name());
                let named = tables().find(|own| Some(own.full_name()) == name);
                match (named.or_else(|| tables().find(|own| own.id == id)), saved) {
                    (Some(found), _) => {
                        let original = saved.filter(|_| found.id != id);
                        links.insert(id, (found.id, original.map(|(object, _)| object.clone())));
                    }
                    (None, Some((_, Some(item)))) if selection.excepts(item) => {}
                    (None, Some((original, item))) => {
                        let remedy = item.as_ref().map_or_else(
                            || "create it, or restore it from another backup".to_owned(),
                            |item| format!("add --only {}", item.name),
                        );
                        let why = format!("'{}' needs '{}' ({remedy})", table.name, original.name);
                        lacking.insert(id, why);
                    }
                    (None, None) => {}
                }
            }
        }
        if lacking.is_empty() {
            return Ok(links);
        }
        Err(Error::conflict(format!(
            "nothing was restored, because the cluster lacks what a default or a foreign key needs: {}",
            Vec::from_iter(lacking.into_values()).join("; ")
        )))
    }
}

/// Gives other names to the sequences of tables whose names are taken, as by a table's renamed self. Returns warnings.
pub(crate) fn free_sequence_names(
    objects: &mut [Object],
    existing: &[Item],
    has_schemas: bool,
) -> Vec<String> {
    let belongings = BTreeSet::from_iter(objects.iter().flat_map(belongings_of));
    let mut names = BTreeSet::from_iter(objects.iter().map(|object| object.name.clone()));
    let mut warnings = Vec::new();
    for object in objects.iter_mut().filter(|object| belongings.contains(&object.id)) {
        let item = Item::of_object(object);
        let is_free = |name: &str| {
            let mut renamed = item.clone();
            name.clone_into(&mut renamed.name);
            !existing.iter().any(|present| present.collides_with(&renamed, has_schemas))
        };
        if !item.is_hidden() && !is_free(&item.name) {
            let new = numbered_name(&item.name, |new| is_free(new) && !names.contains(new));
            warnings.push(format!(
                "the name '{}' is taken, so the sequence is restored as '{new}'",
                item.name
            ));
            names.insert(new.clone());
            object.name = new;
        }
    }
    warnings
}
