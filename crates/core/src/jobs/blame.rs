//! The ends of nodes' processes that a job is likely to have caused, and when they fail the job.
//!
//! A job that needs more memory than a node has, or that meets a bug, ends the process that works on
//! it, then that of the next worker, and each of them again after its start. Two such ends fail it. Only
//! ends with evidence are here (see [`cortado_protocol::crash`]), so killed nodes never fail a job. A
//! process that worked on several jobs counts for each of them in part. A stream does not fail: it is suspended
//! until its crashes are pardoned.

use std::collections::{BTreeMap, BTreeSet};

use cortado_protocol::crash::{Cause, Crash};

/// Weight of the end of a process that worked on one job only.
const WHOLE: u32 = 1000;
/// Sum at which the job fails.
const ENOUGH: u32 = 2 * WHOLE;

/// The ends of processes, by their numbers in the job's log.
#[derive(Clone, Default)]
pub struct Blame {
    crashes: BTreeMap<u64, Crash>,
    /// Those that do not count against a stream any more.
    pardoned: BTreeSet<u64>,
}

impl Blame {
    /// Adds the end of a process. Adding it again changes nothing.
    pub(crate) fn add(&mut self, crash: Crash) {
        self.crashes.insert(crash.number(), crash);
    }

    /// The ends with these numbers do not count any more.
    pub(crate) fn pardon(&mut self, crashes: Vec<u64>) {
        self.pardoned.extend(crashes);
    }

    /// The ends that count.
    pub fn open(&self) -> impl Iterator<Item = &Crash> {
        let open = self.crashes.iter().filter(|(number, _)| !self.pardoned.contains(number));
        open.map(|(_, crash)| crash)
    }

    /// Why the job fails, if these are enough.
    pub(crate) fn verdict(&self) -> Option<String> {
        let (ends, help) = self.evidence("let its queries keep fewer rows and groups")?;
        Some(format!(
            "the job ended the processes that worked on it: {ends}. It is not tried again: {help}"
        ))
    }

    /// Why the stream is suspended, if these are enough.
    pub fn suspension(&self) -> Option<String> {
        let (ends, help) = self.evidence("count by fewer keys")?;
        Some(format!(
            "it ended the processes that worked on it: {ends}. It keeps its data and takes no events; {help}. \
             `cortado events resume` lets it go on"
        ))
    }

    /// The ends and what to do, if they are enough. `saving` says how to need less memory.
    fn evidence(&self, saving: &str) -> Option<(String, String)> {
        let share = |crash: &Crash| WHOLE.div_ceil(u32::from(crash.suspects.max(1)));
        if self.open().map(share).sum::<u32>() < ENOUGH {
            return None;
        }
        let ends: Vec<_> = self.open().map(Crash::to_string).collect();
        let help = match self.open().any(|crash| matches!(crash.cause, Cause::Panic(_))) {
            true => "this is a bug: report it with the plan".to_owned(),
            false => format!(
                "{saving}, or give the nodes more memory; their memory_mib must leave room for the rest of \
                 the process"
            ),
        };
        Some((ends.join("; "), help))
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
