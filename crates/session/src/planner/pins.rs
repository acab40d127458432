//! Finds the streams and the materialized views that a [plain view](crate::views::plain) reads, whatever their names are now.

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_engine::sql::{AtSnapshot, NamedQuery, PUBLIC};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Keys, NameId, Object, ObjectKind, schema_of};
use cortado_protocol::rights::{Caller, Right};
use cortado_protocol::view::{ViewId, ViewRequest, ViewResponse};
use cortado_sdk::Error;

use super::sources::Sources;
use crate::Transaction;
use crate::system::Layout;
use crate::tables::definition_of;
use crate::transaction::attempts::Attempts;
use crate::views::directory::Directory;
use crate::views::named::NamedView;
use crate::views::plain::PlainView;
use crate::views::requests as views;
use cortado_rights::{Principal, Standing};

/// Before the name that a pinned object had, this says that the object is gone. Nothing has such a name.
const GONE: &str = "#gone ";
/// How often a view is looked up while it is replaced.
pub(super) const REPLACEMENTS: usize = 4;

/// What a plain view reads.
#[derive(Default)]
pub(crate) struct Resolved {
    /// Its sources have the names that their objects have now.
    pub(crate) query: NamedQuery,
    /// The present ids of its streams and materialized views, by these names.
    pub(crate) ids: BTreeMap<String, NameId>,
    /// Sentences about the names in its text that mean something else now.
    pub(crate) changes: Vec<String>,
}

/// The plain view with an id, as it is read now.
pub(crate) async fn resolve_plain_view(
    txn: &mut Transaction,
    id: JobId,
) -> Result<Resolved, Error> {
    let (object, access) = (txn.object(id, &Keys::NONE).await?, txn.access().await?);
    let view = definition_of(&object)?;
    if access.standing() == Standing::Caller && access.keeps((&object).into()) {
        return resolve(txn, view).await;
    }
    let outer = txn.act_as(Principal::definer(&object.owner, false)).await?;
    let resolved = resolve(txn, view).await;
    txn.act_as_before(outer);
    resolved
}

async fn resolve(
    txn: &mut Transaction,
    PlainView { query, pins, .. }: PlainView,
) -> Result<Resolved, Error> {
    let is_moved = |(written, source): &(&String, &String)| {
        let is_renamed = written.rsplit([':', '.']).next() != source.rsplit([':', '.']).next();
        (is_renamed || schema_of(source).is_some_and(|schema| !schema.starts_with("pg_")))
            && written != source
            && !pins.contains_key(*written)
            && AtSnapshot::of(source).is_none()
    };
    let moved = query.sources.iter().filter(is_moved);
    let changes = moved
        .map(|(written, source)| format!("the query says {written}; write {source} there"))
        .collect();
    let mut resolved = Resolved { query, changes, ..Resolved::default() };
    for (written, pin) in pins {
        let Some(source) = resolved.query.sources.get_mut(&written) else { continue };
        let (had, found) = (source.clone(), name_now(txn, pin, source).await?);
        let change = match found {
            Some((name, id)) => {
                source.clone_from(&name);
                resolved.ids.insert(name.clone(), id);
                (name != had).then(|| format!("write \"{name}\" there, which is its name now"))
            }
            None => {
                source.insert_str(0, GONE);
                Some("that was dropped".to_owned())
            }
        };
        // The sources also have the names in the plain views that it reads.
        let bare = written.strip_prefix(PUBLIC).unwrap_or(&written);
        let is_said = || resolved.query.text.to_lowercase().contains(&bare.to_lowercase());
        if let Some(change) = change.filter(|_| is_said()) {
            resolved.changes.push(format!("the query says {bare}; {change}"));
        }
    }
    Ok(resolved)
}

/// A name by which the caller reaches a pinned object, and its present id. That is the name which it `had`, if possible.
async fn name_now(
    txn: &mut Transaction,
    pin: NameId,
    had: &str,
) -> Result<Option<(String, NameId)>, Error> {
    let (port, directory) = txn.streams().await?;
    let Some(stream) = directory.stream_or_copy(pin.stream) else { return Ok(None) };
    let (full, by_id, id) = match pin.view {
        None => (stream.full_name().to_owned(), stream.job().to_string(), stream.listed.id),
        Some(view) => match follow_view(txn, stream.job(), view, had).await? {
            Some(view) => (view.full_name(), view.name_by_id(), view.name_id()),
            None => return Ok(None),
        },
    };
    for name in [had, &full] {
        let directory = txn.streams().await?.1;
        if directory.readable(&*port, name).await? == Some(id)
            && !txn.resolve_public(name).await?.is_some_and(|object| object.exists)
        {
            return Ok(Some((name.to_owned(), id)));
        }
    }
    Ok(Some((by_id, id)))
}

