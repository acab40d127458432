//! What a stream does about the outcome of its [comparison](super::comparison): it waits, records verdicts, and forgets
//! what it has read of the copies that lost.

use cortado_core::coordinator::{Facts, Next, Outbox, StreamLog, job_log_entry};
use cortado_protocol::JobId;
use cortado_protocol::job::JobEntry;

use super::Streams;
use super::comparison::Comparison;
use super::ended::{Ended, is_ended_here};
use super::stream::{Step, Stream};

impl Streams {
    /// Drives a job that is no running stream of this coordinator.
    pub(super) fn drive_ended(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> Next {
        if let Some(stream) = self.all.remove(&job) {
            self.ended.insert(job, Ended { comparison: stream.comparison, ..Ended::default() });
        }
        let Some(ended) = self.ended.get_mut(&job) else { return Next::Nothing };
        if !is_ended_here(facts, job) {
            self.ended.remove(&job);
            return Next::Nothing;
        }
        ended.compare(facts, out, job);
        self.reads.refuse_events(out, job, || ended.comparison.doubt_of_batches(facts, job));
        // If the entry is not stored, a later round of the comparison comes to the same verdicts.
        let verdicts = ended.comparison.take_verdicts(job);
        verdicts.map_or(Next::Nothing, |entry| Next::Replicate(job_log_entry(job, &entry).into()))
    }

    /// Drives the ended streams, until one has something to write.
    pub(super) fn tick_ended(&mut self, facts: &Facts, out: &mut Outbox) -> Next {
        let jobs = Vec::from_iter(self.ended.keys().copied());
        let mut steps = jobs.into_iter().map(|job| self.drive(facts, out, job));
        steps.find(|next| !matches!(next, Next::Nothing)).unwrap_or(Next::Nothing)
    }

    /// The comparison of a stream that this node coordinates, unless that has only just begun.
    pub(super) fn comparison_of(&mut self, facts: &Facts, job: JobId) -> Option<&mut Comparison> {
        match self.all.get_mut(&job) {
            Some(stream) => Some(&mut stream.comparison),
            None => is_ended_here(facts, job)
                .then(|| &mut self.ended.entry(job).or_default().comparison),
        }
    }

    /// Why clients can't read the batches of a stream now, if some copy may have another content.
    pub(super) fn doubt(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> Option<String> {
        if !self.all.contains_key(&job) && is_ended_here(facts, job) {
            self.ended.entry(job).or_default().compare(facts, out, job);
        }
        match self.comparison_of(facts, job) {
            Some(comparison) => comparison.doubt_of_batches(facts, job),
            None => facts
                .is_running_stream(job)
                .then(|| "the stream's coordinator has just begun".to_owned()),
        }
    }

    /// The entry by which an operator ends the disputes that the copies do not decide, if there are any.
    pub(super) fn forced_verdicts(&mut self, facts: &Facts, job: JobId) -> Option<JobEntry> {
        let verdicts = self.comparison_of(facts, job)?.forced();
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
        self.comparison.go_on(facts, out, job, Some(self.state.included()));
    }
}

impl Comparison {
    /// Whether the stream may fold, publish and answer: all that it has read is what the members have.
    pub(super) fn is_undisputed(&self, facts: &Facts, log: &StreamLog) -> bool {
        self.followed == log.verdicts.len() && self.is_settled(facts)
    }

    /// Why clients can't read the stream's batches. Unlike queries, such reads pass no barrier.
    pub(super) fn doubt_of_batches(&self, facts: &Facts, job: JobId) -> Option<String> {
        let why = "too few members answer to compare their copies; see `cortado nodes`";
        self.doubt(facts, job).or_else(|| self.lacks_witnesses(facts).then(|| why.to_owned()))
    }

    /// Why the stream may not fold, publish and answer, as a sentence.
    pub(super) fn doubt(&self, facts: &Facts, job: JobId) -> Option<String> {
        self.undecided(facts, job).map(|dispute| dispute.why).or_else(|| {
            (!self.is_undisputed(facts, facts.jobs[job].stream()))
                .then(|| "the members are comparing their copies".to_owned())
        })
    }
}
