//! One version of the catalog with the changes of a session, and what that session has read of it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cortado_protocol::JobId;
use cortado_protocol::catalog::{
    Access, Commit, Content, Edit, Footprint, Heading, Keys, Name, Note, Object, Transaction,
};
use cortado_protocol::outbox::OutboxStatus;
use cortado_protocol::part::Part;

use super::Listed;
use super::deferrals::Deferrals;
use super::is_running;
use super::objects::ObjectMap;
use super::table::Table;
use super::temporary::TemporaryTables;
use cortado_rights::Target;

/// Nobody else sees its changes before the commit.
#[derive(Clone, Debug, Default)]
pub(crate) struct CatalogTransaction {
    version: u64,
    is_provisional: bool,
    objects: ObjectMap,
    /// The changed objects as they were listed; `None` for a new one.
    listed: BTreeMap<JobId, Option<Object>>,
    /// What the comparison with those does not tell.
    edits: BTreeMap<JobId, Edit>,
    keys: TouchedKeys,
    /// What it has read `FOR UPDATE`, and not reserved yet.
    locks: Footprint,

    names: Arc<[Name]>,
    outboxes: Arc<BTreeMap<JobId, OutboxStatus>>,
    reads_names: bool,
    is_leased: bool,
    closes: Option<JobId>,
    /// What its commit records of its changes.
    pub(crate) notes: Vec<Note>,
    /// See [`Transaction::moves_notes`].
    pub(crate) moves_notes: Option<u64>,
    pub(crate) deferrals: Deferrals,
    /// The catalog learns nothing of these.
    pub(crate) temporary: TemporaryTables,
}

/// The keys that a transaction has read and written of tables, and the ids that it has read of streams.
#[derive(Clone, Debug, Default)]
pub(crate) struct TouchedKeys {
    reads: BTreeMap<JobId, Keys>,
    writes: BTreeMap<JobId, Keys>,
    stream_reads: BTreeMap<JobId, Keys>,
}

impl CatalogTransaction {
    /// A transaction that has done nothing yet.
    pub(crate) fn new(
        Listed { version, objects, names, outboxes, is_provisional, .. }: Listed,
    ) -> Self {
        Self { version, is_provisional, objects, names, outboxes, ..Self::default() }
    }

    /// The version that it has listed.
    pub(crate) const fn version(&self) -> u64 {
        self.version
    }

    /// Whether its list had no leader, so that other changes may get its version.
    pub(crate) const fn is_provisional(&self) -> bool {
        self.is_provisional
    }

    /// All objects of the catalog.
    pub(crate) fn objects(&self) -> impl Iterator<Item = &Object> {
        self.objects.values()
    }

    /// The object with an id.
    pub(crate) fn object(&self, id: JobId) -> Option<&Object> {
        self.objects.get(&id).or_else(|| Some(self.temporary.get(id)?.0))
    }

    /// Takes the contents that it lacks from a later list, as far as they are unchanged.
    pub(crate) fn complete(&mut self, later: &Listed) {
        let completed = |own: &Object| {
            let same = later.objects.get(&own.id).filter(|object| object.changed == own.changed)?;
            Some(Object { content: Some(same.content.clone()?), ..own.clone() })
        };
        let briefs = self.objects().filter(|own| own.content.is_none());
        self.objects.extend(Vec::from_iter(briefs.filter_map(completed)));
    }

    /// The objects of all owners with a name.
    pub(crate) fn named(&self, name: &str) -> impl Iterator<Item = &Object> {
        self.objects.named(name)
    }

    /// The objects that it has created or changed.
    pub(crate) fn changed(&self) -> impl Iterator<Item = &Object> {
        self.listed.keys().filter_map(|id| self.objects.get(id))
    }

