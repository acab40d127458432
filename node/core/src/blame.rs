//! The ends of nodes' processes that a job is likely to have caused, and when they fail the job.
//!
//! A job that needs more memory than a node has, or that meets a bug, ends the process that works on
//! it, then that of the next worker, and each of them again after its start. Two such ends fail it. Only
//! ends with evidence are here (see [`cortado_protocol::crash`]), so killed nodes never fail a job. A
//! process that worked on several jobs counts for each of them in part.

use std::collections::BTreeMap;

use cortado_protocol::crash::{Cause, Crash};

/// Weight of the end of a process that worked on one job only.
const WHOLE: u32 = 1000;
/// Sum at which the job fails.
const ENOUGH: u32 = 2 * WHOLE;

/// The ends of processes, by their number in the job's log.
#[derive(Clone, Default)]
pub(crate) struct Blame(BTreeMap<u64, Crash>);

impl Blame {
    /// Adds the end of a process. Adding it again changes nothing.
    pub(crate) fn add(&mut self, crash: Crash) {
        self.0.insert(crash.number(), crash);
    }

    /// Why the job fails, if these are enough.
    pub(crate) fn verdict(&self) -> Option<String> {
        let share = |crash: &Crash| WHOLE.div_ceil(u32::from(crash.suspects.max(1)));
        if self.0.values().map(share).sum::<u32>() < ENOUGH {
            return None;
        }
        let ends: Vec<_> = self.0.values().map(Crash::to_string).collect();
        let panicked = self.0.values().any(|crash| matches!(crash.cause, Cause::Panic(_)));
        let help = if panicked {
            "this is a bug: report it with the plan"
        } else {
            "let its queries keep fewer rows and groups, or give the nodes more memory; their \
             memory_mib must leave room for the rest of the process"
        };
        let ends = ends.join("; ");
        Some(format!(
            "the job ended the processes that worked on it: {ends}. It is not tried again: {help}"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn crash(generation: u64, suspects: u16, cause: Cause) -> Crash {
        let (node, task) = ("node-1".parse().unwrap(), "fold".to_owned());
        Crash { node, generation, task, suspects, cause }
    }

    #[test]
    fn two_crashes_fail_a_job_and_one_reported_twice_does_not() {
        let mut blame = Blame::default();
        blame.add(crash(1, 1, Cause::Memory { taken: 0 }));
        blame.add(crash(1, 1, Cause::Memory { taken: 0 }));
        assert_eq!(blame.verdict(), None);
        blame.add(crash(2, 1, Cause::Memory { taken: 0 }));
        let why = blame.verdict().unwrap();
        assert!(why.contains("node-1 ran out of memory in 'fold'; node-1 ran"), "{why}");
        assert!(why.contains("memory_mib") && !why.contains("bug"), "{why}");
        blame.add(crash(3, 1, Cause::Panic("index out of bounds".to_owned())));
        assert!(blame.verdict().unwrap().contains("bug"));
    }

    #[test]
    fn an_end_that_several_jobs_may_have_caused_counts_in_part() {
        let mut blame = Blame::default();
        for generation in 0..5 {
            blame.add(crash(generation, 3, Cause::Memory { taken: 0 }));
        }
        assert_eq!(blame.verdict(), None);
        blame.add(crash(5, 3, Cause::Memory { taken: 0 }));
        assert!(blame.verdict().is_some());
    }
}
