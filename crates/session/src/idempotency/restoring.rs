//! Takes idempotency keys back with restored objects, in the commit that creates these.
//!
//! A key that the backup has keeps its promise. A later one goes, so that its script can make the change again. If its
//! transaction has also changed an object that stays, a repeat could be neither made nor skipped, and is refused.

use std::collections::{BTreeMap, BTreeSet};

use cortado_engine::sql::{Change, Duplicates, Query, StoredTable, quoted};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Keys, Object};
use cortado_sdk::Error;

use super::marks::{Restore, UNKNOWN, name_hash};
use super::table::{TABLE, keys_of, with_all_columns};
use crate::Run;
use crate::context::work::work_of;
use crate::tables::Table;

/// The names under which the queries read a caller's keys in the cluster and in the backup.
const PRESENT: &str = "\0present";
const SAVED: &str = "\0saved";
/// It stands for the marks of a key that one side lacks.
const ABSENT: &str = "#";

/// The idempotency keys of a backup.
#[derive(Debug, Default)]
pub struct SavedKeys {
    /// The tables of the callers, whose parts are stored.
    pub tables: Vec<Object>,
    /// Whether these are all that the cluster had.
    pub are_all: bool,
    /// Whether all objects of the backup are restored.
    pub is_whole: bool,
}

/// Lets the keys of all callers follow some objects, each given by its id in the backup and by its full name.
pub(crate) async fn restore_keys(
    run: &mut Run<'_>,
    saved: &SavedKeys,
    restored: &[(JobId, String)],
) -> Result<(), Error> {
    let catalog = run.txn.catalog().await?;
    let streams = catalog.names();
    let streams = streams.iter().filter(|name| name.state.has_data());
    let streams = BTreeSet::from_iter(streams.map(|name| name.id.stream));
    let mut restore =
        Restore { is_whole: saved.is_whole, has_keys: saved.are_all, ..Restore::default() };
    for (id, name) in restored {
        // Beside the restored object, a renamed one keeps what was sent to its new name.
        let is_gone = catalog.object(*id).is_none() && !streams.contains(id);
        restore.objects.extend(is_gone.then(|| id.to_string()));
        restore.objects.insert(name_hash(name));
    }
    let owners = catalog.named(TABLE).chain(&saved.tables).map(|table| table.owner.clone());
    for owner in BTreeSet::from_iter(owners) {
        let saved = match saved.tables.iter().find(|table| table.owner == owner) {
            Some(object) => Table::of(object, &[])?,
            None => Table::default(),
        };
        let present = keys_of(run, owner).await?;
        follow(run, &restore, present, &with_all_columns(saved)).await?;
    }
    Ok(())
}

/// Changes the keys of one caller. Keys that are added meanwhile concern none of the restored objects, so they don't conflict.
async fn follow(
    run: &mut Run<'_>,
    restore: &Restore,
    mut table: Table,
    saved: &Table,
) -> Result<(), Error> {
    let sources: BTreeMap<String, StoredTable> =
        [(PRESENT.to_owned(), table.stored()), (SAVED.to_owned(), saved.stored())].into();
    let [present, saved] = [PRESENT, SAVED].map(quoted);
    let same = "own.id = other.id AND own.place = other.place AND own.made = other.made";
    let [own, other] = ["own", "other"].map(|row| format!("coalesce({row}.marks, '{UNKNOWN}')"));
    // The marks in the cluster and those in the backup. Few such pairs differ.
    let pair = format!(
        "{own} || '|' || coalesce((SELECT min({other}) FROM {saved} AS other WHERE {same}), '{ABSENT}')"
    );
    let kept = "own.id, own.script, own.place, own.made, own.answers, own.job";
    let all = format!(
        "(SELECT {kept}, {pair} AS pair FROM {present} AS own UNION ALL \
         SELECT {kept}, '{ABSENT}|' || {own} FROM {saved} AS own ANTI JOIN {present} AS other ON {same}) AS own"
    );
    let pairs = work_of(&Query::generated(format!("SELECT DISTINCT pair FROM {all}")));
    let pairs = run.aside().reading(&sources).work_aside(pairs).await?.values(usize::MAX)?;
    let (mut removed, mut added) = (Vec::new(), Vec::new());
    for pair in pairs.into_iter().flatten().flatten() {
        let (present, saved) = pair.split_once('|').ok_or_else(Error::unexpected)?;
        let [present, saved] = [present, saved].map(|marks| (marks != ABSENT).then_some(marks));
        let new = restore.marks(present, saved);
        if new.as_deref() != present {
            removed.extend(present.map(|_| format!("'{pair}'")));
            added.extend(new.map(|new| format!("('{pair}', '{new}')")));
        }
    }
    if !removed.is_empty() {
        let condition = Some(format!("{pair} IN ({})", removed.join(", ")));
        let mut step =
            table.change(&Change { alias: "own".to_owned(), condition, ..Change::default() })?;
        step.sources.extend(sources.clone());
        step.searched = None;
        let written = run.aside().write(&mut table, step).await?;
        table.append(written.mask);
    }
    if !added.is_empty() {
        let rows = Query::generated(format!(
            "SELECT {kept}, fresh.marks FROM {all} JOIN (VALUES {}) AS fresh (pair, marks) ON own.pair = fresh.pair",
            added.join(", ")
        ));
        let mut step = table.new_rows(Default::default(), Vec::new(), rows).with(Duplicates::Keep);
        step.sources.extend(sources);
        let written = run.aside().write(&mut table, step).await?;
        table.append(written.rows);
    }
    if !removed.is_empty() || !added.is_empty() {
        run.txn.catalog().await?.write(&table, &Keys::All);
    }
    Ok(())
}
