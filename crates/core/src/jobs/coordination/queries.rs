//! Transient queries take no place in the queue of jobs. Each coordinator runs as many of its own as that queue has places.

use cortado_engine::Run;
use cortado_protocol::JobId;

use super::Coordination;
use crate::facts::Facts;

impl Coordination {
    /// Gives a query its place; the oldest one is next. Returns whether it runs. A result that is held takes a place, too.
    pub(super) fn admit_query(&mut self, facts: &Facts, job: JobId) -> bool {
        if self.active.get(&job).is_some_and(|active| active.runs()) {
            return true;
        }
        let open =
            facts.jobs.queries().filter(|(other, log)| *other != job && log.ended().is_none());
        let runs = |other| self.active.get(&other).is_some_and(|active| active.runs());
        let before =
            self.held.len() + open.filter(|(other, _)| *other < job || runs(*other)).count();
        let place = (before as u32 + 1).saturating_sub(facts.config.max_running_jobs);
        self.open(facts.now, job).place = Some(place);
        place == 0
    }

    pub(crate) fn held_chunk(&self, job: JobId, chunk: u64) -> Option<Run> {
        self.held.get(&job)?.get(usize::try_from(chunk).ok()?).cloned()
    }

    /// The session of a query needs its result no more.
    pub(crate) fn release(&mut self, job: JobId) {
        self.held.remove(&job);
    }
}
