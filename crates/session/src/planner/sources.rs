//! What the names of a statement stand for, and the reading of its streams at one cut each.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use cortado_engine::sql::{Catalog, Hosted, StoredTable};
use cortado_engine::view::{Having, Ranges};
use cortado_protocol::JobId;
use cortado_protocol::catalog::NameId;
use cortado_protocol::outbox::PROBES;
use cortado_protocol::view::{KeyRange, LookUp, PageRequest, Snapshot, ViewRequest, ViewResponse};
use cortado_sdk::Error;

use super::{copies, gaps};
use crate::listener::{Event, Listener};
use crate::shared::Reach;
use crate::streams::outbox;
use crate::system::Known;
use crate::tables::Table;
use crate::transaction::stored_snapshot;
use crate::views::named::{NamedStream, OpenView, StreamSchema};
use crate::views::pages::Pages;
use crate::views::{late, requests};
use crate::{StatementContext, Transaction};
use cortado_rights::Principal;

/// Before the name of a stream, this names its events with their hidden columns.
pub(crate) const EVENTS_OF: &str = "#events of ";
/// Before the name of a view, this names its rows with those that `HAVING` hides.
pub(crate) const KEYS_OF: &str = "#keys of ";

/// The name of the view that a name of a query reads.
pub(crate) fn view_name(name: &str) -> &str {
    name.strip_prefix(KEYS_OF).unwrap_or(name)
}

const HIDDEN_WARNING: &str =
    "a view reads data that may lack rows, or be out of date; a query by the view's owner says why";

const HIDDEN_FAILURE: &str =
    "a view reads rows that lack events; a query by the view's owner says why";

/// Hosts fetch so many bytes of tables to join them with a smaller view.
const JOINED_BYTES: u64 = 4 << 20;

/// Where the rows of views are read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ViewRows {
    /// The session fetches their pages.
    Fetched,
    /// The hosts of their shards scan them, if that pays.
    AtHosts,
}

/// The files, tables, streams and views of a statement, by the names that it gives them.
#[derive(Default)]
pub(crate) struct Sources {
    pub(crate) catalog: Catalog,
    /// The folder from which the files are named.
    pub(crate) root: PathBuf,
    /// The tables of the catalog. The transaction does not depend on their rows until there is a plan.
    pub(crate) tables: BTreeMap<String, Table>,
    pub(crate) streams: BTreeMap<String, StreamSource>,
    pub(crate) views: BTreeMap<String, Arc<OpenView>>,
    /// For each name, the one that means the same to all callers.
    pub(crate) full_names: BTreeMap<String, String>,
    /// The names by which plain views read streams and materialized views, and what these stand for.
    pub(crate) pinned: BTreeMap<String, NameId>,
    /// The keys that plain views read with the rights of their owners.
    pub(crate) delegated: BTreeMap<String, Delegated>,
    /// Whether a reader names a stream without a grant.
    pub(crate) reads_ungranted_events: bool,
    /// Whether a view was taken from the cache.
    pub(crate) is_cached: bool,
    /// Whether there is a table whose rows only this session has.
    pub(crate) has_private: bool,
    /// The snapshots whose manifests are fetched.
    pub(crate) snapshots: BTreeMap<JobId, stored_snapshot::Snapshot>,
    /// The member of a snapshot whose whole events are wanted.
    pub(crate) copied: Option<stored_snapshot::Member>,
    /// What its system relations show.
    pub(crate) known: Option<Arc<Known>>,
}

/// A source of a plain view that runs with the rights of its owner.
pub(crate) struct Delegated {
    pub(crate) name: String,
    pub(crate) principal: Principal,
    /// Whether the caller must learn nothing of it but the view's rows.
    pub(crate) hides: bool,
}

/// What a statement has read of its streams.
#[derive(Default)]
pub(crate) struct Read {
    cuts: Vec<(NamedStream, Arc<Snapshot>)>,
    /// By the name of their view.
    pub(crate) pages: BTreeMap<String, Pages>,
}

