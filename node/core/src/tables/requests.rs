//! Answers clients from a state of the catalog that the leader has confirmed.

use cortado_catalog::{Change, Conflict, State};
use cortado_protocol::catalog::{CatalogRequest, Objects, Verdict};
use cortado_protocol::client::{ClientError, ClientResponse, ErrorKind};
use cortado_protocol::rights::{Caller, Right, Role};
use cortado_protocol::table::LoadId;

use crate::compat::refusal::outdated;

/// The change of a request that needs no read before it.
pub(crate) fn change(caller: &Caller, request: &CatalogRequest) -> Option<Change> {
    let client = (caller.role != Role::Admin).then(|| caller.name.clone());
    match request {
        CatalogRequest::Commit(commit) => {
            Some(Change::Transaction { commit: commit.clone(), client })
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
        CatalogRequest::List(wanted) => {
            let objects = state.list(|owner| caller.sees(owner), wanted);
            return Ok(ClientResponse::Objects(Some(Objects {
                version: state.version(),
                objects,
            })));
        }
        CatalogRequest::Commit(commit) => {
            return Ok(ClientResponse::Verdict(state.verdict(commit).unwrap_or(Verdict::Unknown)));
        }
        CatalogRequest::Recover | CatalogRequest::Hold(_) => return Ok(ClientResponse::Accepted),
        CatalogRequest::FreeUnlisted => Change::FreeUnlisted(state.version()),
        CatalogRequest::Abort(load) => {
            match state.table_of(*load).map(|table| caller.may_with(Right::Change, &table.owner)) {
                Some(Err(refused)) => return Ok(ClientResponse::Error(refused)),
                _ => Change::Abort(*load),
            }
        }
    };
    if state.has(&change) == Ok(true) { Ok(ClientResponse::Accepted) } else { Err(change) }
}

/// Why a change has had no effect, if it can't have one.
pub(crate) fn refusal(state: &State, change: &Change) -> Option<ClientError> {
    let conflict = state.has(change).err()?;
    let kind = match (&conflict, change) {
        (Conflict::Closed(load), Change::Begin { .. }) if LoadId::of(*load).is_some() => {
            return Some(outdated());
        }
        (Conflict::Taken(_) | Conflict::OtherPlan(_) | Conflict::Merged(_), _) => {
            ErrorKind::Conflict
        }
        (Conflict::Dropped(_) | Conflict::Closed(_), _) => ErrorKind::NotFound,
    };
    Some(ClientError::new(kind, conflict.to_string()))
}
