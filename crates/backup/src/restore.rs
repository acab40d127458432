//! Restores a backup. All entries are stored under new ids before anything gets its name. The nodes drop what gets none.

use std::collections::{BTreeMap, BTreeSet};

use cortado_protocol::backup::Heritage;
use cortado_protocol::catalog::{Object, RIGHTS, schema_of};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::entry::{Entry, Source};
use cortado_protocol::job::JobSpec;
use cortado_protocol::part::{PartId, PartKind};
use cortado_protocol::rights::Right;
use cortado_protocol::{Edge, JobId, SlotSet, home_slot};
use cortado_sdk::{Error, Requests, requests, terms};
use cortado_session::{Import, SavedKeys, Session, TABLE_OF_KEYS, follow_restore, restored_id};
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::Serialize;

use crate::entries;
use crate::index::{DATA, File, Index, Stream, Summary};
use crate::links::{Links, Needs, free_sequence_names};
use crate::repository::{AT_ONCE, Repository, Watcher};
use crate::selection::{Item, Selection, retain_with_belongings, some_of};

/// Entries of one file that are under way at the same time.
const ENTRIES_AT_ONCE: usize = 8;

/// What a restore has made.
#[derive(Debug, Serialize)]
pub struct Restored {
    /// The backup, with the objects that were restored.
    #[serde(flatten)]
    pub backup: Summary,
    /// The streams whose webhooks wait.
    pub paused: Vec<String>,
}

/// The schemas, roles and grants of a backup.
struct Rights {
    object: Object,
    /// Those that a partial restore needs.
    schemas: Option<BTreeSet<String>>,
}

/// How the objects fit into the cluster.
struct Fit {
    rights: Option<Rights>,
    links: Links,
    /// Whether all that the cluster had is restored.
    is_whole: bool,
}

/// Restores the backup with this id, or the newest one, into the cluster of an admin's session.
///
/// # Errors
/// [`Error::Conflict`] if a name is taken, unless the restore `skips_existing` ones, or if a table lacks what a default
/// or a foreign key needs. [`Error::Incomplete`] names a damaged or missing file.
pub async fn restore(
    cluster: &dyn Requests,
    session: &mut Session,
    (source, id): (&Repository, Option<&str>),
    selection: &Selection,
    skips_existing: bool,
    watcher: &dyn Watcher,
) -> Result<Restored, Error> {
    cluster.caller().may(Right::Operate)?;
    let id = source.chosen(id).await?.pop().unwrap_or_default();
    let mut index = source.index(&id).await.map_err(in_vain)?;
    selection.check(&format!("backup {id}"), &index.items())?;
    if index.is_partial && selection.only.is_empty() {
        watcher.warn(&format!("backup {id} was made with --only or --except; --backup ID --skip-existing adds the objects of another one"));
    }
    let (objects, names) = session.pin().await?;
    let existing = Vec::from_iter(
        objects.iter().map(Item::of_object).chain(Item::of_names(&names).map(|(item, _)| item)),
    );
    let rights = index.objects.extract_if(.., |object| object.owner == RIGHTS.0).next();
    let needs = Needs::of(&index);
    let (hidden, taken): (Vec<_>, Vec<_>) =
        narrow(&mut index, selection, &existing, rights.is_some())
            .into_iter()
            .partition(Item::is_hidden);
    match (taken.is_empty(), skips_existing) {
        (true, _) => {}
        (false, true) => watcher.warn(&format!(
            "these are not restored, because their names are taken: {}",
            some_of(&taken)
        )),
        (false, false) => {
            return Err(Error::conflict(format!(
                "a restore overwrites nothing, and the names of these exist in the cluster: {}. Drop or rename what has them, or add --only OWNER:NAME or --skip-existing",
                some_of(&taken)
            )));
        }
    }
    let links = needs.find(&index.objects, &objects, selection)?;
    if !hidden.is_empty() {
        watcher
            .warn("the rows of cortado_changes are left as they are, because the cluster has some");
    }
    let renamed = free_sequence_names(&mut index.objects, &existing, rights.is_some());
    renamed.iter().for_each(|warning| watcher.warn(warning));

    let items = index.items();
    let names = items.iter().flat_map(|item| item.views.iter().chain([&item.name]));
    let is_partial = index.is_partial || selection.is_partial();
    let schemas =
        is_partial.then(|| names.filter_map(|name| schema_of(name)).map(str::to_owned).collect());
    let rights = rights.map(|object| Rights { object, schemas });
    let fit = Fit { rights, links, is_whole: !is_partial && taken.is_empty() };
    let ids = new_ids(session, &index).await?;
    index.files.retain(|file| ids.contains_key(&file.job));
    store(cluster, source, &index.files, &ids, watcher).await.map_err(in_vain)?;
    let paused = index.streams.iter().filter(|stream| stream.heritage.has_webhooks);
    let paused = paused.map(|stream| stream.spec.plan_name.clone()).collect();
    let restored = Restored { backup: index.summary(id), paused };
    give_names(cluster, session, index, fit, ids, watcher).await.map_err(|error| {
        watcher.warn("some objects may be restored, each of them whole; --skip-existing restores the others");
        if error.is_stale() { Error::conflict("a name was taken during the restore, or the cluster has not heard from it for too long") } else { error }
    })?;
    let Summary { id, objects, .. } = &restored.backup;
    let note = requests::note("RESTORE", format!("backup {id}"), some_of(objects));
    requests::record(cluster, note).await.inspect(|warning| watcher.warn(warning));
    Ok(restored)
}

