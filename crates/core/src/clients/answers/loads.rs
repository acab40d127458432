//! What this node says about the loads of stored tables.

use cortado_catalog::Change;
use cortado_protocol::JobId;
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

/// Whether the catalog alone allows the deletion of a load. So a table can give up a load whose job is lost.
pub(super) fn is_removable(facts: &Facts, caller: &Caller, job: JobId) -> bool {
    let table = facts.catalog.state().and_then(|state| state.table_of(job));
    table.is_some_and(|table| caller.may_with(Right::Change, &table.owner).is_ok())
        && facts.has_applied(&Change::Commit(job))
        && facts.lacks_members().is_none()
}