    /// It depends on the definition of an object, and on these of its rows.
    pub(crate) fn read(&mut self, id: JobId, rows: &Keys) {
        if !matches!(self.listed.get(&id), Some(None)) && self.temporary.get(id).is_none() {
            self.keys.reads.entry(id).or_default().add(rows);
        }
    }

    /// The keys that it may have read of a table.
    pub(crate) fn keys_read(&self, id: JobId) -> Keys {
        self.keys.reads.get(&id).cloned().unwrap_or(Keys::All)
    }

    /// A new mask names rows with these keys. The ids of its own rows hold only if no other commit appends first.
    pub(crate) fn mask(&mut self, id: JobId, rows: &Keys) {
        if self.keys.writes.get(&id).is_some_and(|own| own.overlaps(rows)) {
            self.read(id, &Keys::All);
        }
    }

    /// It depends on the events of a stream that have these ids.
    pub(crate) fn read_stream(&mut self, stream: JobId, ids: &Keys) {
        self.keys.stream_reads.entry(stream).or_default().add(ids);
    }

    /// What another attempt will need, if it writes the streams that it has read.
    pub(crate) fn footprint(&self) -> Footprint {
        let streams = self
            .keys
            .stream_reads
            .iter()
            .map(|(stream, ids)| (*stream, Access::exclusive(ids.clone())));
        self.commit().footprint().into_iter().chain(streams).collect()
    }

    /// The statement reads these rows `FOR UPDATE`.
    pub(crate) fn lock(&mut self, id: JobId, rows: Keys) {
        self.locks.entry(id).or_default().add(&Access::exclusive(rows));
    }

    pub(crate) fn take_locks(&mut self) -> Footprint {
        std::mem::take(&mut self.locks)
    }

    /// Whether a stream takes events at its version.
    pub(crate) fn is_running(&self, stream: JobId) -> bool {
        is_running(&self.names, stream)
    }

    /// The outbox of a stream at its version.
    pub(crate) fn outbox(&self, stream: JobId) -> OutboxStatus {
        self.outboxes.get(&stream).copied().unwrap_or_default()
    }

    /// An outbox was opened after its version.
    pub(crate) fn note_opened(&mut self, stream: JobId, outbox: OutboxStatus) {
        Arc::make_mut(&mut self.outboxes).insert(stream, outbox);
    }

    /// The streams that may lack commits of its version.
    pub(crate) fn streams_behind(&self) -> Vec<JobId> {
        let is_behind =
            |outbox: &OutboxStatus| outbox.end.filter(|end| end.number > 0) > outbox.fence.taken;
        self.outboxes
            .iter()
            .filter(|(_, outbox)| is_behind(outbox))
            .map(|(stream, _)| *stream)
            .collect()
    }

    /// Its version has a lease.
    pub(crate) const fn note_lease(&mut self) {
        self.is_leased = true;
    }

