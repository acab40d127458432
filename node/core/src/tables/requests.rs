//! Answers clients from a state of the catalog that the leader has confirmed.

use cortado_catalog::{Change, Conflict, State};
use cortado_protocol::catalog::{CatalogRequest, Tables};
use cortado_protocol::client::{ClientError, ClientResponse, ErrorKind};
use cortado_protocol::rights::{Caller, Right};
use cortado_protocol::table::LoadId;

use crate::compat::refusal::outdated;

/// The answer, or the change that has to come before it.
pub(crate) fn answer(
    state: &State,
    caller: &Caller,
    request: CatalogRequest,
) -> Result<ClientResponse, Change> {
    let (load, change) = match request {
        CatalogRequest::Tables => {
            let tables = state.list(|owner| caller.sees(owner));
            return Ok(ClientResponse::Tables(Some(Tables { version: state.version(), tables })));
        }
        CatalogRequest::Recover => return Ok(ClientResponse::Accepted),
        CatalogRequest::Abort(load) => (load, Change::Abort(load)),
        CatalogRequest::Remove(load) => (load, Change::Remove(load)),
    };
    match state.table_of(load).map(|table| caller.may_with(Right::Change, &table.owner)) {
        Some(Err(refused)) => Ok(ClientResponse::Error(refused)),
        _ if state.has(&change) == Ok(true) => Ok(ClientResponse::Accepted),
        _ => Err(change),
    }
}

/// Why a change has had no effect, if it can't have one.
pub(crate) fn refusal(state: &State, change: &Change) -> Option<ClientError> {
    let conflict = state.has(change).err()?;
    let kind = match (&conflict, change) {
        (Conflict::Closed(load), Change::Begin { .. }) if LoadId::of(*load).is_some() => {
            return Some(outdated());
        }
        (Conflict::Taken(_) | Conflict::OtherPlan(_), _) => ErrorKind::Conflict,
        (Conflict::Dropped(_) | Conflict::Closed(_), _) => ErrorKind::NotFound,
    };
    Some(ClientError::new(kind, conflict.to_string()))
}
