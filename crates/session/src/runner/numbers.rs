//! The numbers that a statement has taken of counters, so that it gets them again when it runs again.

use cortado_protocol::JobId;

/// They last through all attempts of one statement.
#[derive(Clone, Default)]
pub(crate) struct Numbers {
    /// In the order of their taking: the counter, how many, and how many were taken before.
    taken: Vec<(JobId, u64, u64)>,
    /// So many of these are used in the present attempt.
    used: usize,
}

impl Numbers {
    pub(super) const fn begin_attempt(&mut self) {
        self.used = 0;
    }

    /// What an earlier attempt has got at this point, if that is enough.
    pub(crate) fn again(&mut self, counter: JobId, count: u64) -> Option<u64> {
        let &(_, _, before) =
            self.taken.get(self.used).filter(|own| own.0 == counter && own.1 >= count)?;
        self.used += 1;
        Some(before)
    }

    pub(crate) fn note(&mut self, counter: JobId, count: u64, before: u64) {
        self.taken.truncate(self.used);
        self.taken.push((counter, count, before));
        self.used += 1;
    }
}