/// A stream whose events a statement reads.
pub(crate) struct StreamSource {
    pub(crate) stream: NamedStream,
    /// The schema set that has the columns in the catalog.
    pub(crate) schema_set: u32,
    pub(crate) schema: StreamSchema,
}

impl StreamSource {
    /// The ids of the events that a plan needs under a name, if it lists them and the stream can tell their times.
    fn ids(&self, name: &str, ranges: &Ranges) -> Option<Vec<String>> {
        let StreamSchema { plan, columns, .. } = &self.schema;
        if plan.has_horizon() || !plan.has_columns() || !self.stream.is_running() {
            return None;
        }
        // The id is the first hidden column.
        let ids =
            ranges.listed(name, columns.iter().len()).map(|ids| ids.iter().cloned().collect());
        ids.or_else(|| plan.ids_of_keys(columns, |place| ranges.listed(name, place), PROBES))
    }
}

impl Sources {
    /// The name that a key stands for.
    pub(crate) fn name_of<'s>(&'s self, key: &'s str) -> &'s str {
        self.delegated.get(key).map_or(key, |source| &source.name)
    }

    /// See [`Delegated::hides`].
    pub(crate) fn hides(&self, key: &str) -> bool {
        self.delegated.get(key).is_some_and(|source| source.hides)
    }

    /// Passes the warnings about a source on. Of a hidden one, the caller only learns that there are some.
    pub(crate) fn warn_of(
        &self,
        key: &str,
        listener: &dyn Listener,
        warnings: impl IntoIterator<Item = String>,
    ) {
        for warning in warnings {
            if self.hides(key) {
                return listener.tell(Event::Warning(HIDDEN_WARNING));
            }
            listener.tell(Event::Warning(&warning));
        }
    }

    /// Adds a table whose rows only this session has.
    pub(crate) fn add_private(&mut self, name: &str, table: StoredTable) {
        self.catalog.stored.insert(name.to_owned(), table);
        self.has_private = true;
    }

    /// Whether there are views, and nothing that needs a job.
    pub(crate) fn has_only_views(&self) -> bool {
        let Catalog { files, stored, streams, views, .. } = &self.catalog;
        !views.is_empty() && files.is_empty() && stored.is_empty() && streams.is_empty()
    }

    /// The only source, if that is a materialized view in which a plan looks keys up.
    pub(crate) fn sole_view(&self, ranges: &Ranges) -> Option<(&String, &Arc<OpenView>)> {
        let (name, view) = self.views.first_key_value()?;
        (self.views.len() == 1 && self.catalog.stored.is_empty() && ranges.is_by_key(name))
            .then_some((name, view))
    }

    /// Whether there are files or events.
    pub(crate) fn needs_job(&self) -> bool {
        !self.catalog.files.is_empty() || !self.catalog.streams.is_empty()
    }

    /// The streams that are named, or whose views are.
    pub(crate) fn all_streams(&self) -> BTreeMap<JobId, NamedStream> {
        let named = self.streams.values().map(|source| &source.stream);
        let all = named.chain(self.views.values().map(|view| &view.named.stream));
        all.map(|stream| (stream.job(), stream.clone())).collect()
    }

