//! What a stream does about the outcome of its [comparison](super::comparison): it waits, records verdicts, and forgets
//! what it has read of the copies that lost.

use cortado_core::coordinator::{Facts, Outbox, StreamLog};
use cortado_protocol::JobId;
use cortado_protocol::job::JobEntry;

use super::Streams;
use super::stream::{Step, Stream};

impl Streams {
    /// Why clients can't read the batches of a running stream now, if some copy may have another content.
    pub(super) fn doubt(&self, facts: &Facts, job: JobId) -> Option<String> {
        match self.all.get(&job) {
            Some(stream) => stream.doubt_of_batches(facts, job),
            None => (facts.is_running_stream(job) && facts.has_protocol_25())
                .then(|| "the stream's coordinator has just begun".to_owned()),
        }
    }

    /// The entry by which an operator ends the disputes that the copies do not decide, if there are any.
    pub(super) fn forced_verdicts(&self, job: JobId) -> Option<JobEntry> {
        let verdicts = self.all.get(&job)?.comparison.forced();
        (!verdicts.is_empty()).then_some(JobEntry::Verdicts(verdicts))
    }
}

impl Stream {
    /// Takes in new verdicts, and goes on with the comparison.
    pub(super) fn compare(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let verdicts = &facts.jobs[job].stream().verdicts;
        if self.comparison.followed != verdicts.len() && matches!(self.step, Step::Idle) {
            let was_read = |(edge, number): &_| {
                (facts.ledger.floor(job, *edge)..self.state.read_of(*edge)).contains(number)
            };
            if verdicts.keys().any(was_read) {
                self.begin_again(facts, out, job);
            }
            self.comparison.followed = verdicts.len();
        }
        self.comparison.go_on(facts, out, job, self.state.included());
    }

    /// Whether it may fold, publish and answer: all that it has read is what the members have.
    pub(super) fn is_undisputed(&self, facts: &Facts, log: &StreamLog) -> bool {
        self.comparison.followed == log.verdicts.len() && self.comparison.is_settled(facts)
    }

    /// Why clients can't read its batches. Unlike queries, such reads pass no barrier.
    pub(super) fn doubt_of_batches(&self, facts: &Facts, job: JobId) -> Option<String> {
        let why = "too few members answer to compare their copies; see `cortado nodes`";
        self.doubt(facts, job)
            .or_else(|| self.comparison.lacks_witnesses(facts).then(|| why.to_owned()))
    }

    /// Why it may not fold, publish and answer, as a sentence.
    pub(super) fn doubt(&self, facts: &Facts, job: JobId) -> Option<String> {
        self.comparison.undecided(facts, job).map(|dispute| dispute.why).or_else(|| {
            (!self.is_undisputed(facts, facts.jobs[job].stream()))
                .then(|| "the members are comparing their copies".to_owned())
        })
    }
}
