//! The batches of a stream that a query reads, and the entries of the stream's log that say how to read them.
//!
//! The plan comes from a client. The submission has checked that the client may look at what the owner in the plan has;
//! each worker checks that this is the stream's owner.

use cortado_engine::sql::StreamTable;
use cortado_protocol::job::JobEntry;
use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::{Coverage, Edge, SlotSet};

use crate::facts::Facts;
use crate::jobs::sources::Lack;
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
    /// The slots with the numbers of these partitions; `None` if the stream has none of them.
    pub(crate) fn of(stream: &'p StreamTable, partitions: SlotSet) -> Option<Self> {
        let slots = partitions.and(SlotSet::first(stream.slots.into()));
        (!slots.is_empty()).then_some(Self { stream, slots })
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
        let of_log = |coverage| EdgeCoverage { edge: Edge::JOB, slots: SlotSet::META, coverage };
        let Some(brief) = log.and_then(|log| log.brief.as_ref()) else {
            // With only a part of the log, this node could take an ended stream for a running one.
            return Some(
                match self.lack_of(facts, vec![of_log([JobEntry::SPEC].into_iter().collect())]) {
                    Some(Lack::Gaps(..)) => {
                        Lack::Gaps(job, vec![of_log(Coverage::range(0, JobEntry::NUMBERS))])
                    }
                    _ => Lack::Pending(job),
                },
            );
        };
        if !brief.is_stream() || brief.owner() != owner || brief.slots != slots {
            return Some(Lack::Lost(format!(
                "the job {job} is no stream of '{owner}' with {slots} slots, as the plan says of '{name}'"
            )));
        }
        let is_retired = |(edge, numbers): &(Edge, Coverage)| {
            numbers.iter().next().is_some_and(|first| first < facts.ledger.floor(job, *edge))
        };
        if cut.kept.iter().any(is_retired) {
            return Some(Lack::Lost(format!(
                "the oldest events of the stream '{name}' were retired before the query had read them: run it again"
            )));
        }
        let batches = cut.kept.iter().cloned().map(|(edge, coverage)| EdgeCoverage {
            edge,
            slots: self.slots,
            coverage,
        });
        self.lack_of(facts, [of_log(self.definitions())].into_iter().chain(batches).collect())
    }

    fn lack_of(self, facts: &Facts, wanted: Vec<EdgeCoverage>) -> Option<Lack> {
        let job = self.stream.job;
        let Some(held) = facts.ledger.job(job) else { return Some(Lack::Gaps(job, wanted)) };
        let gaps = held.missing(&wanted);
        if !gaps.is_empty() {
            return Some(Lack::Gaps(job, gaps));
        }
        let awaits =
            |part: &EdgeCoverage| held.edge(part.edge).is_some_and(|edge| edge.awaits(part));
        wanted.iter().any(awaits).then_some(Lack::Pending(job))
    }

    /// The records of the specification, the schema set and the batches.
    pub(crate) fn located(self, facts: &Facts) -> Vec<Located> {
        let StreamTable { job, cut, .. } = self.stream;
        let mut all = facts.located(*job, [(Edge::JOB, self.definitions())].iter(), SlotSet::META);
        all.extend(facts.located(*job, cut.kept.iter(), self.slots));
        all
    }
}

/// Adds the work of a stream's scan to the bytes of each slot. Ids spread events evenly.
pub(crate) fn weigh(stream: &StreamTable, by_slot: &mut [u64]) {
    let events = (stream.cut.counted / u64::from(stream.slots.max(1))).clamp(1, u32::MAX.into());
    by_slot.iter_mut().take(stream.slots.into()).for_each(|bytes| *bytes += events * EVENT_BYTES);
}