    /// Takes one snapshot of each stream, puts its cut into the catalog, and fetches the pages that the plan needs
    /// of each view, unless the hosts are to scan these. Returns `None` if the statement has to begin again.
    pub(crate) async fn read(
        &mut self,
        txn: &mut Transaction,
        cx: StatementContext<'_>,
        ranges: &Ranges,
        rows: ViewRows,
    ) -> Result<Option<Read>, Error> {
        self.views.values().try_for_each(|view| txn.check_views_of(view.named.stream.job()))?;
        let mut ids = self.listed_ids(txn, ranges);
        if cx.needs_one_moment() || !ids.is_empty() {
            txn.pin(&self.all_streams()).await?;
        }
        let (mut pages, mut taken) = (BTreeMap::new(), Vec::new());
        for (job, stream) in self.all_streams() {
            let (mut times, mut found) = (self.times_of(job, ranges), None);
            // The search comes after the pin, so it has all its events. After a checkpoint, no pin is narrowed.
            if let Some(ids) = ids.remove(&job).filter(|_| txn.has_pin(job)) {
                let of_ids = outbox::times_of(&*txn.remote()?.port, job, ids).await?;
                let both = times.start.max(of_ids.start)..times.end.min(of_ids.end);
                // An empty range narrows no pin.
                times = if both.is_empty() { 0..1 } else { both };
            }
            let is_look_up = self.views_of(job).all(|(name, _)| ranges.is_by_key(name));
            if times.is_empty() && is_look_up {
                found = self.snapshot(txn, cx, &stream, &Reach::Keys).await?;
                found = self.fetch_pages(txn, cx, ranges, job, found, &mut pages).await?;
            }
            // The keys may be those of a repair.
            if found.is_none() {
                found = self.snapshot(txn, cx, &stream, &Reach::Times(times)).await?;
                let is_hosted =
                    match found.as_ref().filter(|_| rows == ViewRows::AtHosts && !is_look_up) {
                        Some(snapshot) => {
                            self.leave_to_hosts(txn, ranges, &stream, snapshot.id).await?
                        }
                        None => false,
                    };
                if !is_hosted {
                    found = self.fetch_pages(txn, cx, ranges, job, found, &mut pages).await?;
                }
            }
            let Some(snapshot) = found else { return Ok(None) };
            taken.push((stream, snapshot));
        }
        let is_simple =
            !cx.needs_one_moment() && taken.len() == 1 && self.catalog.stored.is_empty();
        if !txn.is_moment(&taken, is_simple).await? {
            return Ok(None);
        }
        for (stream, snapshot) in &taken {
            self.check_whole(txn, stream.job(), snapshot, ranges).await?;
            self.set_cut(stream.job(), snapshot);
        }
        self.catalog
            .streams
            .values_mut()
            .try_for_each(|table| txn.add_own_events(table.job, &mut table.cut))?;
        Ok(Some(Read { cuts: taken, pages }))
    }

    /// The ids of the needed events, for the streams of which a plan lists them.
    fn listed_ids(&self, txn: &Transaction, ranges: &Ranges) -> BTreeMap<JobId, Vec<String>> {
        let ids = |job: JobId| {
            if txn.has_own_events(job) || self.events_of(job).any(|(name, _)| self.hides(name)) {
                return None;
            }
            let by_name = self.events_of(job).map(|(name, source)| source.ids(name, ranges));
            Some((job, by_name.collect::<Option<Vec<_>>>()?.concat()))
        };
        self.streams.values().filter_map(|source| ids(source.stream.job())).collect()
    }

    /// Fails if a row that is read of a stream's views lacks an event. A `DELETE` from a view needs only the keys.
    async fn check_whole(
        &self,
        txn: &mut Transaction,
        job: JobId,
        snapshot: &Snapshot,
        ranges: &Ranges,
    ) -> Result<(), Error> {
        for (key, open) in self.views_of(job) {
            let Some(range) = ranges.keys(key).filter(|_| !key.starts_with(KEYS_OF)) else {
                continue;
            };
            let unmatched = copies::unmatched(txn, open).await?;
            let name = self.name_of(key);
            let whole = gaps::check_whole(name, open, snapshot, range);
            whole.and(gaps::check_matched(name, &open.view, unmatched, range)).map_err(
                |error| {
                    if self.hides(key) { Error::coded(error.code(), HIDDEN_FAILURE) } else { error }
                },
            )?;
        }
        Ok(())
    }

    /// Takes the snapshot of one stream. Returns `None` if the statement has to begin again.
    async fn snapshot(
        &self,
        txn: &mut Transaction,
        cx: StatementContext<'_>,
        stream: &NamedStream,
        reach: &Reach,
    ) -> Result<Option<Arc<Snapshot>>, Error> {
        let wanted: Vec<_> = self.views_of(stream.job()).map(|(_, view)| view.named.id).collect();
        let snapshot = txn.cut(stream, &wanted, reach, cx.listener).await?;
        Ok(snapshot.filter(|snapshot| self.fits(stream.job(), snapshot)))
    }

