//! Looks up the table, the stream or the view that a name of a query stands for.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_engine::Field;
use cortado_engine::sql::{
    AtSnapshot, CHANGED_BY, INPUT, LETTERS_OF, SqlState, StreamCut, StreamTable, TEMPORARY,
};
use cortado_protocol::catalog::{Keys, NameId, ObjectKind};
use cortado_protocol::part::{Part, PartKind};
use cortado_protocol::rights::Role;
use cortado_sdk::Error;
use cortado_stream::{hidden_columns, implied_columns};

use super::changes::add_changes;
use super::definers::add_plain_view;
use super::pins::{REPLACEMENTS, follow_view};
use super::snapshots::add_member;
use super::sources::{Delegated, EVENTS_OF, Sources, StreamSource, view_name};
use super::wanted::{Wanted, may_query_events};
use super::{Lookup, Planner};
use crate::context::input::{Copied, Input};
use crate::system::{Layout, Packed, Sheet, open_letters, row_of_sequence};
use crate::tables::Table;
use crate::transaction::relation::Relation;
use crate::transaction::rights::Outer;
use crate::views::named::OpenView;
use crate::{Kind, StatementContext, Transaction, local};

impl Planner {
    /// Adds what has a key to the sources. Returns whether there is such a thing.
    pub(super) async fn look_up(
        &mut self,
        txn: &mut Transaction,
        cx: StatementContext<'_>,
        key: &str,
        lookup: Lookup,
        sources: &mut Sources,
    ) -> Result<bool, Error> {
        let (name, outer) = begin_lookup(txn, cx, key, sources).await?;
        let found = self.add(txn, cx, Wanted::new(cx, key, &name), lookup, sources).await;
        outer.into_iter().for_each(|outer| txn.act_as_before(outer));
        found
    }

    async fn add(
        &mut self,
        txn: &mut Transaction,
        cx: StatementContext<'_>,
        wanted @ Wanted { key, name, .. }: Wanted<'_>,
        lookup: Lookup,
        sources: &mut Sources,
    ) -> Result<bool, Error> {
        match sources.pinned.get(key).copied() {
            Some(NameId { stream, view: None }) => {
                return add_stream(txn, Wanted { name: &stream.to_string(), ..wanted }, sources)
                    .await;
            }
            Some(pinned) => {
                return Ok(add_cached(txn, wanted, lookup, sources).await?
                    || add_materialized(txn, wanted, Some(pinned), sources).await?);
            }
            None => {}
        }
        if let Some(change) = name.strip_prefix(CHANGED_BY) {
            let message = format!(
                "the WITH query '{change}' has no rows to read; a change needs RETURNING, and must stand before the changes that read it"
            );
            return Err(Error::coded(SqlState::UNSUPPORTED, message));
        }
        if let Some(name) = name.strip_prefix(LETTERS_OF) {
            return Box::pin(add_letters(txn, cx, Wanted { name, ..wanted }, sources))
                .await
                .map(|()| true);
        }
        // Only what the caller owns hides a system relation.
        if let Some(layout) = Layout::named(name)
            && (name.contains('.') || txn.kind_of(&format!("{}:{name}", txn.me())).await?.is_none())
        {
            if layout.is_of_changes() {
                Box::pin(add_changes(txn, cx, key, sources)).await?;
            } else {
                let Packed { table, blocks } =
                    Box::pin(self.packed(txn, cx, layout, sources)).await?;
                txn.keep_private(blocks);
                sources.add_private(key, table);
            }
            sources.full_names.insert(key.to_owned(), layout.full_name());
            return Ok(true);
        }

        if let Some(at) = AtSnapshot::of(name) {
            return Box::pin(add_member(txn, cx, wanted, at, sources)).await.map(|()| true);
        }
        if let Some(Input::Blocks(rows)) = cx.env.input.clone().filter(|_| name == INPUT) {
            sources.add_private(key, input_table(txn, name, &rows).await?.stored());
            return Ok(true);
        }
        if name.starts_with(TEMPORARY)
            && let Some(table) = txn.temporary().named(name)
        {
            if table.kind == ObjectKind::View {
                let view = table.clone();
                sources.has_private = true;
                return Box::pin(add_plain_view(txn, key, &view, sources)).await.map(|()| true);
            }
            let table = Table::of(table, &[])?;
            if table.extras.numbering.is_some() {
                return Box::pin(add_sequence(txn, key, table, sources)).await.map(|()| true);
            }
            sources.add_private(key, cx.original(table.id).unwrap_or(&table).stored());
            return Ok(true);
        }
        let alias = cx.alias.filter(|(alias, _)| *alias == name).map(|(_, stream)| stream);
        if let Some(name) = alias.or_else(|| name.strip_prefix(EVENTS_OF)) {
            return add_stream(txn, Wanted { name, ..wanted }, sources).await;
        }
        if add_cached(txn, wanted, lookup, sources).await? {
            return Ok(true);
        }
        if let Some(object) = txn.resolve_public(name).await?.filter(|object| object.exists) {
            wanted.check(txn, (&object).into()).await?;
            match object.kind {
                ObjectKind::Table => {
                    let table = txn.table(object.id, &Keys::NONE).await?;
                    if table.extras.numbering.is_some() {
                        sources.full_names.insert(key.to_owned(), object.full_name());
                        return Box::pin(add_sequence(txn, key, table, sources))
                            .await
                            .map(|()| true);
                    }
                    let stored = cx.original(table.id).unwrap_or(&table).stored();
                    sources.catalog.stored.insert(key.to_owned(), stored);
                    sources.tables.insert(key.to_owned(), table);
                }
                ObjectKind::Snapshot => return Ok(false),
                ObjectKind::View => Box::pin(add_plain_view(txn, key, &object, sources)).await?,
            }
            sources.full_names.insert(key.to_owned(), object.full_name());
            return Ok(true);
        }
        Ok(txn.port().is_some()
            && (add_stream(txn, wanted, sources).await?
                || add_materialized(txn, wanted, None, sources).await?))
    }
}

