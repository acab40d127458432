//! Looks up the table, the stream or the view that a name of a query stands for.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use cortado_engine::sql::{
    AtSnapshot, CHANGED_BY, INPUT, SqlState, StoredColumn, StreamCut, StreamTable, TEMPORARY,
};
use cortado_protocol::catalog::{Keys, NameId, ObjectKind};
use cortado_protocol::part::{Part, PartKind};
use cortado_protocol::rights::Right;
use cortado_sdk::Error;
use cortado_stream::{hidden_columns, implied_columns};

use super::pins::{REPLACEMENTS, follow_view, resolve_plain_view};
use super::{Lookup, Planner};
use crate::input::{Copied, Input};
use crate::sources::{EVENTS_OF, Sources, StreamSource, view_name};
use crate::system::{Layout, Packed};
use crate::tables::Table;
use crate::views::named::OpenView;
use crate::{Kind, StatementContext, Transaction, local};

impl Planner {
    /// Adds what has a name to the sources. Returns whether there is such a thing.
    pub(super) async fn look_up(
        &mut self,
        txn: &mut Transaction,
        cx: StatementContext<'_>,
        name: &str,
        lookup: Lookup,
        sources: &mut Sources,
    ) -> Result<bool, Error> {
        match sources.pinned.get(name).copied() {
            Some(NameId { stream, view: None }) => {
                return add_stream(txn, name, &stream.to_string(), sources).await;
            }
            Some(pinned) => {
                return Ok(add_cached(txn, name, lookup, Some(pinned), sources)
                    || add_materialized(txn, name, Some(pinned), sources).await?);
            }
            None => {}
        }
        if let Some(change) = name.strip_prefix(CHANGED_BY) {
            let message = format!(
                "the WITH query '{change}' has no rows to read; a change needs RETURNING, and must stand before the changes that read it"
            );
            return Err(Error::coded(SqlState::UNSUPPORTED, message));
        }
        // Only what the caller owns hides a system relation.
        if let Some(layout) = Layout::named(name)
            && (name.contains('.') || txn.kind_of(&format!("{}:{name}", txn.me())).await?.is_none())
        {
            let Packed { table, blocks } = Box::pin(self.packed(txn, cx, layout, sources)).await?;
            txn.keep_private(blocks);
            sources.add_private(name, table);
            sources.full_names.insert(name.to_owned(), layout.full_name());
            return Ok(true);
        }

        if let Some(at) = AtSnapshot::of(name) {
            return Box::pin(add_member(txn, cx, at, sources)).await.map(|()| true);
        }
        if let Some(Input::Blocks(rows)) = cx.env.input.clone().filter(|_| name == INPUT) {
            sources.add_private(name, input_table(txn, name, &rows).await?.stored());
            return Ok(true);
        }
        if name.starts_with(TEMPORARY)
            && let Some(table) = txn.temporary().named(name)
        {
            let table = Table::of(table, &[])?;
            sources.add_private(name, cx.original(table.id).unwrap_or(&table).stored());
            return Ok(true);
        }
        let alias = cx.alias.filter(|(alias, _)| *alias == name).map(|(_, stream)| stream);
        if let Some(stream) = alias.or_else(|| name.strip_prefix(EVENTS_OF)) {
            return add_stream(txn, name, stream, sources).await;
        }
        if add_cached(txn, name, lookup, None, sources) {
            return Ok(true);
        }
        if let Some(object) = txn.resolve_public(name).await?.filter(|object| object.exists) {
            match object.kind {
                ObjectKind::Table => {
                    let table = txn.table(object.id, &Keys::NONE).await?;
                    let stored = cx.original(table.id).unwrap_or(&table).stored();
                    sources.catalog.stored.insert(name.to_owned(), stored);
                    sources.tables.insert(name.to_owned(), table);
                }
                ObjectKind::Snapshot => return Ok(false),
                ObjectKind::View => {
                    let view = Box::pin(resolve_plain_view(txn, object.id)).await?;
                    sources.catalog.queries.insert(name.to_owned(), view.query);
                    sources.pinned.extend(view.ids);
                }
            }
            sources.full_names.insert(name.to_owned(), object.full_name());
            return Ok(true);
        }
        Ok(txn.port().is_some()
            && (add_stream(txn, name, name, sources).await?
                || add_materialized(txn, name, None, sources).await?))
    }
}

/// Adds the materialized view that the cache has under a name, unless a plain view has `pinned` another one.
pub(crate) fn add_cached(
    txn: &Transaction,
    name: &str,
    lookup: Lookup,
    pinned: Option<NameId>,
    sources: &mut Sources,
) -> bool {
    let Some(port) = txn.port() else { return false };
    let is_meant = |open: &Arc<OpenView>| {
        lookup == Lookup::Cached && pinned.is_none_or(|pinned| pinned == open.name_id())
    };
    let Some(view) = txn.shared().views.get(port.caller(), name).filter(is_meant) else {
        txn.shared().views.forget(port.caller(), name);
        return false;
    };
    sources.is_cached = true;
    add_view(sources, name, view);
    true
}