    /// Whether a later list has the same rows and commits of events, of the relations that count; under a lease, also in the same parts.
    pub(crate) fn is_same(&self, later: &Listed, counts: impl Fn(Target<'_>) -> bool) -> bool {
        let is_alike = |(own, other): (&&Object, &&Object)| {
            let mut contents = own.content.iter().zip(&other.content).filter(|_| self.is_leased);
            (own.id, own.changed) == (other.id, other.changed)
                && contents.all(|(own, other)| own.parts == other.parts)
        };
        let [own, others] = [&self.objects, &later.objects].map(|objects| {
            Vec::from_iter(objects.values().filter(|object| counts((*object).into())))
        });
        let streams = later.names.iter().filter(|name| counts((*name).into()));
        let mut outboxes = streams.filter_map(|name| later.outboxes.get_key_value(&name.id.stream));
        own.len() == others.len()
            && own.iter().zip(&others).all(is_alike)
            && outboxes.all(|(stream, outbox)| outbox.end == self.outbox(*stream).end)
    }

    /// An earlier state of it. It still depends on all that it has read, because its caller has seen that.
    pub(crate) fn rewound(self, earlier: Self) -> Self {
        let keys = TouchedKeys { writes: earlier.keys.writes, ..self.keys };
        Self { keys, reads_names: self.reads_names, ..earlier }
    }

    /// Forgets its keys, so that those of the next member of a group can be told apart.
    pub(crate) fn take_keys(&mut self) -> TouchedKeys {
        std::mem::take(&mut self.keys)
    }

    /// Takes the keys of the earlier members back.
    pub(crate) fn add_keys(&mut self, earlier: TouchedKeys) {
        let own = std::mem::replace(&mut self.keys, earlier);
        let TouchedKeys { reads, writes, stream_reads } = &mut self.keys;
        for (all, own) in
            [(reads, own.reads), (writes, own.writes), (stream_reads, own.stream_reads)]
        {
            own.iter().for_each(|(id, keys)| all.entry(*id).or_default().add(keys));
        }
    }

    /// What it has read of the tables that it changes.
    pub(crate) fn changed_keys(&self) -> Footprint {
        let read = self.keys.writes.keys().map(|id| (*id, self.keys_read(*id)));
        read.filter(|(_, keys)| *keys != Keys::NONE)
            .map(|(id, keys)| (id, Access::exclusive(keys)))
            .collect()
    }

    pub(crate) const fn written_keys(&self) -> &BTreeMap<JobId, Keys> {
        &self.keys.writes
    }

    pub(crate) fn has_read(&self, table: JobId, keys: &Keys) -> bool {
        self.keys.reads.get(&table).is_some_and(|own| own.overlaps(keys))
    }

    /// Its streams and their views.
    pub(crate) fn names(&self) -> Arc<[Name]> {
        Arc::clone(&self.names)
    }

    /// It depends on which objects exist.
    pub(crate) const fn read_names(&mut self) {
        self.reads_names = true;
    }

    /// Its commit ends this resumable statement.
    pub(crate) const fn close(&mut self, writer: JobId) {
        self.closes = Some(writer);
    }

    /// Takes a new state of a table, in which these rows have changed.
    pub(crate) fn write(&mut self, table: &Table, rows: &Keys) -> &mut Edit {
        if let Some(on_commit) = table.temporary {
            self.temporary.put(table.object(), on_commit);
            return self.edits.entry(table.id).or_default();
        }
        self.keys.writes.entry(table.id).or_default().add(rows);
        self.put(table.object())
    }

    /// Removes all rows of a table.
    pub(crate) fn truncate(&mut self, table: &mut Table) {
        (table.content.parts, table.content.ranges, table.content.counters.fingerprint) =
            Default::default();
        let edit = self.write(table, &Keys::All);
        (edit.truncates, edit.frees_loads) = (true, true);
        self.read(table.id, &Keys::All);
    }

    /// Takes a new object, or a new state of one.
    pub(crate) fn put(&mut self, object: Object) -> &mut Edit {
        let id = object.id;
        if let Some((_, on_commit)) = self.temporary.get(id) {
            self.temporary.put(object, on_commit);
            return self.edits.entry(id).or_default();
        }
        self.listed.entry(id).or_insert_with(|| self.objects.get(&id).cloned());
        self.objects.insert(object);
        self.read(id, &Keys::NONE);
        self.edits.entry(id).or_default()
    }

    /// Drops an object.
    pub(crate) fn remove(&mut self, id: JobId) {
        if self.temporary.remove(id) {
            return;
        }
        self.listed.entry(id).or_insert_with(|| self.objects.get(&id).cloned());
        self.objects.remove(id);
        self.read(id, &Keys::NONE);
    }

    /// The parts of a table that it has written itself.
    pub(crate) fn own_parts(&self, table: &Table) -> Vec<Part> {
        let listed = self.listed.get(&table.id).map_or(self.objects.get(&table.id), Option::as_ref);
        let others = ids(&content_of(listed));
        let is_own = |part: &&Part| part.id.is_written() && !others.contains(&part.id);
        table.content.parts.iter().filter(is_own).copied().collect()
    }

    /// The objects that it has read or changed.
    pub(crate) fn touched(&self) -> impl Iterator<Item = JobId> {
        self.keys.reads.keys().copied()
    }

    /// Whether it has changed an object.
    pub(crate) fn has_changes(&self) -> bool {
        self.listed.iter().any(|(id, listed)| listed.is_some() || self.objects.get(id).is_some())
    }

    /// Its commit, without its events and without the numbers that name it.
    pub(crate) fn commit(&self) -> Transaction {
        // A snapshot has its moment, whatever becomes of the tables.
        let tables = BTreeMap::from_iter(
            self.touched().filter(|_| !self.is_leased).map(|id| (id, self.access(id))),
        );
        let reads = tables.iter().map(|(id, access)| (*id, access.read.stripes())).collect();
        let mut commit = Commit {
            snapshot: if self.is_provisional { Commit::PROVISIONAL } else { self.version },
            reads,
            reads_names: self.reads_names,
            closes: self.closes,
            ..Commit::default()
        };
        for (id, listed) in &self.listed {
            match self.objects.get(id) {
                Some(now) => commit.edits.push(self.edit(listed.as_ref(), now)),
                None => commit.drops.extend(listed.as_ref().map(|_| id)),
            }
        }
        let access = |(stream, read): (&JobId, &Keys)| {
            (*stream, Access { read: read.clone(), ..Access::default() })
        };
        Transaction {
            keys: self.keys.stream_reads.iter().map(access).chain(tables).collect(),
            is_leased: self.is_leased,
            notes: self.notes.clone(),
            moves_notes: self.moves_notes,
            ..commit.into()
        }
    }

    fn access(&self, id: JobId) -> Access {
        let [read, written] = [&self.keys.reads, &self.keys.writes]
            .map(|keys| keys.get(&id).cloned().unwrap_or_default());
        let mut access = Access { read, written };
        let old = self.listed.get(&id).and_then(|listed| listed.as_ref()?.content.as_ref());
        let new = self.objects.get(&id).and_then(|object| object.content.as_ref());
        let Some((old, new)) = old.zip(new) else { return access };
        // The rows of loads get their ids now, so any mask may name the wrong ones. A new definition may have other keys.
        if !old.loads.is_empty() {
            access.written = Keys::All;
        }
        if access.read != Keys::NONE && (!old.loads.is_empty() || old.definition != new.definition)
        {
            access.read = Keys::All;
        }
        access
    }

    fn edit(&self, listed: Option<&Object>, now: &Object) -> Edit {
        let (old, new) = (content_of(listed), content_of(Some(now)));
        let (old_ids, new_ids) = (ids(&old), ids(&new));
        let edit = self.edits.get(&now.id).cloned().unwrap_or_default();
        let is_same = listed.is_some_and(|object| object.name == now.name)
            && old.definition == new.definition;
        let heading = Heading {
            name: now.name.clone(),
            owner: now.owner.clone(),
            kind: now.kind,
            definition: new.definition,
        };
        Edit {
            object: now.id,
            creates: listed.is_none(),
            heading: (!is_same).then_some(heading),
            removed: old_ids.difference(&new_ids).copied().filter(|_| !edit.truncates).collect(),
            added: new.parts.into_iter().filter(|part| !old_ids.contains(&part.id)).collect(),
            written: self.access(now.id).written.stripes(),
            ranges: new.ranges,
            counted_from: old.counters,
            counted_to: new.counters,
            ..edit
        }
    }
}

fn content_of(object: Option<&Object>) -> Content {
    object.and_then(|object| object.content.clone()).unwrap_or_default()
}

fn ids(content: &Content) -> BTreeSet<JobId> {
    content.parts.iter().map(|part| part.id).collect()
}
