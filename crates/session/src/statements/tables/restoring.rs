//! Creates the objects of a backup, and joins its tables to the sequences and the tables that the cluster has.

use std::collections::{BTreeMap, BTreeSet};

use cortado_engine::sql::{HIDDEN, NewForeignKey, SqlState};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Keys, Object, ObjectKind, schema_of};
use cortado_sdk::Error;

use super::constraints::add_foreign_key;
use crate::Run;
use crate::idempotency::{SavedKeys, restore_keys};
use crate::tables::extras::ForeignKey;
use crate::tables::position::Position;
use crate::tables::{Table, numbered_name};

/// About the most bytes of one commit.
const COMMIT_BYTES: usize = 1 << 20;
/// How often a commit is tried while the tables that it references change.
const ATTEMPTS: usize = 4;

/// What a restore creates.
#[derive(Debug, Default)]
pub struct Import {
    /// The objects, whose parts are stored, each behind its id in the backup.
    pub objects: Vec<(JobId, Object)>,
    /// The ids in the backup and the full names of the streams that are restored next.
    pub streams: Vec<(JobId, String)>,
    /// The tables and the sequences of the cluster that the objects need. One that only has the name of the original comes
    /// with that original.
    pub links: BTreeMap<JobId, Option<Object>>,
    /// The idempotency keys.
    pub keys: SavedKeys,
}

/// Creates the objects in as few commits as they fit. Snapshots come last. Returns warnings.
pub(crate) async fn import(run: &mut Run<'_>, mut all: Import) -> Result<Vec<String>, Error> {
    all.objects.sort_by_key(|(_, object)| object.kind == ObjectKind::Snapshot);
    let (mut rest, mut warnings) = (&all.objects[..], Vec::new());
    loop {
        let mut bytes = 0;
        let fitting = rest.iter().take_while(|(_, object)| {
            let size = 256 + object.content.as_ref().map_or(0, |content| content.bytes());
            bytes += size;
            bytes - size < COMMIT_BYTES
        });
        let (objects, later) = rest.split_at(fitting.count());
        let streams = if later.is_empty() { &all.streams[..] } else { &[] };
        warnings.extend(commit(run, &all, objects, streams).await?);
        if later.is_empty() {
            return Ok(warnings);
        }
        rest = later;
    }
}

/// The first lease of the transaction stays throughout, because it keeps the stored parts.
async fn commit(
    run: &mut Run<'_>,
    all: &Import,
    objects: &[(JobId, Object)],
    streams: &[(JobId, String)],
) -> Result<Vec<String>, Error> {
    let mut attempts = 1;
    loop {
        run.txn.renew();
        run.txn.begin_statement();
        match Box::pin(try_commit(run, all, objects, streams)).await {
            Err(error) if error.is_stale() && attempts < ATTEMPTS => attempts += 1,
            outcome => {
                // A reservation also ends by itself.
                let _ = run.txn.remote()?.catalog.reserve(Vec::new()).await;
                return outcome;
            }
        }
        let touched = run.txn.catalog().await?.touched().collect();
        run.txn.remote()?.catalog.reserve(touched).await?;
    }
}

async fn try_commit(
    run: &mut Run<'_>,
    all: &Import,
    objects: &[(JobId, Object)],
    streams: &[(JobId, String)],
) -> Result<Vec<String>, Error> {
    let named = || objects.iter().filter(|(_, object)| !object.name.starts_with(HIDDEN));
    let restored = named().map(|(id, object)| (*id, object.full_name()));
    let restored = Vec::from_iter(restored.chain(streams.iter().cloned()));
    restore_keys(run, &all.keys, &restored).await?;

    let tables = named().map(|(_, object)| object);
    let tables = Vec::from_iter(tables.filter(|object| object.kind == ObjectKind::Table));
    let (mut taken, mut warnings) = (index_names(run, &tables).await?, Vec::new());
    let catalog = run.txn.catalog().await?;
    objects.iter().for_each(|(_, object)| _ = catalog.put(object.clone()));
    for object in tables {
        let mut table = Table::of(object, &[])?;
        let before = table.extras.clone();
        if let Some(taken) = taken.get_mut(&namespace(object)) {
            warnings.extend(free_index_names(&mut table, taken));
        }
        join_sequences(run, &table, &all.links).await?;
        join_tables(run, &mut table, &all.links).await?;
        if table.extras != before {
            run.txn.catalog().await?.write(&table, &Keys::NONE);
        }
    }
    run.txn.commit().await.map(|_| warnings)
}

/// The schema of a table, or else its owner. No two indexes there have one name.
fn namespace(table: &Object) -> (bool, String) {
    let schema = schema_of(&table.name);
    (schema.is_some(), schema.unwrap_or(&table.owner).to_owned())
}