/// Adds the materialized view that a plain view has `pinned`, or else the one with a name.
async fn add_materialized(
    txn: &mut Transaction,
    name: &str,
    pinned: Option<NameId>,
    sources: &mut Sources,
) -> Result<bool, Error> {
    let (port, mut opened) = (Arc::clone(&txn.remote()?.port), None);
    // A successor may just have taken the view's place.
    for _ in 0..REPLACEMENTS {
        let found = match pinned {
            Some(NameId { stream, view: Some(view) }) => {
                follow_view(txn, stream, view, name).await?
            }
            _ => txn.streams().await?.1.view(view_name(name)),
        };
        let Some(named) = found else { break };
        opened = named.open(&*port).await?.map(|view| (named, view));
        if opened.is_some() {
            break;
        }
        txn.remote()?.forget_streams();
    }
    let Some((named, view)) = opened else { return Ok(false) };
    let full_name = if name == named.name() { named.full_name() } else { name.to_owned() };
    sources.full_names.insert(name.to_owned(), full_name);
    if view.stream.is_running() && view_name(name) == name && named.is_called(name) {
        txn.shared().views.insert(port.caller(), name, Arc::clone(&view));
    }
    add_view(sources, name, view);
    Ok(true)
}

/// Adds a stream to the sources, under a name of the query.
pub(crate) async fn add_stream(
    txn: &mut Transaction,
    name: &str,
    stream: &str,
    sources: &mut Sources,
) -> Result<bool, Error> {
    let (port, directory) = txn.streams().await?;

    let Some(stream) = directory.readable_stream(&*port, stream).await? else {
        return Ok(false);
    };
    let (schema, schema_set) = stream.complete_schema(&*port).await?;
    let has_windows = !schema.plan.has_columns();
    let (columns, time) = if has_windows {
        let [_, time, _] = implied_columns();
        (implied_columns().into(), Some(time.name))
    } else {
        (schema.columns.typed(), schema.columns.time().map(str::to_owned))
    };
    let hidden = hidden_columns().into_iter().filter(|_| name.starts_with(EVENTS_OF));
    let table = StreamTable {
        name: name.to_owned(),
        owner: stream.listed.owner.clone(),
        job: stream.job(),
        slots: schema.slots,
        columns: columns.into_iter().chain(hidden).collect(),
        time,
        has_windows,
        cut: StreamCut::default(),
    };
    let full_name = if name == stream.name { &stream.listed.full } else { name };
    sources.full_names.insert(name.to_owned(), full_name.to_owned());
    sources.catalog.streams.insert(name.to_owned(), table);
    let retention_ms =
        schema.plan.with_options(&schema.columns).map_err(Error::incomplete)?.retention_ms();
    sources.streams.insert(name.to_owned(), StreamSource { stream, schema_set, retention_ms });
    Ok(true)
}

/// The rows of a `COPY` as a table that only this session has.
async fn input_table(txn: &mut Transaction, name: &str, copied: &Copied) -> Result<Table, Error> {
    let (id, width) = (txn.new_id().await?.with(PartKind::Rows), copied.fields.len());
    let mut part = Part { id, slots: local::SLOTS, width: width as u16, ..Part::default() };
    let mut blocks = BTreeMap::new();
    for (tally, block) in &copied.blocks {
        local::add_block(&mut part, &mut blocks, *tally, block.clone());
    }
    txn.keep_private([(id, blocks)].into());
    // The list of the columns may have a name twice.
    let columns = copied.fields.iter().zip(1..);
    let columns =
        columns.map(|(field, at)| StoredColumn::new(format!("#{at}"), field.ty)).collect();
    let mut table = Table { name: name.to_owned(), owner: txn.me(), columns, ..Table::default() };
    table.append(part);
    Ok(table)
}

/// Adds a member of a snapshot to the sources of a query.
async fn add_member(
    txn: &mut Transaction,
    cx: StatementContext<'_>,
    at: AtSnapshot<'_>,
    sources: &mut Sources,
) -> Result<(), Error> {
    let listed =
        txn.snapshot_named(at.snapshot).await?.ok_or_else(|| no_such_snapshot(at.snapshot))?;
    let snapshot = match sources.snapshots.entry(listed.id) {
        Entry::Occupied(open) => open.into_mut(),
        Entry::Vacant(place) => place.insert(txn.open_snapshot(&listed).await?),
    };
    let (key, full_name) = (at.to_string(), listed.full_name());
    let member = snapshot.find(&txn.me(), at)?;
    // The events of a stream are no more open in a snapshot than now.
    if let Some(port) = txn.port().filter(|_| member.kind == Kind::Stream) {
        port.caller().may(Right::Submit)?;
    }
    if let Some(why) = &member.failure {
        return Err(Error::Ended(why.clone().reworded(|why| {
            format!("the snapshot '{}' lacks the view '{}': {why}", listed.name, member.name)
        })));
    }
    for warning in &member.warnings {
        cx.warn(&format!("at the snapshot '{}', {warning}", listed.name));
    }
    match member.query_at(&full_name) {
        Some(query) => drop(sources.catalog.queries.insert(key.clone(), query)),
        None => {
            drop(sources.catalog.stored.insert(key.clone(), snapshot.table(member, &key).stored()))
        }
    }
    sources
        .full_names
        .insert(key, AtSnapshot { name: member.full_name(), snapshot: &full_name }.to_string());
    Ok(())
}

fn add_view(sources: &mut Sources, name: &str, open: Arc<OpenView>) {
    sources.catalog.views.insert(name.to_owned(), open.view.table(name));
    sources.views.insert(name.to_owned(), open);
}

pub(crate) fn no_such_snapshot(name: &str) -> Error {
    Error::coded(
        SqlState::UNDEFINED_OBJECT,
        format!("there is no snapshot '{name}'; SHOW SNAPSHOTS lists yours"),
    )
}