fn in_vain(error: Error) -> Error {
    match error {
        Error::Incomplete(why) => Error::incomplete(format!(
            "{why}, so nothing was restored; `cortado backup verify` says which backups are whole"
        )),
        other => other,
    }
}

/// Leaves the selected objects whose names are free. Returns the other selected ones.
fn narrow(
    index: &mut Index,
    selection: &Selection,
    existing: &[Item],
    has_schemas: bool,
) -> Vec<Item> {
    let mut taken = Vec::new();
    let mut stays = |item: Item| {
        let (is_selected, is_free) = (
            selection.has(&item),
            // Idempotency keys join those of the cluster.
            item.name == TABLE_OF_KEYS
                || !existing.iter().any(|present| present.collides_with(&item, has_schemas)),
        );
        taken.extend((is_selected && !is_free).then_some(item));
        is_selected && is_free
    };
    retain_with_belongings(&mut index.objects, &mut stays);
    index.streams.retain(|stream| stays(stream.item()));
    taken
}

/// The new id of each part and each stream.
async fn new_ids(session: &mut Session, index: &Index) -> Result<BTreeMap<JobId, JobId>, Error> {
    let of_stream = |stream: &Stream| (stream.spec.job, restored_id(stream.spec.job));
    let mut ids = BTreeMap::from_iter(index.streams.iter().map(of_stream));
    for (id, part) in index.parts() {
        let kind = if part.is_mask() { PartKind::Mask } else { PartKind::Rows };
        let new = PartId { kind, creates: id.has_loaded_blocks(), ..session.new_id().await? };
        ids.insert(id, new.job());
    }
    Ok(ids)
}

async fn store(
    cluster: &dyn Requests,
    source: &Repository,
    files: &[File],
    ids: &BTreeMap<JobId, JobId>,
    watcher: &dyn Watcher,
) -> Result<(), Error> {
    source.check_present(files, &source.0.list(DATA).await?)?;
    let (mut done, mut bytes) = (0, 0);
    // Streams expire while they wait. A seal or an end in their job logs would keep batches out.
    let phase_of = |file: &File| {
        if file.job.is_part() { 0 } else { 1 + u8::from(file.extent.edge == Edge::JOB) }
    };
    for phase in 0..3 {
        let due = files.iter().filter(|file| phase_of(file) == phase);
        let stored = stream::iter(due).map(|file| async move {
            let all = stream::iter(source.entries(file).await?).map(Ok);
            let store = |entry| entries::store(cluster, moved(entry, ids[&file.job], file));
            all.try_for_each_concurrent(ENTRIES_AT_ONCE, store).await.map(|()| file.bytes)
        });
        let mut stored = stored.buffer_unordered(AT_ONCE);
        while let Some(size) = stored.try_next().await? {
            (done, bytes) = (done + 1, bytes + size);
            watcher.progress(done, files.len(), bytes);
        }
    }
    Ok(())
}

