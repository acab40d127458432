//! Compaction: merges some runs into one, in steps of limited size.
//!
//! It joins older panes to days, and all retired panes to one.

use std::collections::BTreeSet;

use cortado_engine::view::{Lineage, View};
use cortado_protocol::SlotSet;
use cortado_protocol::view::{UnknownColumns, ViewId};
use cortado_stream::start_of;
use serde::{Deserialize, Serialize};

use crate::address::Address;
use crate::block::Record;
use crate::digests::DIGESTS;
use crate::error::TreeError;
use crate::run::{self, Addition, NewSegments, Reading, Run, RunWriter};
use crate::scan::{Group, Scan};
use crate::shard::{Reached, Remaining, Sharding};

/// The pane of all retired events. None of them is folded again.
pub(crate) const RETIRED: i64 = i64::MIN;

/// A merge in progress.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Compaction {
    /// The runs, as they were when it began.
    pub inputs: Vec<Run>,
    /// The new run so far.
    pub output: Run,
    /// Whether the new run goes to the log.
    pub is_logged: bool,
    pub(crate) aging: Aging,
    /// If the runs are those of another view: what this one takes of them.
    pub heritage: Option<Heritage>,
    /// If that view has retired events: what it knows of them.
    pub(crate) legacy: Option<Legacy>,
    /// If its inputs lie in the meta slot and the new run gets shards: which ones.
    pub resharding: Option<Sharding>,
    /// The number of entries that a step needs in the log. It grows if a key is too large for one.
    pub entries: u64,
    /// What is left to do.
    pub remaining: Remaining,
}

/// What a merge may forget. Times are milliseconds since the Unix epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Aging {
    /// Earlier panes join to coarse ones of the length `coarse_ms`.
    pub(crate) coarse_before_ms: i64,
    pub(crate) coarse_ms: i64,
    /// Earlier panes join to [`RETIRED`].
    pub(crate) retired_ms: i64,
    /// Windows that end by this time are dropped.
    pub(crate) expired_ms: Option<i64>,
    /// The changes up to this stamp are published.
    pub(crate) published: u64,
    /// Whether it reads all runs of its kind, and drops all keys that have no row.
    pub(crate) is_major: bool,
}

/// What a host has done in a step.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Merged {
    /// The next segments of the new run.
    pub addition: Addition,
    reached: Reached,
    /// See [`Legacy::unknown_aggregates`].
    pub(crate) unknown_aggregates: BTreeSet<usize>,
}

/// Takes the records of a new run, in order.
pub(crate) type Write<'w> = &'w mut dyn FnMut(&Record<'_>) -> Result<(), TreeError>;

impl Aging {
    fn pane(&self, pane: i64) -> i64 {
        match pane {
            _ if pane < self.retired_ms => RETIRED,
            _ if pane < self.coarse_before_ms => start_of(pane, self.coarse_ms),
            _ => pane,
        }
    }
}

/// What a view inherits from the one that it replaces.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heritage {
    /// The old view.
    pub old: ViewId,
    /// Whether both views have one definition. Then the new one takes all states as they are, and needs no fill.
    pub is_whole: bool,
    /// The hashes of the keys whose retired events it leaves out, in order.
    pub forgotten: Vec<u128>,
}

/// What the old view of a [`Heritage`] knows of its retired events as a whole.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Legacy {
    pub(crate) lineage: Lineage,
    pub(crate) unknown: Vec<UnknownColumns>,
    /// The places of the new aggregates that any row so far lacks.
    pub(crate) unknown_aggregates: BTreeSet<usize>,
}

impl Compaction {
    /// A merge of some runs into an empty one.
    pub(crate) fn new(inputs: Vec<Run>, output: Run, is_logged: bool, aging: Aging) -> Self {
        let remaining = Remaining::all_of(run::shards_of(&inputs));
        Self { inputs, output, is_logged, aging, entries: 1, remaining, ..Self::default() }
    }

    /// Tells it from the other merges of its view.
    #[must_use]
    pub fn id(&self) -> u64 {
        self.output.id
    }

    /// What the host of some shards needs for a step.
    #[must_use]
    pub fn within(&self, shards: SlotSet) -> Self {
        Self {
            inputs: run::within(&self.inputs, shards),
            output: Run::default(),
            heritage: self.heritage.clone(),
            legacy: self.legacy.clone(),
            remaining: self.remaining.within(shards),
            ..*self
        }
    }

    /// Whether all steps are taken.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.remaining.0.is_empty()
    }

    /// Bytes of its inputs.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.inputs.iter().map(|run| run.bytes).sum()
    }

    /// Computes the next step.
    ///
    /// # Errors
    /// If a run can't be read.
    pub fn step(&self, reading: Reading<'_>) -> Result<(Merged, NewSegments), TreeError> {
        let (aging, mut merger) = (self.aging, reading.view.merger());
        self.rewrite(reading, 8 * reading.step_bytes, |group, write| {
            group.parts.iter_mut().for_each(|part| part.pane = aging.pane(part.pane));
            group.by_pane(&mut merger, |record| {
                let is_told = match record.pane {
                    DIGESTS => aging.is_major,
                    pane => (pane == RETIRED || aging.is_major) && record.stamp <= aging.published,
                };
                if record.state.is_empty() && is_told { Ok(()) } else { write(record) }
            })
        })
    }

    /// Passes about so many bytes of the next keys that have not expired to `visit`, which writes their new records.
    pub(crate) fn rewrite(
        &self,
        reading: Reading<'_>,
        bytes: usize,
        mut visit: impl FnMut(&mut Group, Write<'_>) -> Result<(), TreeError>,
    ) -> Result<(Merged, NewSegments), TreeError> {
        let kept = self.aging.expired_ms.map_or(i64::MIN, |at| reading.view.first_open(at));
        let mut writer = RunWriter::new(self.is_logged.then_some(reading.step_bytes));
        let (mut group, mut reached, mut read) = (Group::default(), Reached::new(), 0);
        for (&shard, from) in &self.remaining.0 {
            let (mut scan, most) = (Scan::new(&self.inputs, shard, from, reading)?, read + bytes);
            while read < most && scan.next(&mut group)? {
                read += group.bytes();
                let to = self.resharding.map_or(Some(shard), |sharding| sharding.of(&group.key));
                let to = to.ok_or(TreeError::Malformed)?;
                if View::window_of(&group.key) >= kept {
                    visit(&mut group, &mut |record| writer.push(to, record))?;
                }
            }
            reached.push((shard, scan.peek().map(<[u8]>::to_vec)));
            if read >= bytes {
                break;
            }
        }
        let (addition, segments) = writer.finish()?;
        Ok((Merged { addition, reached, unknown_aggregates: BTreeSet::new() }, segments))
    }

    /// Whether it writes runs to the log that are only in memory.
    #[must_use]
    pub fn is_flush(&self) -> bool {
        self.is_logged && self.inputs.iter().any(Run::is_resident)
    }

    /// Takes in a host's step, whose segments are stored from an address on.
    pub fn advance(&mut self, mut step: Merged, first: Address) {
        self.output.extend(&step.addition, first);
        self.remaining.advance(step.reached);
        if let Some(legacy) = &mut self.legacy {
            legacy.unknown_aggregates.append(&mut step.unknown_aggregates);
        }
    }
}
