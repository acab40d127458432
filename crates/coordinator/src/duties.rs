//! The duties of a stream's coordinator. It does one at a time, and they take turns, so that no load keeps one
//! from being done.

use cortado_core::coordinator::{Facts, JobLog, Next, Outbox, Purpose, READ_STREAM, StreamTask};
use cortado_core::task::Task;
use cortado_protocol::JobId;
use cortado_protocol::crash::Crash;
use cortado_protocol::job::JobEntry;
use cortado_protocol::outbox::Position;

use super::events::Reads;
use super::reading;
use super::stream::{Duty, Step, Stream, new_edge};

impl Stream {
    /// Begins the next duty that has work, or else the end of the stream.
    pub(super) fn go_on(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, log): (JobId, &JobLog),
        reads: &mut Reads,
    ) -> Next {
        self.end_view_step();
        self.end_compaction_step();
        self.follow_hosts(facts, job);
        let is_suspended = self.is_suspended();
        let crashes = log.blame().into_iter().flat_map(|blame| blame.open());
        if is_suspended && crashes.into_iter().any(|crash| crash.task == READ_STREAM) {
            return Next::Nothing;
        }
        // Outputs come first, so that nothing is published twice.
        if let Some(task) = reading::published(facts, job, &self.state) {
            return self.read(out, job, task);
        }
        // Only a member that had lost its promise can have let such a round become durable.
        let is_void = self.state.has_void_round(self.edge) || self.state.is_over(self.edge);
        if std::mem::take(&mut self.must_leave_edge) || is_void {
            self.edge = new_edge(facts, out, job);
        }
        if let Some(verdicts) = self.comparison.take_verdicts(job) {
            return self.record(job, &verdicts);
        }
        // Copies that are fetched meanwhile could outvote the acknowledged ones.
        if !self.comparison.is_undisputed(facts, log.stream()) {
            return Next::Nothing;
        }
        self.committed.look(facts, out, reads, (job, &self.state));
        // Without witnesses, an output could count a copy that loses. It would stay on this disk, and spread later.
        let may_write = !is_suspended
            && self.is_settled_here(facts, job)
            && !self.may_miss_retirement(facts)
            && !self.comparison.lacks_witnesses(facts);
        if may_write && let Some(seed) = self.missing_seed(facts, job) {
            return self.record(job, &seed);
        }
        // Other duties get at least every second step.
        self.has_jumped_turn =
            may_write && !self.has_jumped_turn && self.end_ready_fold(facts, out, job);
        if self.has_jumped_turn {
            return self.send_unsent(job);
        }
        for _ in Duty::ALL {
            let (turn, duty) = (self.turn, Duty::ALL[self.turn]);
            self.turn = (turn + 1) % Duty::ALL.len();
            if (may_write || matches!(duty, Duty::Read | Duty::Gather))
                && let Some(next) = self.attend(duty, facts, out, (job, log), reads)
            {
                if matches!(duty, Duty::Compact) && self.compaction_keeps_turn(facts, log.stream())
                {
                    self.turn = turn;
                }
                return next;
            }
        }
        if may_write { self.end(facts, out, (job, log)) } else { Next::Nothing }
    }

    /// Begins a duty; `None` if it has no work.
    fn attend(
        &mut self,
        duty: Duty,
        facts: &Facts,
        out: &mut Outbox,
        (job, log): (JobId, &JobLog),
        reads: &mut Reads,
    ) -> Option<Next> {
        let has_begun = match duty {
            Duty::Read => return self.read_summaries(facts, out, job),
            Duty::Gather => return self.gather(facts, out, job),
            Duty::Seal => return self.seal(facts, out, (job, log), reads),
            Duty::Pardon => return self.pardon(facts, (job, log)),
            Duty::Views => self.maintain(facts, out, job),
            Duty::Compact => self.compact(facts, out, job),
            Duty::Round => self.begin_round(facts, out, (job, log)),
            // An output batch includes all batches that were read, so only a round may follow dead letters.
            Duty::Late | Duty::Deliveries if self.state.has_letters() => false,
            Duty::Late => self.read_late(facts, out, job),
            Duty::Deliveries => self.save_deliveries(facts, job, self.may_close(log.stream())),
            Duty::Retire => self.retire(facts, out, (job, log)),
        };
        has_begun.then(|| self.send_unsent(job))
    }

    fn read(&mut self, out: &mut Outbox, job: JobId, task: StreamTask) -> Next {
        self.step = Step::Read;
        out.run(Task::Stream(job, task), Purpose::Stream(job));
        Next::Nothing
    }

    fn read_summaries(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> Option<Next> {
        // A checkpoint needs a moment at which all late events have their rows, and the views have all events.
        let is_sound = !self.stuck && self.trouble.is_none() && self.is_settled_here(facts, job);
        if is_sound
            && !self.state.views.live.as_ref().is_some_and(|live| self.overtakes_repair(live))
            && !self.state.is_torn(&self.state.cut())
            && self.retiring.as_ref().is_some_and(|retiring| {
                retiring.waits_for_views() || retiring.waits_for_rows && self.state.has_late()
            })
        {
            return None;
        }
        let mut is_unchecked = false;
        // What an output includes is read in any case.
        let stops = self.queries.stops().chain(self.pinned_cuts.stops());
        let stop = stops
            .filter(|stop| {
                stop.number
                    >= self.state.read_of(stop.edge).max(self.state.included().of(stop.edge))
            })
            .min();
        let may_read = |edge, number| {
            if stop == Some(Position { edge, number }) {
                return false;
            }
            let counts =
                facts.seal(job, edge).is_some() || self.committed.has(&self.state, edge, number);
            let is_checked = self.comparison.has_checked(facts, edge, number);
            is_unchecked |= counts && !is_checked;
            counts && is_checked
        };
        let task = reading::summaries(facts, job, &self.state, may_read);
        if is_unchecked {
            self.comparison.need();
            self.comparison.go_on(facts, out, job, Some(self.state.included()));
        }
        task.map(|task| self.read(out, job, task)).or(is_unchecked.then_some(Next::Nothing))
    }

    /// Fetches what was missing at the last look, too. Other entries are on their way.
    fn gather(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> Option<Next> {
        if !self.gathering.is_due(facts.now) {
            return None;
        }
        let mut missing = reading::gaps(facts, job, &self.state, &self.queries.wanted());
        missing.extend(self.missing_outputs(facts, job));
        missing.extend(self.missing_rows(facts, job));
        missing.extend(self.missing_of_views(facts, job));
        missing.extend(self.missing_of_compaction(facts, job));
        let needs = self.gathering.look(facts.now, missing);
        (!needs.is_empty()).then(|| {
            let attempt = out.fresh_id();
            self.step = Step::Gather(attempt);
            Next::Gather { job, attempt, needs }
        })
    }

    /// Records a pardon of old crashes, if one is due.
    fn pardon(&mut self, facts: &Facts, (job, log): (JobId, &JobLog)) -> Option<Next> {
        let open = log.blame()?.open().map(Crash::number).collect();
        let crashes = self.crashes.pardoned(facts.now, open, self.advanced_at)?;
        Some(self.record(job, &JobEntry::Pardon(crashes)))
    }
}