    /// Whether the hosts of their shards scan the views.
    pub(crate) fn are_views_hosted(&self) -> bool {
        self.catalog.views.values().any(|view| view.hosted.is_some())
    }

    /// Puts the hosts of all views into the catalog, if a transient query can scan them there and moves less that way. Returns
    /// whether it has.
    async fn leave_to_hosts(
        &mut self,
        txn: &mut Transaction,
        ranges: &Ranges,
        stream: &NamedStream,
        snapshot: u64,
    ) -> Result<bool, Error> {
        let (port, job) = (Arc::clone(&txn.remote()?.port), stream.job());
        let is_transient =
            self.catalog.files.is_empty() && !self.has_private && !port.caller().name.is_empty();
        let is_unfiltered = self.views.keys().any(|name| name.starts_with(KEYS_OF));
        if !is_transient || is_unfiltered || self.all_streams().len() > 1 {
            return Ok(false);
        }
        let (mut all, mut pages, mut bytes) = (BTreeMap::new(), 0, 0);
        for (name, view) in &self.views {
            let Some(range) = ranges.keys(name).cloned() else { continue };
            let is_scanned = !ranges.is_by_key(name);
            let first = PageRequest { snapshot, view: view.named.id, range, from: Vec::new() };
            let Some((ViewResponse::Shards(Some(shards)), _)) =
                requests::ask(&*port, job, ViewRequest::Shards(first)).await?
            else {
                return Ok(false);
            };
            if is_scanned {
                (pages, bytes) = (pages.max(shards.pages), bytes + shards.bytes);
            }
            all.insert(name, Box::new(Hosted { job, owner: stream.listed.owner.clone(), shards }));
        }
        let joined: u64 = self
            .catalog
            .stored
            .values()
            .flat_map(|table| &table.loads)
            .map(|load| load.bytes)
            .sum();
        // The rows of one page are computed at once, without a place in any queue.
        if pages > 1 && joined <= bytes.max(JOINED_BYTES) {
            self.catalog.views.iter_mut().for_each(|(name, view)| view.hosted = all.remove(name));
        }
        Ok(self.are_views_hosted())
    }

    /// Adds the pages of a stream's views. Returns their snapshot, unless that has expired.
    async fn fetch_pages(
        &self,
        txn: &mut Transaction,
        cx: StatementContext<'_>,
        ranges: &Ranges,
        job: JobId,
        snapshot: Option<Arc<Snapshot>>,
        pages: &mut BTreeMap<String, Pages>,
    ) -> Result<Option<Arc<Snapshot>>, Error> {
        let Some(snapshot) = snapshot else { return Ok(None) };
        let port = &Arc::clone(&txn.remote()?.port);
        for (name, view) in self.views_of(job) {
            let Some(wanted) = look_up_of(ranges, name, view) else {
                pages.insert(name.clone(), Pages::default());
                continue;
            };
            let having = if name.starts_with(KEYS_OF) { Having::Ignored } else { Having::Applies };
            let early =
                txn.early_page(&snapshot, &wanted).filter(|_| matches!(having, Having::Applies));
            let LookUp { range, columns } = wanted;
            let first =
                PageRequest { snapshot: snapshot.id, view: view.named.id, range, from: Vec::new() };
            let Some(fetched) =
                Pages::fetch(port, job, having, Some(columns), (first, early), cx.folder()).await?
            else {
                return Ok(None);
            };
            pages.insert(name.clone(), fetched);
        }
        Ok(Some(snapshot))
    }

    fn views_of(&self, job: JobId) -> impl Iterator<Item = (&String, &Arc<OpenView>)> + Send {
        self.views.iter().filter(move |(_, view)| view.named.stream.job() == job)
    }

    fn events_of(&self, job: JobId) -> impl Iterator<Item = (&String, &StreamSource)> {
        self.streams.iter().filter(move |(_, source)| source.stream.job() == job)
    }

