//! Transient queries: who may submit one, and how long its coordinator remembers it.

use std::time::Duration;

use cortado_protocol::JobId;
use cortado_protocol::client::ClientError;
use cortado_protocol::limits::exceeds_share;
use cortado_protocol::rights::{Caller, Right};

use crate::facts::Facts;
use crate::jobs::log::{BoundPlan, JobLog};

/// Most queries that run or wait at one coordinator.
const OPEN: u64 = 256;
/// A query is given up if nobody has asked for it for so long. Its session asks every second.
const ABANDONED_AFTER: Duration = Duration::from_secs(20);

/// A kept result does not give way while its session may be fetching it: until nobody has asked for so long.
const FETCHED_AFTER: Duration = Duration::from_secs(3);

/// Checks that a job is the caller's own, or that the caller may change those of others. So a reader passes for its own
/// queries.
pub(crate) fn check_own(caller: &Caller, owner: &str) -> Result<(), ClientError> {
    if caller.name == owner { Ok(()) } else { caller.may_with(Right::Change, owner) }
}

pub(crate) fn check_new(
    facts: &Facts,
    caller: &Caller,
    plan: &BoundPlan,
) -> Result<(), ClientError> {
    if caller.name.is_empty() || !plan.plan.streams().is_empty() {
        caller.may(Right::Submit)?;
    }
    let open = facts.jobs.queries().map(|(_, log)| log).filter(|log| log.ended().is_none());
    let (mut count, mut own, mut bytes) = (0, 0, plan.bytes);
    for log in open {
        own += u64::from(log.brief.as_ref().is_some_and(|brief| brief.owner() == plan.spec.owner));
        (count, bytes) = (count + 1, bytes + log.bytes());
    }
    let is_full = count >= OPEN || count > 0 && bytes > facts.config.memory.jobs / 4;
    if is_full || exceeds_share(own, OPEN - count) {
        return Err(ClientError::unavailable(format!(
            "{count} queries wait at this coordinator, and {own} are yours: try again"
        )));
    }
    Ok(())
}

/// Whether the session of a query is gone.
pub(crate) fn is_abandoned(facts: &Facts, log: &JobLog) -> bool {
    facts.unseen(log) >= ABANDONED_AFTER
}

/// Whether this node can forget a query. Its session cancels one that keeps nothing once it has the result.
pub(crate) fn is_over(facts: &Facts, job: JobId, log: &JobLog, is_kept: bool) -> bool {
    let is_released = job.keeps_nothing() && log.is_done() && log.cancelled;
    !facts.is_coordinator(job)
        || log.brief.is_none()
        || log.ended().is_some()
            && (is_kept && facts.unseen(log) >= FETCHED_AFTER
                || is_released
                || is_abandoned(facts, log))
}