/// The materialized view that had an id and a full name, after all its replacements; `None` if it was dropped.
pub(super) async fn follow_view(
    txn: &mut Transaction,
    stream: JobId,
    first: ViewId,
    had: &str,
) -> Result<Option<NamedView>, Error> {
    let pin = NameId { stream, view: Some(first) };
    for _ in 0..REPLACEMENTS {
        let (port, directory) = txn.streams().await?;
        let known = txn.shared().views.heir(pin).unwrap_or(first);
        if let Some(view) = directory.view_by_id(stream, known) {
            return Ok(Some(view));
        }
        let last = match views::ask(&*port, stream, ViewRequest::Current(first)).await? {
            Some((ViewResponse::Current(Some(last)), _)) => last,
            Some((ViewResponse::Current(None), _)) | None => return Ok(None),
            Some(_) => return Err(Error::unexpected()),
        };
        txn.shared().views.note_heir(pin, last);
        if let Some(view) = directory.view_by_id(stream, last) {
            return Ok(Some(view));
        }
        txn.remote()?.forget_streams();
    }
    Err(Error::unreachable(format!("the view '{had}' is being replaced. It is safe to try again")))
}

/// Pins the plain views that follow names, as those of release 0.2.0 do, to what these names mean now. `settled` keeps
/// the versions of the views that need no further look.
pub(crate) async fn pin_views(
    txn: &mut Transaction,
    settled: &mut BTreeMap<JobId, u64>,
) -> Result<(), Error> {
    let mut attempts = Attempts::new(false);
    txn.end();
    loop {
        txn.begin_statement();
        let outcome = try_pinning(txn, settled).await;
        if !attempts.again(txn, outcome.as_ref().err()).await? {
            return outcome;
        }
    }
}

async fn try_pinning(
    txn: &mut Transaction,
    settled: &mut BTreeMap<JobId, u64>,
) -> Result<(), Error> {
    let port = Arc::clone(&txn.remote()?.port);
    let objects = txn.catalog().await?.objects().filter(|object| {
        object.kind == ObjectKind::View
            && port.caller().may_with(Right::Change, &object.owner).is_ok()
    });
    let views = BTreeMap::from_iter(objects.map(|object| (object.id, object.changed)));
    settled.retain(|id, changed| views.get(id) == Some(changed));
    let mut has_pinned = false;
    for (id, changed) in views {
        if settled.contains_key(&id) {
            continue;
        }
        let object = txn.object(id, &Keys::NONE).await?;
        // No query can read it.
        let Ok(mut view) = definition_of::<PlainView>(&object) else { continue };
        let pins = view.pins.len();
        let is_complete = add_pins(txn, &mut view, &object.owner).await?;
        if view.pins.len() > pins {
            let content = Some(view.content());
            txn.catalog().await?.put(Object { content, ..object });
            has_pinned = true;
        } else if is_complete {
            settled.insert(id, changed);
        }
    }
    if has_pinned {
        txn.commit().await?;
    }
    Ok(())
}

/// Returns whether all sources of the view exist.
async fn add_pins(txn: &mut Transaction, view: &mut PlainView, owner: &str) -> Result<bool, Error> {
    let ((port, listed), mut is_complete) = (txn.streams().await?, true);
    // A name behind `public.` is stored as its owner has written it.
    let access = txn.access().await?;
    let as_owner =
        Principal { caller: Caller::new(owner, access.caller().role), standing: Standing::Caller };
    let directory = Directory::new(access.of(as_owner), listed.names);
    for (written, full) in &view.query.sources {
        let is_other = view.pins.contains_key(written)
            || AtSnapshot::of(full).is_some()
            || Layout::named(full).is_some()
            || txn.catalog().await?.objects().any(|object| object.full_name() == *full);
        if !is_other {
            let found = directory.readable(&*port, full).await?;
            view.pins.extend(found.map(|id| (written.clone(), id)));
            is_complete &= found.is_some();
        }
    }
    Ok(is_complete)
}

/// Why a name of a plain view's sources stands for nothing, if its object is gone.
pub(super) fn why_gone(name: &str) -> Option<String> {
    name.strip_prefix(GONE).map(|name| {
        format!(
            "a plain view reads a stream or a materialized view '{name}' that was dropped; CREATE OR REPLACE VIEW \
             lets it read what has that name now"
        )
    })
}

/// The ids of the streams and the materialized views among some sources.
pub(crate) fn pins_of(sources: &Sources) -> BTreeMap<String, NameId> {
    let streams =
        sources.streams.iter().map(|(name, source)| (name.clone(), source.stream.listed.id));
    let views = sources.views.iter().map(|(name, view)| (name.clone(), view.named.name_id()));
    streams.chain(views).filter(|(key, _)| !sources.delegated.contains_key(key)).collect()
}
