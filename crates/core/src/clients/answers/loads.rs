//! What this node says about the loads of stored tables.

use cortado_catalog::Change;
use cortado_protocol::JobId;
use cortado_protocol::job::{JobState, ListedJob, Manifest};
use cortado_protocol::rights::{Caller, Right};
use cortado_protocol::table::{KnownLoads, LoadId};

use super::status;
use crate::facts::Facts;
use crate::jobs::progress::ProgressOf;

/// Most bytes of a failure in a list of loads. So all loads that a node can keep fit one message.
const FAILURE_BYTES: usize = 500;

/// What this node knows of the loads of a name, or of all tables, with an id above `after`.
pub(super) fn known(
    facts: &Facts,
    progress: ProgressOf<'_>,
    table: Option<&str>,
    after: Option<JobId>,
) -> KnownLoads {
    let range = LoadId::range(table);
    let is_head = |job: &JobId| LoadId::of(*job).is_some_and(LoadId::is_head);
    let mut known = KnownLoads {
        dropped: facts.ledger.forgotten_among(range.clone()).filter(is_head).collect(),
        members: facts.expected_members() as u16,
        lost_log: !facts.vouches(facts.config.node),
        ..KnownLoads::default()
    };
    let before = JobId(range.start().0 - 1);
    let loads = facts.jobs.after(after.max(Some(before))).take_while(|(job, _)| job <= range.end());
    for (job, log) in loads.filter(|(job, _)| job.is_load()) {
        known.listed.extend(status::listed(facts, progress, job).map(shortened));
        known.done.extend(log.is_done().then_some(job));
    }
    known
}

fn shortened(mut listed: ListedJob) -> ListedJob {
    if let JobState::Failed { message } = &mut listed.state
        && message.len() > FAILURE_BYTES
    {
        let end = (0..=FAILURE_BYTES).rfind(|at| message.is_char_boundary(*at));
        message.replace_range(end.unwrap_or(0).., "…");
    }
    listed
}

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
    table.is_some_and(|of| caller.may_with(Right::Change, &of.owner).is_ok())
        && facts.has_applied(&Change::Commit(job))
        && facts.lacks_members().is_none()
}
