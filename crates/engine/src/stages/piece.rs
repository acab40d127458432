//! What goes from stage to stage: the output of a task, the pieces that are cut from it, and the proof that the
//! pieces of a task are its whole input.
//!
//! A piece is a head and the sections of its partitions. The task that made the output is the author of the head, so
//! the proof does not rely on the coordinator or on the network.

use std::collections::BTreeMap;

use cortado_protocol::stage::Exchanged;
use cortado_protocol::{Slot, SlotSet, frame};
use serde::{Deserialize, Serialize};

use super::graph::Stages;
use crate::delta::section;
use crate::error::FinalError;
use crate::spill::{Block, Cursor, Run};
use crate::tally::Tally;
use crate::wire::{DeltaError, put_bytes};

/// What the entries of a section are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Content {
    /// Groups of this pipeline, with the states of their aggregates.
    Groups(usize),
    /// Rows of a reference table behind their keys, for this keying.
    Keyed(usize),
    /// Rows of this query. For the merge, they are its lines with their sort keys, in order.
    Rows(usize),
}

impl Content {
    pub(super) fn number(self) -> u64 {
        match self {
            Self::Groups(at) => 3 * at as u64,
            Self::Keyed(at) => 3 * at as u64 + 1,
            Self::Rows(at) => 3 * at as u64 + 2,
        }
    }

    fn of(number: usize) -> Self {
        [Self::Groups, Self::Keyed, Self::Rows][number % 3](number / 3)
    }
}

/// What a task has made for the stages that read it.
pub struct Output {
    pub(super) stage: u8,
    /// The task's partitions.
    pub(super) covers: SlotSet,
    /// By pipeline, what was read of the batches: by this scan, or by all scans that this task goes back to.
    pub(super) scanned: Vec<Tally>,
    /// The sections for each stage and partition.
    pub(super) made: BTreeMap<(u8, Slot), (Tally, Run)>,
}

#[derive(Serialize, Deserialize)]
struct Head {
    from: u8,
    covers: SlotSet,
    scanned: Vec<Tally>,
    to: u8,
    partitions: SlotSet,
    /// The partitions that have sections, and their bytes.
    made: Vec<(Slot, Tally, u64)>,
}

impl Output {
    /// The piece for a task that computes these partitions of a stage.
    #[must_use]
    pub fn piece(&self, to: u8, partitions: SlotSet) -> Run {
        let (mut made, mut sections, mut encoded) = (Vec::new(), Run::default(), Vec::new());
        for partition in partitions.iter() {
            if let Some((tally, run)) = self.made.get(&(to, partition)) {
                made.push((partition, *tally, run.len()));
                sections.append(run.clone());
            }
        }
        let Self { stage: from, covers, .. } = *self;
        let head = Head { from, covers, scanned: self.scanned.clone(), to, partitions, made };
        put_bytes(&mut encoded, &frame::to_postcard(&head));
        sections.behind(encoded)
    }

    /// How much it has for each stage and partition.
    #[must_use]
    pub fn sizes(&self) -> Vec<Exchanged> {
        let size = |(&(to, partition), (tally, run)): (_, &(Tally, Run))| Exchanged {
            to,
            partition,
            rows: tally.entries,
            bytes: run.len(),
        };
        self.made.iter().map(size).collect()
    }

    /// The blocks that hold it.
    pub fn blocks(&self) -> impl Iterator<Item = &Block> {
        self.made.values().flat_map(|(_, run)| run.blocks())
    }
}

/// A section of a piece.
pub(super) struct Received {
    /// The place of the piece among those of the task.
    pub(super) piece: usize,
    pub(super) partition: Slot,
    pub(super) content: Content,
    pub(super) entries: u64,
    pub(super) bytes: Run,
}

/// The input of a task, which is proved to be complete.
pub(super) struct Input {
    pub(super) sections: Vec<Received>,
    /// By pipeline, what the scans have read of the batches.
    pub(super) scanned: Vec<Tally>,
}

impl Input {
    /// Checks that the pieces cover each stage that the task reads exactly once, that each piece has the rows and the
    /// hash that its author gave, and that all go back to scans of the same batches.
    pub(super) fn prove(
        stages: &Stages,
        (stage, partitions): (u8, SlotSet),
        pieces: Vec<Run>,
    ) -> Result<Self, FinalError> {
        let name = |stage| stages.get(stage).map_or_else(String::new, |stage| stage.to_string());
        let wrong =
            |from, problem| FinalError::Exchange { from: name(from), to: name(stage), problem };
        let mut covered: BTreeMap<_, _> =
            stages.inputs(stage).iter().map(|from| (*from, SlotSet::EMPTY)).collect();
        let (mut sections, mut lineages) = (Vec::new(), Vec::new());
        let mut of_scans = vec![Tally::default(); stages.plan.pipelines().len()];
        for (piece, run) in pieces.into_iter().enumerate() {
            let mut cursor = Cursor::new(run);
            let head: Head = frame::from_postcard(cursor.bytes()?)
                .map_err(|_| DeltaError::Malformed("head of a piece"))?;
            let is_meant = (head.to, head.partitions) == (stage, partitions);
            let cover = covered.get_mut(&head.from).filter(|_| is_meant);
            let cover =
                cover.ok_or_else(|| wrong(head.from, "a piece is meant for another task"))?;
            if !cover.and(head.covers).is_empty() {
                return Err(wrong(head.from, "a piece has come twice"));
            }
            *cover = cover.or(head.covers);
            for (partition, tally, len) in head.made {
                let read = read_sections(cursor.take(len)?, (piece, partition), &mut sections);
                match read {
                    Ok(read) if read == tally => {}
                    Err(error @ FinalError::Scratch(_)) => return Err(error),
                    _ => return Err(wrong(head.from, "a piece has other rows than were made")),
                }
            }
            if head.from == Stages::SCAN {
                of_scans.iter_mut().zip(head.scanned).for_each(|(all, own)| all.merge(own));
            } else {
                lineages.push((head.from, head.scanned));
            }
        }
        if let Some((from, _)) =
            covered.iter().find(|(_, cover)| **cover != SlotSet::first(stages.partitions))
        {
            return Err(wrong(*from, "a piece is missing"));
        }
        let earlier = lineages.first().filter(|_| !covered.contains_key(&Stages::SCAN));
        let scanned = earlier.map_or(of_scans, |(_, scanned)| scanned.clone());
        match lineages.iter().find(|(_, other)| *other != scanned) {
            Some((from, _)) => Err(wrong(*from, "the pieces were made of different batches")),
            None => Ok(Self { sections, scanned }),
        }
    }

    /// The sections with this content.
    pub(super) fn of(&self, content: Content) -> impl Iterator<Item = &Received> {
        self.sections.iter().filter(move |section| section.content == content)
    }
}

/// Finds the sections of one partition of a piece, and counts them.
fn read_sections(
    mut run: Run,
    (piece, partition): (usize, Slot),
    sections: &mut Vec<Received>,
) -> Result<Tally, FinalError> {
    let (mut cursor, mut tally) = (Cursor::new(run.clone()), Tally::default());
    while !cursor.is_empty() {
        let (whole, (number, entries, len)) = cursor
            .record(|reader| section(reader).map(|of| (of.number, of.entries, of.content.len())))?;
        tally.add(entries, whole);
        let _head = run.split_to((whole.len() - len) as u64);
        let (content, bytes) = (Content::of(number), run.split_to(len as u64));
        sections.push(Received { piece, partition, content, entries, bytes });
    }
    Ok(tally)
}
