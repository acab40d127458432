//! What this node says about the loads of stored tables.

use cortado_catalog::{Change, Phase};
use cortado_engine::sql::rows_stay;
use cortado_protocol::JobId;
use cortado_protocol::client::ClientError;
use cortado_protocol::job::Manifest;
use cortado_protocol::rights::{Caller, Right};

use crate::facts::Facts;

/// The manifest of a load that is done, unless this process knows that W nodes have it. A coordinator that has
/// restarted may have the only copy, and lists of loads would not find that copy while the coordinator is away. So no
/// client hears that the load is done before the manifest was written again.
pub(super) fn unconfirmed(facts: &Facts, job: JobId) -> Option<&Manifest> {
    let log = facts.jobs.get(job).filter(|log| log.is_done() && !log.is_manifest_confirmed)?;
    log.manifest().filter(|_| job.is_load())
}

/// Whether a table lists a load that no member has any more, so that taking it out deletes no row. The load that has
/// created the table would take the other loads along. `searched` says whether all members have just been asked.
pub(super) fn is_lost(facts: &Facts, caller: &Caller, job: JobId, searched: bool) -> bool {
    let table = facts.catalog.state().and_then(|state| state.table_of(job));
    let is_nowhere = searched && !facts.knows(job) && facts.away() == 0;
    table.is_some_and(|table| caller.may_with(Right::Change, &table.owner).is_ok())
        && (facts.ledger.is_forgotten(job) || is_nowhere)
        && !job.creates_table()
        && facts.has_applied(&Change::Commit(job))
        && facts.lacks_members().is_none()
}

/// Checks that a load is not between its end and its commit, where giving it up would lose its rows.
pub(super) fn check_not_committing(facts: &Facts, job: JobId) -> Result<(), ClientError> {
    let is_pending =
        facts.catalog.state().and_then(|state| state.phase(job)) == Some(Phase::Pending);
    if is_pending && facts.jobs.is_done(job) { check_unlisted(facts, job) } else { Ok(()) }
}

/// Checks that neither a table nor a snapshot has a load, by this node's copy of the catalog.
pub(crate) fn check_unlisted(facts: &Facts, job: JobId) -> Result<(), ClientError> {
    let state = facts.catalog.state();
    let state = state.ok_or_else(|| ClientError::unavailable("this node lacks the catalog"))?;
    if let Some(table) = state.table_of(job) {
        let why = rows_stay(job, &table.name);
        return Err(ClientError::conflict(format!("{why}. The job then goes by itself")));
    }
    match state.has(&Change::Remove(job)) {
        Ok(true) => Ok(()),
        _ => Err(ClientError::conflict(format!(
            "a snapshot has the rows of job {job}, and only DROP SNAPSHOT deletes them"
        ))),
    }
}
