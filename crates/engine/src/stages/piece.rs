//! What goes from stage to stage: the output of a task, the pieces that are cut from it, and the proof that the
//! pieces of a task are its whole input.
//!
//! A piece is a head and the sections of its partitions. The task that made the output is the author of the head, so
//! the proof does not rely on the coordinator or on the network.
//!
//! The rows and the order-free hashes of the pieces must be those that their authors counted, and all pieces must go
//! back to scans of the same batches. At the end, the coordinator compares those scans with the summaries of the
//! batches. After a difference all stages begin again, and the third difference fails the job. The receipt has no
//! rows of exchanges, because they depend on the choice of nodes.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_exec::error::FinalError;
use cortado_exec::spill::{Block, Cursor, Run};
use cortado_protocol::stage::Exchanged;
use cortado_protocol::{META_SLOT, Slot, SlotSet, frame};
use cortado_types::Tally;
use cortado_types::wire::{DeltaError, put_bytes};
use serde::{Deserialize, Serialize};

use super::graph::Stages;
use crate::delta::section;

/// What a task has made for the stages that read it.
pub struct Output {
    pub(super) stage: u8,
    /// The task's partitions.
    pub(super) covers: SlotSet,
    /// By scan, what was read of the batches: by this task, or by all tasks of an earlier stage that it goes back to.
    pub(super) scanned: Vec<Option<Tally>>,
    /// The sections for each stage and partition. Those of the meta slot are broadcast.
    pub(super) made: BTreeMap<(u8, Slot), (Tally, Run)>,
}

#[derive(Serialize, Deserialize)]
struct Head {
    from: u8,
    covers: SlotSet,
    scanned: Vec<Option<Tally>>,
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
        for partition in partitions.iter().filter(|slot| *slot != META_SLOT).chain([META_SLOT]) {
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

    /// Its bytes, for another node; `None` if its sections have more than `most`, or are not in memory.
    #[must_use]
    pub fn encode_within(&self, most: u64) -> Option<Bytes> {
        if self.made.values().map(|(_, run)| run.len()).sum::<u64>() > most {
            return None;
        }
        let made = self.made.iter().map(|(to, (tally, run))| Some((to, tally, run.in_memory()?)));
        let made: Vec<_> = made.collect::<Option<_>>()?;
        Some(frame::to_postcard(&(self.stage, self.covers, &self.scanned, made)))
    }

    /// Reads those bytes. The tasks that read its pieces check them.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (stage, covers, scanned, made): (_, _, _, Vec<(_, _, Bytes)>) =
            frame::from_postcard(bytes).ok()?;
        let made = made.into_iter().map(|(to, tally, sections)| (to, (tally, sections.into())));
        Some(Self { stage, covers, scanned, made: made.collect() })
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
    pub(super) entries: u64,
    pub(super) bytes: Run,
}

/// By exchange and partition.
type Sections = BTreeMap<(usize, Slot), Vec<Received>>;

/// The input of a task, which is proved to be complete.
pub(super) struct Input {
    sections: Sections,
    /// By scan, what the earlier stages have read of the batches.
    pub(super) scanned: Vec<Option<Tally>>,
}

impl Input {
    /// Checks that the pieces cover each stage that the task reads exactly once, that each piece has the rows and the
    /// hash that its author gave, and that all go back to scans of the same batches.
    pub(super) fn prove(
        stages: &Stages,
        (stage, partitions): (u8, SlotSet),
        pieces: Vec<Run>,
    ) -> Result<Self, FinalError> {
        let wrong = |from, problem| FinalError::Exchange {
            from: stages.name(from),
            to: stages.name(stage),
            problem,
        };
        let mut covered: BTreeMap<_, _> =
            stages.inputs(stage).iter().map(|from| (*from, SlotSet::EMPTY)).collect();
        let (scans, mut sections, mut lineages) =
            (&stages.dataflow().scans, Sections::new(), Vec::new());
        let mut scanned = vec![None; scans.len()];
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
            for (at, (scan, read)) in scans.iter().zip(head.scanned).enumerate() {
                match read {
                    Some(read) if scan.stage == head.from => {
                        scanned[at].get_or_insert_with(Tally::default).merge(read)
                    }
                    Some(read) => lineages.push((head.from, at, read)),
                    None => {}
                }
            }
        }
        if let Some((from, _)) =
            covered.iter().find(|(_, cover)| **cover != SlotSet::first(stages.partitions))
        {
            return Err(wrong(*from, "a piece is missing"));
        }
        match lineages.iter().find(|(_, scan, read)| *scanned[*scan].get_or_insert(*read) != *read)
        {
            Some((from, ..)) => Err(wrong(*from, "the pieces were made of different batches")),
            None => Ok(Self { sections, scanned }),
        }
    }

    /// Takes the sections that an exchange has for a partition, in the order of the pieces.
    pub(super) fn take(&mut self, exchange: usize, partition: Slot) -> Vec<Received> {
        self.sections.remove(&(exchange, partition)).unwrap_or_default()
    }
}

/// Finds the sections of one partition of a piece, and counts them.
fn read_sections(
    mut run: Run,
    (piece, partition): (usize, Slot),
    sections: &mut Sections,
) -> Result<Tally, FinalError> {
    let (mut cursor, mut tally) = (Cursor::new(run.clone()), Tally::default());
    while !cursor.is_empty() {
        let (whole, (number, entries, len)) = cursor.record(|reader| {
            section(reader).map(|head| (head.number, head.entries, head.content.len()))
        })?;
        tally.add(entries, whole);
        let _head = run.split_to((whole.len() - len) as u64);
        let received = Received { piece, entries, bytes: run.split_to(len as u64) };
        sections.entry((number, partition)).or_default().push(received);
    }
    Ok(tally)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_output_gives_the_same_pieces_on_another_node() {
        let (tally, covers) = (Tally { sections: 1, entries: 2, hash: 3 }, SlotSet::first(2));
        let made = [((5, Slot(1)), (tally, b"rows".to_vec().into()))].into();
        let output = Output { stage: 4, covers, scanned: vec![None, Some(tally)], made };
        let bytes = output.encode_within(4).unwrap();
        let piece = |output: &Output| output.piece(5, covers).read().unwrap();
        assert_eq!(piece(&Output::decode(&bytes).unwrap()), piece(&output));
        assert!(output.encode_within(3).is_none());
        assert!((0..bytes.len()).all(|len| Output::decode(&bytes[..len]).is_none()));
    }
}