/// The name that a key stands for. If a plain view reads it, the transaction acts as the view's owner from now on.
pub(crate) async fn begin_lookup<'k>(
    txn: &mut Transaction,
    cx: StatementContext<'_>,
    key: &'k str,
    sources: &Sources,
) -> Result<(Cow<'k, str>, Option<Outer>), Error> {
    if let Some(Delegated { name, principal, .. }) = sources.delegated.get(key) {
        return Ok((name.clone().into(), Some(txn.act_as(principal.clone()).await?)));
    }
    let is_exact = |_: &_| {
        sources.pinned.contains_key(key)
            || Layout::named(key).is_some()
            || key.starts_with(LETTERS_OF)
    };
    let name = match (cx.search_path().filter(|path| !is_exact(path)), AtSnapshot::of(key)) {
        (None, _) => key.into(),
        (Some(path), None) => Box::pin(txn.in_path(Some(&path), key)).await?,
        (Some(path), Some(at)) => {
            let name = &Box::pin(txn.in_path(Some(&path), at.name)).await?;
            AtSnapshot { name, ..at }.to_string().into()
        }
    };
    Ok((name, None))
}

/// Adds the materialized view that the cache has under a name, unless a plain view has pinned another one. The list of the catalog
/// is only needed if the role of the caller, or else the nodes, do not decide whether it may read that view.
pub(crate) async fn add_cached(
    txn: &mut Transaction,
    wanted @ Wanted { key, name, .. }: Wanted<'_>,
    lookup: Lookup,
    sources: &mut Sources,
) -> Result<bool, Error> {
    let (Some(port), pinned) = (txn.port(), sources.pinned.get(key).copied()) else {
        return Ok(false);
    };
    let is_meant = |open: &Arc<OpenView>| {
        lookup == Lookup::Cached && pinned.is_none_or(|pinned| pinned == open.named.name_id())
    };
    let Some(view) = txn.shared().views.get(port.caller(), name).filter(is_meant) else {
        txn.shared().views.forget(port.caller(), name);
        return Ok(false);
    };
    let (caller, target) = (port.caller(), view.named.target());
    let needs_rights = sources.delegated.contains_key(key)
        || !caller.sees(target.keeper)
        || caller.role == Role::Client;
    if needs_rights {
        let is_found = |found: Relation| matches!(found, Relation::View(found) if found.name_id() == view.named.name_id());
        if pinned.is_none() && !txn.relation(name).await?.is_some_and(is_found) {
            return Ok(false);
        }
        wanted.check(txn, target).await?;
    }
    sources.is_cached = true;
    add_view(sources, key, view);
    Ok(true)
}

