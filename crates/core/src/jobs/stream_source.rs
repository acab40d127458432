//! The batches of a stream that a query reads, and the entries of the stream's log that say how to read them.
//!
//! The plan comes from a client. The submission has checked that the client may look at what the owner in the plan has;
//! each worker checks that this is the stream's owner.

use cortado_engine::sql::{SqlState, StreamTable};
use cortado_protocol::job::JobEntry;
use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::{Coverage, Edge, SlotSet};

use crate::facts::Facts;
use crate::jobs::sources::{Lack, of_log, whole_log};
use crate::storage::record::Located;

/// The bytes of a file that take about as long to scan as one event.
const EVENT_BYTES: u64 = 512;

/// Some slots of a stream, as of a query's cut.
#[derive(Clone, Copy)]
pub(crate) struct StreamBatches<'p> {
    stream: &'p StreamTable,
    slots: SlotSet,
}

impl<'p> StreamBatches<'p> {
    /// The slots that store the events of these partitions; `None` if the stream has none of them.
    pub(crate) fn of(stream: &'p StreamTable, partitions: SlotSet) -> Option<Self> {
        let all = SlotSet::first(stream.slots.into());
        let own = partitions.and(all);
        let slots = if stream.cut.has_mixed_keys() { all } else { own };
        (!own.is_empty()).then_some(Self { stream, slots })
    }

    pub(crate) fn slots(self) -> SlotSet {
        self.slots
    }

    /// The numbers of the specification and the schema set in the stream's log.
    fn definitions(self) -> Coverage {
        [JobEntry::SPEC, JobEntry::number_of_set(self.stream.cut.schema_set)].into_iter().collect()
    }

    /// Why this node can't scan them now.
    pub(crate) fn lack(self, facts: &Facts) -> Option<Lack> {
        let StreamTable { job, ref name, ref owner, slots, ref cut, .. } = *self.stream;
        let log = facts.jobs.get(job);
        if facts.ledger.is_forgotten(job) || log.is_some_and(|log| log.cancelled && !log.is_done())
        {
            return Some(Lack::Lost(format!(
                "the stream '{name}' was dropped before the query had read it"
            )));
        }
        let Some(brief) = log.and_then(|log| log.brief.as_ref()) else {
            return Some(match facts.ledger.has_spec(job) {
                true => Lack::Pending(job),
                false => Lack::Gaps(job, vec![whole_log()]),
            });
        };
        if !brief.is_stream || brief.owner() != owner || brief.slots != slots {
            return Some(Lack::Lost(format!(
                "the job {job} is no stream of '{owner}' with {slots} slots, as the plan says of '{name}'"
            )));
        }
        let is_retired = |(edge, numbers): &(Edge, Coverage)| {
            numbers.iter().next().is_some_and(|first| first < facts.ledger.floor(job, *edge))
        };
        if cut.batches().any(is_retired) {
            let message = format!(
                "events of the stream '{name}' were compacted or retired before the query had read them: run it again"
            );
            return Some(Lack::Lost(SqlState::SERIALIZATION.with(message).into()));
        }
        let batches = cut.batches().cloned().map(|(edge, coverage)| EdgeCoverage {
            edge,
            slots: self.slots,
            coverage,
        });
        let wanted = Vec::from_iter([of_log(self.definitions())].into_iter().chain(batches));
        let gaps = facts.ledger.missing(job, wanted.clone());
        if !gaps.is_empty() {
            return Some(Lack::Gaps(job, gaps));
        }
        facts.ledger.awaits_any(job, &wanted).then_some(Lack::Pending(job))
    }

    /// The records of the specification, the schema set and the batches.
    pub(crate) fn located(self, facts: &Facts) -> Vec<Located> {
        let StreamTable { job, cut, .. } = self.stream;
        let mut all = facts.ledger.located(*job, &of_log(self.definitions()));
        all.extend(facts.located(*job, cut.batches(), self.slots));
        all
    }
}