/// The names of the indexes that the cluster has beside some tables.
async fn index_names(
    run: &mut Run<'_>,
    tables: &[&Object],
) -> Result<BTreeMap<(bool, String), BTreeSet<String>>, Error> {
    let wanted = BTreeSet::from_iter(tables.iter().map(|table| namespace(table)));
    let mut all = BTreeMap::<_, BTreeSet<_>>::new();
    for (other, extras) in run.txn.all_extras(|other| wanted.contains(&namespace(other))).await? {
        let names = extras.indexes.into_iter().map(|index| index.name).chain(extras.key_name);
        all.entry(namespace(&other)).or_default().extend(names);
    }
    Ok(all)
}

/// Gives other names to the indexes whose names are taken, as by the table's renamed self. Returns warnings.
fn free_index_names(table: &mut Table, taken: &mut BTreeSet<String>) -> Vec<String> {
    let (mut key, mut warnings) = (table.key_name(), Vec::new());
    let names = table.extras.indexes.iter_mut().map(|index| &mut index.name).chain(&mut key);
    let (colliding, free): (Vec<_>, Vec<_>) = names.partition(|name| taken.contains(&**name));
    taken.extend(free.into_iter().map(|name| name.clone()));
    for name in colliding {
        let new = numbered_name(name, |new| !taken.contains(new));
        warnings.push(format!("the name '{name}' is taken, so the index is restored as '{new}'"));
        taken.insert(new.clone());
        *name = new;
    }
    if key != table.key_name() {
        table.extras.key_name = key;
    }
    warnings
}

/// Lets the defaults of a table use the sequences of the cluster.
async fn join_sequences(
    run: &mut Run<'_>,
    table: &Table,
    links: &BTreeMap<JobId, Option<Object>>,
) -> Result<(), Error> {
    for id in table.extras.identities.iter().map(|identity| identity.sequence) {
        let Some(original) = links.get(&id) else { continue };
        let mut sequence = run.txn.table(id, &Keys::NONE).await?;
        let Some(numbering) = sequence.extras.numbering else {
            return Err(Error::conflict(format!(
                "the table '{}' needs the sequence '{}', and a table has that name: rename it, and restore the sequence, too",
                table.name, sequence.name
            )));
        };
        // Another sequence of that name must not repeat the numbers of the restored rows.
        if let Some(original) = original {
            let next = |Position { last, is_called }| {
                (i128::from(last) * i128::from(numbering.increment.signum()), is_called)
            };
            let saved = Position::of(&Table::of(original, &[])?);
            if next(saved) > next(Position::of(&sequence)) {
                saved.checked(&sequence)?.store(&mut sequence);
                let catalog = run.txn.catalog().await?;
                catalog.read(id, &Keys::All);
                catalog.write(&sequence, &Keys::All);
            }
        }
        run.txn.set_referrer(id, table.id, true).await?;
    }
    Ok(())
}

/// Adds the foreign keys to tables of the cluster as `ALTER TABLE` does, so that all rows are checked.
async fn join_tables(
    run: &mut Run<'_>,
    table: &mut Table,
    links: &BTreeMap<JobId, Option<Object>>,
) -> Result<(), Error> {
    let keys = table.extras.foreign_keys.extract_if(.., |key| links.contains_key(&key.table));
    for ForeignKey { name, columns, table: id, referenced, rules } in Vec::from_iter(keys) {
        let parent = run.txn.table(id, &Keys::NONE).await?;
        let original = links.get(&id).and_then(Option::as_ref);
        let original = original.map(|original| Table::of(original, &[])).transpose()?;
        let new = NewForeignKey {
            name: Some(name),
            columns: names_at(table, &columns),
            table: parent.full_name(),
            referenced: names_at(original.as_ref().unwrap_or(&parent), &referenced),
            rules,
        };
        let added = add_foreign_key(run, table, &new).await;
        added.map_err(|error| match error.code() {
            SqlState::FOREIGN_KEY
            | SqlState::INVALID_FOREIGN_KEY
            | SqlState::TYPE_MISMATCH
            | SqlState::UNDEFINED_COLUMN => Error::conflict(format!(
                "{error}. So '{0}' is not restored: give '{1}' what it lacks, or rename it and restore '{1}', too",
                table.name, parent.name
            )),
            _ => error,
        })?;
        run.txn.catalog().await?.write(table, &Keys::NONE);
    }
    Ok(())
}

fn names_at(table: &Table, places: &[usize]) -> Vec<String> {
    places.iter().filter_map(|at| Some(table.columns.get(*at)?.name.clone())).collect()
}