    /// The times of the events that a plan reads of a stream, under any of its names.
    fn times_of(&self, job: JobId, ranges: &Ranges) -> Range<i64> {
        let times = self.events_of(job).map(|(name, _)| ranges.times(name));
        times.reduce(|a, b| a.start.min(b.start)..a.end.max(b.end)).unwrap_or_default()
    }

    /// Whether the names still mean what the catalog says. A newer stream may have the name of an ended one.
    pub(crate) fn fits(&self, job: JobId, snapshot: &Snapshot) -> bool {
        let is_altered = self
            .events_of(job)
            .next()
            .is_some_and(|(_, source)| source.schema_set != snapshot.schema_set);
        !(is_altered || self.is_cached && snapshot.ended)
    }

    pub(crate) fn set_cut(&mut self, job: JobId, snapshot: &Snapshot) {
        for table in self.catalog.streams.values_mut().filter(|table| table.job == job) {
            table.cut = snapshot.into();
        }
        for (name, table) in &mut self.catalog.views {
            if self.views.get(name).is_some_and(|view| view.named.stream.job() == job) {
                table.cut = snapshot.into();
            }
        }
    }

    /// Names the cuts, and warns of what the answer lacks.
    pub(crate) fn tell(&self, read: &Read, ranges: &Ranges, listener: &dyn Listener) {
        for (stream, snapshot) in &read.cuts {
            self.tell_of(stream, snapshot, ranges, listener);
        }
    }

    fn tell_of(
        &self,
        stream: &NamedStream,
        snapshot: &Snapshot,
        ranges: &Ranges,
        listener: &dyn Listener,
    ) {
        let of_events = self.events_of(stream.job()).map(|(key, _)| key);
        let keys = of_events.chain(self.views_of(stream.job()).map(|(key, _)| key));
        // The times of all these keys decide some warnings.
        let key = keys.max_by_key(|key| self.hides(key)).map_or("", String::as_str);
        if !self.hides(key) {
            listener.tell(Event::Cut {
                stream: &stream.name,
                cut: &snapshot.cut,
                batches: snapshot.batches,
            });
        }
        let replaced = stream.is_replaced.then(|| {
            format!(
                "this reads the stream \"{}\", and no events of the one that has the name '{}' now",
                stream.job(),
                stream.name
            )
        });
        let of_views = self.views_of(stream.job()).filter_map(|(name, open)| {
            Some(lacks_of_view(view_name(self.name_of(name)), open, snapshot, ranges.keys(name)?))
        });
        let of_events =
            lacks_of_stream(&stream.name, snapshot, &self.times_of(stream.job(), ranges));
        self.warn_of(
            key,
            listener,
            replaced.into_iter().chain(of_views.flatten()).chain(of_events),
        );
    }
}

/// What a plan reads of the view with a name, if anything.
pub(crate) fn look_up_of(ranges: &Ranges, name: &str, open: &OpenView) -> Option<LookUp> {
    let columns = (0..open.view.columns().len()).filter(|at| ranges.has_column(name, *at));
    Some(LookUp { range: ranges.keys(name)?.clone(), columns: columns.collect() })
}

/// Sentences about what some rows of a view lack.
pub(crate) fn lacks_of_view(
    name: &str,
    OpenView { named, view, .. }: &OpenView,
    snapshot: &Snapshot,
    range: &KeyRange,
) -> Vec<String> {
    let status = snapshot.views.iter().filter(|status| status.id == named.id);
    let gaps = status.flat_map(|status| gaps::of_view(name, view, status, range));
    let unknown = snapshot.unknown.get(&named.id).into_iter().flatten();
    let unknown = unknown.filter_map(|columns| gaps::of_columns(name, view, columns, range));
    gaps.chain(unknown).chain(late::of_view(name, view, range, snapshot)).collect()
}

/// Sentences about what the events of some times lack.
pub(crate) fn lacks_of_stream(name: &str, snapshot: &Snapshot, times: &Range<i64>) -> Vec<String> {
    let late = late::of_stream(name, times, snapshot);
    gaps::of_stream(name, snapshot, times).into_iter().chain(late).collect()
}
