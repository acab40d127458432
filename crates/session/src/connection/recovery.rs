//! Decides what becomes of a call whose session is lost, or left because it has stalled.

/// What the client knows then.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Facts {
    /// Whether the session had a transaction, temporary tables or locks.
    pub(super) is_bound: bool,
    /// Whether the statement was allowed to commit.
    pub(super) may_have_committed: bool,
    pub(super) has_idempotency_key: bool,
    /// Whether it has begun a job that needs only this client's files, and is to go on without it.
    pub(super) has_detached_job: bool,
    /// Whether it has begun a job that stores these files.
    pub(super) has_storing_job: bool,
}

/// What the client does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Recovery {
    /// The call fails, and all that the session had is gone.
    Fail,
    /// It fails, and may have taken effect.
    Doubt,
    /// The client uploads the rest of the files.
    Detach,
    /// The client finishes the job, and another node commits it once.
    Finish,
    /// Another node runs the call, and takes over the job of a query over files.
    Repeat,
}

pub(super) const fn recovery(facts: Facts) -> Recovery {
    match facts {
        Facts { is_bound: true, may_have_committed: true, .. } => Recovery::Doubt,
        Facts { is_bound: true, .. } => Recovery::Fail,
        Facts { has_detached_job: true, .. } => Recovery::Detach,
        Facts { has_storing_job: true, .. } => Recovery::Finish,
        Facts { may_have_committed: true, has_idempotency_key: false, .. } => Recovery::Doubt,
        _ => Recovery::Repeat,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_runs_again_only_if_that_cannot_repeat_a_change() {
        let query = Facts::default();
        let change = Facts { may_have_committed: true, ..query };
        let keyed = Facts { has_idempotency_key: true, ..change };
        let load = Facts { has_storing_job: true, ..change };
        for (facts, expected) in [
            (query, Recovery::Repeat),
            (change, Recovery::Doubt),
            (keyed, Recovery::Repeat),
            (load, Recovery::Finish),
            (Facts { has_detached_job: true, ..load }, Recovery::Detach),
            (Facts { is_bound: true, ..query }, Recovery::Fail),
            (Facts { is_bound: true, ..keyed }, Recovery::Doubt),
            (Facts { is_bound: true, ..load }, Recovery::Doubt),
        ] {
            assert_eq!(recovery(facts), expected, "{facts:?}");
        }
    }
}