/// Adds the materialized view that a plain view has `pinned`, or else the one with a name.
async fn add_materialized(
    txn: &mut Transaction,
    wanted @ Wanted { key, name, .. }: Wanted<'_>,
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
        wanted.check(txn, named.target()).await?;
        if view_name(name) != name {
            txn.access().await?.check_owner(named.target())?;
        }
        opened = named.open(&*port).await?;
        if opened.is_some() {
            break;
        }
        txn.remote()?.forget_streams();
    }
    let Some(view) = opened else { return Ok(false) };
    let named = &view.named;
    let full_name = if name == named.name() { named.full_name() } else { name.to_owned() };
    sources.full_names.insert(key.to_owned(), full_name);
    if named.stream.is_running() && view_name(name) == name && named.is_called(name) {
        txn.shared().views.insert(port.caller(), name, Arc::clone(&view));
    }
    add_view(sources, key, view);
    Ok(true)
}

/// Adds a stream to the sources.
pub(crate) async fn add_stream(
    txn: &mut Transaction,
    wanted @ Wanted { key: name, .. }: Wanted<'_>,
    sources: &mut Sources,
) -> Result<bool, Error> {
    let (port, directory) = txn.streams().await?;

    let Some(stream) = directory.readable_stream(&*port, wanted.name).await? else {
        return Ok(false);
    };
    wanted.check(txn, stream.target()).await?;
    sources.reads_ungranted_events |= !may_query_events(txn, stream.target()).await?;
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
    let full_name = if wanted.name == stream.name { stream.full_name() } else { name };
    sources.full_names.insert(name.to_owned(), full_name.to_owned());
    sources.catalog.streams.insert(name.to_owned(), table);
    sources.streams.insert(name.to_owned(), StreamSource { stream, schema_set, schema });
    Ok(true)
}

/// Adds the open dead letters of a stream, as they are now.
async fn add_letters(
    txn: &mut Transaction,
    cx: StatementContext<'_>,
    wanted @ Wanted { key, name, .. }: Wanted<'_>,
    sources: &mut Sources,
) -> Result<(), Error> {
    let path = cx.search_path().filter(|_| !sources.delegated.contains_key(key));
    let name = txn.in_path(path.as_deref(), name).await?.into_owned();
    let (port, directory) = txn.streams().await?;
    let Some(stream) = directory.readable_stream(&*port, &name).await? else {
        return txn.undefined(Kind::Stream, &name).await;
    };
    wanted.check(txn, stream.target()).await?;
    let sheet = match cx.only_binds {
        true => Sheet::new(Layout::of_letters()),
        false => {
            // Only a fold finds conflicts.
            let retired_ms = txn.barrier(&stream, cx.listener).await?.and_then(|cut| cut.from_ms);
            open_letters(&*port, &stream, retired_ms).await?
        }
    };
    sources.add_private(key, txn.keep_sheet(sheet)?);
    sources.full_names.insert(key.to_owned(), format!("{LETTERS_OF}{}", stream.full_name()));
    Ok(())
}

/// Adds the one row of a sequence. As its numbers do, it lies outside of the transaction.
async fn add_sequence(
    txn: &mut Transaction,
    key: &str,
    mut sequence: Table,
    sources: &mut Sources,
) -> Result<(), Error> {
    if txn.is_committed(sequence.id).await? {
        let mut now = txn.sibling();
        if now.catalog().await?.object(sequence.id).is_some() {
            sequence = now.table(sequence.id, &Keys::NONE).await?;
        }
    }
    sources.add_private(key, txn.keep_sheet(row_of_sequence(&sequence))?);
    Ok(())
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
    let numbered = |(field, at): (&Field, u32)| Field { name: format!("#{at}"), ty: field.ty };
    let fields = Vec::from_iter(copied.fields.iter().zip(1..).map(numbered));
    Ok(Table::of_part(name, &txn.me(), &fields, part))
}

fn add_view(sources: &mut Sources, name: &str, open: Arc<OpenView>) {
    sources.catalog.views.insert(name.to_owned(), open.view.table(name));
    sources.views.insert(name.to_owned(), open);
}