/// Adds the work of a stream's scan to the bytes of each slot. Ids spread events evenly.
pub(crate) fn weigh(stream: &StreamTable, by_slot: &mut [u64]) {
    let events = (stream.cut.counted / u64::from(stream.slots.max(1))).clamp(1, u32::MAX.into());
    by_slot.iter_mut().take(stream.slots.into()).for_each(|bytes| *bytes += events * EVENT_BYTES);
}

#[cfg(test)]
mod tests {
    use cortado_protocol::entry::{Entry, Source};
    use cortado_protocol::job::JobSpec;
    use cortado_protocol::stream::Floors;
    use cortado_protocol::{EntryKey, JobId};

    use super::*;
    use crate::outbox::Outbox;
    use crate::storage::record::RecordRef;
    use crate::testing::{facts_of, restore, spec_of};

    const JOB: JobId = JobId(1);

    fn edge() -> Edge {
        Edge::publisher("p", 0)
    }

    /// A stream of `me` with one batch.
    fn stream() -> StreamTable {
        let mut stream = StreamTable::unplaced("s", Vec::new(), None);
        stream.cut.kept.push((edge(), Coverage::range(0, 1)));
        StreamTable { job: JOB, owner: "me".to_owned(), slots: 4, ..stream }
    }

    /// A node with the log of that stream.
    fn with_log() -> Facts {
        let mut facts = facts_of(&["a"]);
        facts.jobs.apply(
            JOB,
            facts.now,
            0,
            JobEntry::Spec(JobSpec { tables: Vec::new(), ..spec_of(JOB) }),
        );
        for number in [JobEntry::SPEC, JobEntry::number_of_set(0)] {
            restore(&mut facts, EntryKey { job: JOB, edge: Edge::JOB, number });
        }
        facts
    }

    fn lack(stream: &StreamTable, facts: &Facts) -> Option<Lack> {
        StreamBatches::of(stream, SlotSet::ALL).unwrap().lack(facts)
    }

    fn is_lost(stream: &StreamTable, facts: &Facts, why: &str) -> bool {
        matches!(lack(stream, facts), Some(Lack::Lost(message)) if message.contains(why))
    }

    #[test]
    fn a_scan_fetches_the_log_and_then_the_batches() {
        let fetches = |facts: &Facts, edge| matches!(lack(&stream(), facts), Some(Lack::Gaps(JOB, gaps)) if gaps.iter().all(|gap| gap.edge == edge));
        let mut facts = with_log();
        assert!(fetches(&facts_of(&["a"]), Edge::JOB) && fetches(&facts, edge()));
        let batch = Entry::new(
            EntryKey { job: JOB, edge: edge(), number: 0 },
            Source::default(),
            SlotSet::first(4),
            &[],
        );
        facts.ledger.restore(&batch.head, RecordRef { segment: 2, offset: 0, len: 1 });
        assert!(lack(&stream(), &facts).is_none());
    }

    #[test]
    fn a_plan_that_names_another_owner_or_other_slots_reads_nothing() {
        for stream in [
            StreamTable { owner: "you".to_owned(), ..stream() },
            StreamTable { slots: 2, ..stream() },
        ] {
            assert!(is_lost(&stream, &with_log(), "is no stream of"));
        }
    }

    #[test]
    fn a_scan_fails_if_its_events_are_gone() {
        let mut facts = with_log();
        let floors = Floors {
            before_ms: 0,
            checkpoint: (edge(), 0),
            generation: 0,
            floors: vec![(edge(), 1)],
        };
        facts.ledger.retire(&mut Outbox::new(1), JOB, &floors);
        assert!(is_lost(&stream(), &facts, "retired"));
        facts.jobs.apply(JOB, facts.now, 0, JobEntry::Cancel);
        assert!(is_lost(&stream(), &facts, "dropped"));
    }
}
