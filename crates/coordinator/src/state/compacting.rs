//! A compaction of the stream in progress.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cortado_protocol::stream::{Digest, LetterFilter, Place};
use cortado_protocol::view::{BatchSet, ViewId};
use cortado_protocol::{Coverage, Edge};
use cortado_stream::batch_set::whole;
use cortado_stream::compaction::{Assembled, Holds, PartInfo, PartNames, RowFilter, Sent};
use cortado_stream::{Cut, WindowKey, batch_set};

use crate::slot_round::SlotRound;
use crate::turns::Turns;

/// Only the memory of its coordinator has it. If it is given up, its parts are garbage of an old generation.
#[derive(Debug, Default)]
pub(crate) struct Compacting {
    /// The checkpoint that it follows from. Any other one makes it void.
    pub(crate) checkpoint_ms: Option<i64>,
    /// Events are judged as of this cut.
    pub(crate) cut: Cut,
    /// The batches below these numbers go into parts, and those of them and of the old parts that are left.
    pub(crate) floors: BTreeMap<Edge, u64>,
    pub(crate) todo: BatchSet,
    /// The old parts that it writes again.
    pub(crate) replaced: BTreeSet<Edge>,
    /// The new parts that are durable.
    pub(crate) made: Vec<(Edge, PartInfo)>,
    /// The step in progress, and the number of those that have begun.
    pub(crate) step: Option<Step>,
    pub(crate) steps: u64,
    pub(crate) sent: BTreeMap<Edge, Sent>,
    pub(crate) valid: BTreeMap<WindowKey, u64>,
    pub(crate) digests: BTreeMap<Edge, Digest>,
    /// The entries of outputs below these numbers go into parts, and those that are left.
    pub(crate) output_floors: BTreeMap<Edge, u64>,
    pub(crate) outputs: BatchSet,
    /// The old parts with rows that become one part each, in the order of their rows.
    pub(crate) merges: Vec<Vec<Edge>>,
    /// The views whose runs still have to leave those entries.
    pub(crate) views: BTreeSet<ViewId>,
    /// The id of the vacuum that it serves.
    pub(crate) vacuum: Option<u64>,
    pub(crate) letters: LetterFilter,
    pub(crate) rows: Arc<RowFilter>,
    /// If it erases the rows of views: the number of deletions when it began.
    pub(crate) deletions: Option<u64>,
    pub(crate) deleted_letters: BTreeSet<Place>,
    /// The steps in a row that have failed.
    pub(crate) failures: u8,
    /// The number of owners that could not pack each slot.
    pub(crate) turns: Turns,
    /// Whether only its checkpoint is missing, and the time of that checkpoint once it is being written.
    pub(crate) is_complete: bool,
    pub(crate) committed_ms: Option<i64>,
}

/// A step of a compaction.
#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) names: PartNames,
    /// The slots that pack its events, while the stream takes other steps.
    pub(crate) round: Option<SlotRound>,
    /// The batches and the old parts that it reads. The new parts say which entries of outputs they have.
    pub(crate) input: BatchSet,
    /// The number and the hash of each of these batches, in order.
    pub(crate) hashes: Vec<(Edge, u64, u64)>,
    /// The parts that are being stored, and the rest of its outcome.
    pub(crate) parts: Vec<(Edge, PartInfo)>,
    pub(crate) outcome: Assembled,
}

impl Compacting {
    /// Whether some new part has rows of views.
    pub(crate) fn has_rows_of_views(&self) -> bool {
        self.made.iter().any(|(_, part)| matches!(part.holds, Holds::Rows { has_views: true, .. }))
    }

    /// The parts of the step are durable.
    pub(crate) fn commit_step(&mut self) {
        let Some(Step { input: mut done, hashes, mut parts, outcome, .. }) = self.step.take()
        else {
            return;
        };
        for (_, part) in &parts {
            if let Holds::Rows { edge, numbers, .. } = &part.holds {
                done.insert(*edge, Coverage::range(numbers.start, numbers.end));
            }
        }
        hashes.into_iter().for_each(|(edge, number, hash)| {
            self.digests.entry(edge).or_default().push(number, hash)
        });
        self.todo = batch_set::minus(&self.todo, &done);
        self.outputs = batch_set::minus(&self.outputs, &done);
        self.todo.extend(
            outcome.outdated.into_iter().filter(|part| self.replaced.insert(*part)).map(whole),
        );
        for (edge, sent) in outcome.sent {
            *self.sent.entry(edge).or_default() += sent;
        }
        for (window, events) in outcome.valid {
            *self.valid.entry(window).or_default() += events;
        }
        Arc::make_mut(&mut self.rows).letters.extend(&outcome.deleted);
        self.deleted_letters.extend(outcome.deleted);
        self.made.append(&mut parts);
        self.failures = 0;
    }
}
