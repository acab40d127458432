//! What calls such as `nextval` have done. No rollback takes that back.

use std::collections::BTreeMap;

use cortado_engine::sql::{Assigned, Lifetime};
use cortado_protocol::JobId;

use crate::remote::advisory::AdvisoryLocks;

/// Their traces in a session.
#[derive(Default)]
pub(crate) struct SessionEffects {
    /// The last number that it has taken of each sequence.
    pub(crate) current: BTreeMap<JobId, i64>,
    /// The sequence of the very last one.
    pub(crate) last: Option<JobId>,
    pub(crate) locks: AdvisoryLocks,
    /// What the present statement sets, if it ends well.
    pub(crate) assigned: Vec<(Assigned, Lifetime)>,
}

/// What a call has asked for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Asked {
    /// So many numbers.
    Next(JobId, u64),
    Current(JobId),
    Last,
    Set(JobId, i64, bool),
    Lock(u64),
    Unlock(Option<u64>),
}

/// A number or a truth value, and the step to the next number.
pub(crate) type Given = (i64, i64);

/// The results of a statement's calls, so that it gets them again when it runs again.
#[derive(Clone, Default)]
pub(crate) struct Performed {
    /// In the order of the calls.
    all: Vec<(Asked, Given)>,
    /// So many of these are used in the present attempt.
    used: usize,
}

impl Performed {
    pub(super) const fn begin_attempt(&mut self) {
        self.used = 0;
    }

    /// What an earlier attempt has got at this point, if that is enough.
    pub(crate) fn again(&mut self, asked: Asked) -> Option<Given> {
        let (_, given) = self.all.get(self.used).filter(|(had, _)| match (*had, asked) {
            (Asked::Next(own, taken), Asked::Next(other, count)) => own == other && taken >= count,
            _ => *had == asked,
        })?;
        self.used += 1;
        Some(*given)
    }

    pub(crate) fn note(&mut self, asked: Asked, given: Given) -> Given {
        self.all.truncate(self.used);
        self.all.push((asked, given));
        self.used += 1;
        given
    }
}