/// An entry under another id. The slot of a block depends on that.
fn moved(mut entry: Entry, to: JobId, file: &File) -> Entry {
    let head = &mut entry.head;
    head.key.job = to;
    if to.is_part() {
        let home = home_slot(to, 0, head.key.number, file.extent.slots.len() as u8);
        (head.source, head.slots) = (Source::default(), SlotSet::one(home));
        head.deltas.iter_mut().for_each(|delta| delta.slot = home);
    }
    entry
}

async fn give_names(
    cluster: &dyn Requests,
    session: &mut Session,
    mut index: Index,
    Fit { rights, links, is_whole }: Fit,
    mut ids: BTreeMap<JobId, JobId>,
    watcher: &dyn Watcher,
) -> Result<(), Error> {
    // The order of the ids tells which snapshot is the last one.
    let first = session.new_id().await?;
    let mut new_objects = Vec::new();
    for (place, object) in (0..).zip(&mut index.objects) {
        let id = PartId { random: first.random.wrapping_add(place), ..first }.job();
        new_objects.push((std::mem::replace(&mut object.id, id), id));
        for part in object.content.iter_mut().flat_map(|content| &mut content.parts) {
            part.id = ids[&part.id];
        }
    }
    ids.extend(new_objects.iter().copied());
    let mut linked = ids.clone();
    linked.extend(links.iter().map(|(old, (present, _))| (*old, *present)));
    let mut all = Import {
        streams: index
            .streams
            .iter()
            .map(|own| (own.spec.job, own.spec.plan_name.clone()))
            .collect(),
        links: links.into_values().collect(),
        keys: SavedKeys { is_whole, ..SavedKeys::default() },
        ..Import::default()
    };
    for ((old, _), mut object) in new_objects.into_iter().zip(std::mem::take(&mut index.objects)) {
        follow_restore(&mut object, &linked)?.iter().for_each(|warning| watcher.warn(warning));
        match object.name == TABLE_OF_KEYS {
            true => all.keys.tables.push(object),
            false => all.objects.push((old, object)),
        }
    }
    all.keys.are_all = index.has_keys || !index.is_partial || !all.keys.tables.is_empty();
    let Some(Rights { object, schemas }) = &rights else {
        return name_objects(cluster, session, (all, index), &ids, watcher).await;
    };
    // First, so that no object is there without its schema and its grants.
    let warnings = session.import_rights(object, &ids, schemas.as_ref()).await?;
    warnings.iter().for_each(|warning| watcher.warn(warning));
    // After an error, a name may still come. The lists of the others end by themselves.
    name_objects(cluster, session, (all, index), &ids, watcher).await?;
    session.end_import(&ids.into_values().collect()).await
}

async fn name_objects(
    cluster: &dyn Requests,
    session: &mut Session,
    (all, index): (Import, Index),
    ids: &BTreeMap<JobId, JobId>,
    watcher: &dyn Watcher,
) -> Result<(), Error> {
    session.import(all).await?.iter().for_each(|warning| watcher.warn(warning));
    let created_ms = index.created_ms.unsigned_abs();
    for Stream { spec, rules, batches, heritage, .. } in index.streams {
        let age_ms =
            terms::now_ms().cast_unsigned().max(created_ms) - spec.job.unix_ms().min(created_ms);
        let heritage =
            Box::new(Heritage { jumps: heritage.jumps.with(batches, age_ms), ..heritage });
        cluster
            .ask(ClientRequest::Restore(rules, JobSpec { job: ids[&spec.job], ..spec }, heritage))
            .await?;
    }
    Ok(())
}
