//! What a cancellation records. A cancelled job keeps nothing, but the views of a stream may hold the totals of
//! years. So such a stream ends in order, and only a deletion gives its views up.

use cortado_protocol::job::JobEntry;

use super::catch_up::finds_all;
use crate::facts::Facts;
use crate::jobs::log::JobLog;

/// The entry that answers a cancellation.
pub(super) fn entry(facts: &Facts, log: &JobLog) -> JobEntry {
    match log.outcome() {
        // It is too late to cancel. The client gets the job's outcome when that is durable.
        Some(outcome) => outcome,
        None if !may_have_views(facts, log) => JobEntry::Cancel,
        None => JobEntry::Halt,
    }
}

/// Whether a stream was cancelled, and has not ended yet. It can be deleted, since a suspended stream never ends.
pub(super) fn is_pending(log: &JobLog) -> bool {
    log.is_running_stream() && log.stream().is_halted
}

/// Members that are away may have acknowledged a view that this node lacks.
fn may_have_views(facts: &Facts, log: &JobLog) -> bool {
    let plan = log.plan.as_ref().and_then(|plan| plan.stream.as_ref());
    let may_have_columns = log.is_running_stream() && plan.is_none_or(|plan| plan.has_columns());
    log.has_views() || may_have_columns && !finds_all(facts)
}
