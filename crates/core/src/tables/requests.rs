//! Answers clients from a state of the catalog that the leader has confirmed.

use cortado_catalog::{Change, Conflict, State};
use cortado_engine::sql::SqlState;
use cortado_protocol::JobId;
use cortado_protocol::catalog::{CatalogRequest, Listing, NameId, Objects, Transaction, Verdict};
use cortado_protocol::client::{ClientError, ClientResponse, ErrorKind};
use cortado_protocol::rights::{Caller, Right, Role};
use cortado_protocol::table::LoadId;

/// The answer to a client that goes on without the catalog.
pub(crate) fn outdated() -> ClientError {
    let message = "this cluster keeps its tables in a catalog: update the program cortado";
    ClientError::conflict(message)
}

/// The answer to a transaction that some member may not be able to read.
pub(crate) fn not_upgraded() -> ClientResponse {
    ClientResponse::error(
        ErrorKind::Unavailable,
        "this node has not heard yet that all nodes are upgraded",
    )
}

/// The answer to a recovery that comes too early.
pub(crate) fn not_begun() -> ClientResponse {
    ClientResponse::error(
        ErrorKind::BadInput,
        "the catalog has not begun, so there is nothing to recover",
    )
}

/// The change of a request that needs no read before it.
pub(crate) fn change(
    caller: &Caller,
    request: &CatalogRequest,
    has_protocol_25: bool,
) -> Option<Change> {
    let client = (caller.role != Role::Admin).then(|| caller.name.clone());
    match request {
        // Only that form counts against the client's share.
        CatalogRequest::Commit(commit) if has_protocol_25 => {
            Some(Change::Transact { transaction: Box::new((**commit).clone().into()), client })
        }
        CatalogRequest::Commit(commit) => {
            Some(Change::Transaction { commit: commit.clone(), client })
        }
        CatalogRequest::Transact(transaction) => {
            Some(Change::Transact { transaction: transaction.clone(), client })
        }
        CatalogRequest::Hold(lease) => Some(Change::Hold(*lease)),
        _ => None,
    }
}

/// The answer, or the change that has to come before it.
pub(crate) fn answer(
    state: &State,
    caller: &Caller,
    request: &CatalogRequest,
) -> Result<ClientResponse, Change> {
    let change = match request {
        CatalogRequest::List { known, .. } | CatalogRequest::Read { known, .. }
            if *known == Some(state.version()) =>
        {
            return Ok(ClientResponse::Accepted);
        }
        CatalogRequest::List { wanted, .. } => {
            return Ok(ClientResponse::Objects(Some(list(state, caller, wanted))));
        }
        CatalogRequest::Commit(commit) => {
            return Ok(ClientResponse::Verdict(state.verdict(commit).unwrap_or(Verdict::Unknown)));
        }
        CatalogRequest::Read { wanted, known, .. } => {
            let changed =
                known.and_then(|known| state.list_since(known, |owner| caller.sees(owner), wanted));
            let (version, is_partial) = (state.version(), changed.is_some());
            let objects = changed.map_or_else(
                || list(state, caller, wanted),
                |objects| Objects { version, objects, ..Objects::default() },
            );
            return Ok(ClientResponse::Listing(Listing {
                is_partial,
                ..with_outboxes(state, caller, objects)
            }));
        }
        CatalogRequest::Transact(transaction) => return Ok(decided(state, transaction)),
        CatalogRequest::Recover | CatalogRequest::Hold(_) => return Ok(ClientResponse::Accepted),
        CatalogRequest::Fate(job) => return Ok(ClientResponse::Fate(state.fate(*job))),
        CatalogRequest::FreeUnlisted => Change::FreeUnlisted(state.version()),
        CatalogRequest::Abort(load) => {
            match state.owner_of(*load).map(|owner| caller.may_with(Right::Change, owner)) {
                Some(Err(refused)) => return Ok(ClientResponse::Error(refused)),
                _ => Change::Abort(*load),
            }
        }
    };
    if state.has(&change) == Ok(true) { Ok(ClientResponse::Accepted) } else { Err(change) }
}

/// The answer to a read from a state that no leader has confirmed; `None` for any other request.
pub(crate) fn provisional(
    state: impl FnOnce() -> Option<State>,
    caller: &Caller,
    request: &CatalogRequest,
) -> Option<ClientResponse> {
    let (CatalogRequest::List { wanted, .. } | CatalogRequest::Read { wanted, .. }) = request
    else {
        return None;
    };
    let state = state()?;
    let objects = Objects { is_provisional: true, ..list(&state, caller, wanted) };
    Some(match request {
        CatalogRequest::List { .. } => ClientResponse::Objects(Some(objects)),
        _ => ClientResponse::Listing(with_outboxes(&state, caller, objects)),
    })
}

fn with_outboxes(state: &State, caller: &Caller, objects: Objects) -> Listing {
    let is_seen =
        |stream| state.name(NameId::of(stream)).is_some_and(|name| caller.sees(&name.owner));
    let seen = state.outboxes().filter(|(stream, _)| is_seen(*stream));
    let outboxes = seen.map(|(stream, outbox)| (stream, outbox.status)).collect();
    Listing { objects, outboxes, is_partial: false }
}

pub(crate) fn decided(state: &State, transaction: &Transaction) -> ClientResponse {
    ClientResponse::Decided(state.outcome(transaction), state.version())
}

fn list(state: &State, caller: &Caller, wanted: &[JobId]) -> Objects {
    Objects {
        version: state.version(),
        objects: state.list(|owner| caller.sees(owner), wanted),
        names: state.names().filter(|name| caller.sees(&name.owner)).cloned().collect(),
        is_provisional: false,
    }
}

/// Why a change has had no effect, if it can't have one.
pub(crate) fn refusal(state: &State, change: &Change) -> Option<ClientError> {
    Some(match (state.has(change).err()?, change) {
        (Conflict::Closed(load), Change::Begin { .. }) if LoadId::of(load).is_some() => outdated(),
        // The request may be a repetition. Only a coordinator whose log has that view can tell.
        (Conflict::Exists(_), Change::Reserve { name, .. })
            if name.id.view.is_some()
                && state.names_of(name.id.stream).any(|other| {
                    other.id.view.is_some() && other.state.has_data() && other.is_namesake(name)
                }) =>
        {
            let why = format!(
                "the view '{}' exists, and its definition has not reached this node",
                name.bare()
            );
            ClientError::unavailable(why)
        }
        (conflict, _) => error_of(&conflict),
    })
}

pub(crate) fn error_of(conflict: &Conflict) -> ClientError {
    let kind = match conflict {
        Conflict::Exists(_) => {
            let message = SqlState::DUPLICATE_TABLE.with(conflict.to_string());
            return ClientError::conflict(message);
        }
        Conflict::Taken(_)
        | Conflict::OtherPlan(_)
        | Conflict::Merged(_)
        | Conflict::InSnapshot(_) => ErrorKind::Conflict,
        Conflict::Dropped(_) | Conflict::Closed(_) => ErrorKind::NotFound,
        Conflict::Reserved(_) | Conflict::Overtaken => ErrorKind::Unavailable,
        Conflict::Crowded(_) => ErrorKind::BadInput,
    };
    ClientError::new(kind, conflict.to_string())
}
