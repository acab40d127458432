//! Answers clients from a state of the catalog that the leader has confirmed.

use cortado_catalog::{Change, Conflict, State};
use cortado_engine::sql::{HIDDEN, SqlState};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{
    CatalogRequest, Commit, InlineBlocks, Listing, Name, NameId, Note, Objects, RIGHTS,
    Transaction, schema_of,
};
use cortado_protocol::client::{ClientError, ClientResponse, ErrorKind};
use cortado_protocol::rights::{Caller, Right, Role};
use cortado_protocol::table::LoadId;

use super::inline;
use crate::facts::Facts;

/// The answer to a client that goes on without the catalog.
pub(crate) fn outdated() -> ClientError {
    let message = "this cluster keeps its tables in a catalog: update the program cortado";
    ClientError::conflict(message)
}

/// The answer to a recovery that comes too early.
pub(crate) fn not_begun() -> ClientResponse {
    ClientResponse::error(
        ErrorKind::BadInput,
        "the catalog has not begun, so there is nothing to recover",
    )
}

/// The answer to [`CatalogRequest::Room`].
pub(crate) fn room(facts: &Facts) -> ClientResponse {
    ClientResponse::Room(inline::room(facts))
}

/// Checks what the catalog itself can't know of a request.
pub(crate) fn check(
    facts: &Facts,
    caller: &Caller,
    request: &CatalogRequest,
) -> Result<(), ClientError> {
    let CatalogRequest::Transact(transaction, blocks) = request else { return Ok(()) };
    facts.check_commit(caller, transaction)?;
    inline::check(caller, blocks)
}

/// The change of a request that needs no read before it.
pub(crate) fn change(facts: &Facts, caller: &Caller, request: &CatalogRequest) -> Option<Change> {
    let client = (caller.role != Role::Admin).then(|| caller.name.clone());
    let signed = |note: &Note| note.signed(&caller.name, facts.wall_ms);
    let transact = |mut transaction: Box<Transaction>, blocks: InlineBlocks| {
        if transaction.notes.is_empty() {
            transaction.notes = implied_notes(facts.catalog.state(), &transaction.commit);
        }
        transaction.notes.iter_mut().for_each(|note| *note = signed(note));
        match blocks.is_empty() {
            true => Change::Transact { transaction, client },
            false => Change::TransactInline { transaction, client, blocks },
        }
    };
    match request {
        CatalogRequest::Transact(asked, blocks) => Some(transact(asked.clone(), blocks.clone())),
        CatalogRequest::Note(note) => Some(Change::Note(Box::new(signed(note)))),
        CatalogRequest::Hold(lease) => Some(Change::Hold(*lease)),
        _ => None,
    }
}

/// What a commit without notes drops and creates.
fn implied_notes(state: Option<&State>, Commit { id, drops, edits, .. }: &Commit) -> Vec<Note> {
    let dropped = drops.iter().filter_map(|object| state?.name_of(*object)).collect();
    let created = edits.iter().filter(|edit| edit.creates).flat_map(|edit| &edit.heading);
    let note = |(action, mut names): (&str, Vec<&str>)| {
        names.retain(|name| !name.starts_with(HIDDEN));
        let (action, object) = (action.to_owned(), names.join(", "));
        (!names.is_empty()).then(|| Note { id: *id, action, object, ..Note::default() })
    };
    let all = [("DROP", dropped), ("CREATE", created.map(|heading| &*heading.name).collect())];
    all.into_iter().filter_map(note).collect()
}

/// Checks the name of a new stream or table that no session of a node has checked.
pub(crate) fn check_outside_of_schemas(facts: &Facts, name: &str) -> Result<(), ClientError> {
    let has =
        |schema: &&str| facts.grants().is_ok_and(|grants| grants.schemas.contains_key(*schema));
    schema_of(&name[Name::prefix(name).len()..]).filter(has).map_or(Ok(()), |schema| {
        Err(ClientError::forbidden(format!(
            "'{schema}' is a schema, in which only SQL creates something; choose another name"
        )))
    })
}

/// Whether the lists of a caller have the objects of an owner.
fn sees(caller: &Caller, owner: &str) -> bool {
    caller.sees(owner) || owner == RIGHTS.0
}

/// The answer, or the change that has to come before it.
pub(crate) fn answer(
    state: &State,
    caller: &Caller,
    request: &CatalogRequest,
) -> Result<ClientResponse, Change> {
    let change = match request {
        CatalogRequest::Read { known, .. } if *known == Some(state.version()) => {
            return Ok(ClientResponse::Accepted);
        }
        CatalogRequest::Read { wanted, known, .. } => {
            let changed = known
                .and_then(|known| state.list_since(known, |owner| sees(caller, owner), wanted));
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
        CatalogRequest::Transact(transaction, _) => return Ok(decided(state, transaction)),
        CatalogRequest::Recover | CatalogRequest::Hold(_) | CatalogRequest::Room => {
            return Ok(ClientResponse::Accepted);
        }
        CatalogRequest::Notes(from) => {
            return Ok(ClientResponse::Notes(state.notes(*from as usize)));
        }
        CatalogRequest::Note(note) => {
            return Ok(match state.has(&Change::Note(note.clone())) {
                Ok(true) => ClientResponse::Accepted,
                _ => ClientResponse::Error(error_of(&Conflict::Behind)),
            });
        }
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
    let CatalogRequest::Read { wanted, .. } = request else {
        return None;
    };
    let state = state()?;
    let objects = Objects { is_provisional: true, ..list(&state, caller, wanted) };
    Some(ClientResponse::Listing(with_outboxes(&state, caller, objects)))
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
        objects: state.list(|owner| sees(caller, owner), wanted),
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
        Conflict::Reserved(_) | Conflict::Overtaken | Conflict::Behind => ErrorKind::Unavailable,
        Conflict::Crowded(_) => ErrorKind::BadInput,
    };
    ClientError::new(kind, conflict.to_string())
}
