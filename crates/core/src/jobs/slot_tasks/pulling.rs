//! The pieces that one task pulls from the producers of its input.
//!
//! It asks for one part of a piece at a time, and asks again if no answer comes.

use std::time::Duration;

use bytes::Bytes;
use cortado_engine::{Block, Run};
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::stage::{PieceAt, Producer, StageMessage, Starvation};
use cortado_protocol::{JobId, SlotSet};

use super::resident::Resident;
use crate::facts::Facts;
use crate::jobs::purpose::WorkKey;
use crate::outbox::Outbox;

/// A pull without an answer is repeated after this time: links may drop messages.
const PULL_AGAIN_AFTER: Duration = Duration::from_secs(2);
/// A producer that does not answer for this time is given up.
const SILENT_AFTER: Duration = Duration::from_secs(7);
/// A block of input takes at most one part in this many of a task's memory: a merge holds a block of each piece.
const BLOCKS: usize = 256;

struct Piece {
    producer: Producer,
    /// What has arrived.
    run: Run,
    is_whole: bool,
    /// When the next part was asked for first, and when last.
    asked: Option<(Duration, Duration)>,
}

/// The pieces of one task that are on their way.
pub(super) struct Pulling {
    stage: u8,
    partitions: SlotSet,
    pieces: Vec<Piece>,
}

impl Pulling {
    /// `at_hand` has the whole piece of each producer on this node.
    pub(super) fn new(
        (stage, partitions): (u8, SlotSet),
        at_hand: Vec<(Producer, Option<Run>)>,
    ) -> Self {
        let piece = |(producer, run): (_, Option<Run>)| Piece {
            producer,
            is_whole: run.is_some(),
            run: run.unwrap_or_default(),
            asked: None,
        };
        Self { stage, partitions, pieces: at_hand.into_iter().map(piece).collect() }
    }

    /// Number of pulls without an answer.
    pub(super) fn open(&self) -> usize {
        self.pieces.iter().filter(|piece| piece.asked.is_some()).count()
    }

    pub(super) fn take_whole(&mut self) -> Option<Vec<Run>> {
        let is_whole = self.pieces.iter().all(|piece| piece.is_whole);
        is_whole.then(|| self.pieces.drain(..).map(|piece| piece.run).collect())
    }

    /// Repeats the pulls that are due, and makes new ones while there are credits.
    ///
    /// # Errors
    /// If a producer does not answer.
    pub(super) fn pull(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (job, (coordinator, consumer)): (JobId, WorkKey),
        credits: &mut usize,
    ) -> Result<(), Starvation> {
        let (now, stage, partitions) = (facts.now, self.stage, self.partitions);
        for piece in self.pieces.iter_mut().filter(|piece| !piece.is_whole) {
            let (node, producer) = piece.producer;
            let since = match piece.asked {
                _ if facts.members.is_lost(node) => return Err(Starvation::Silent(producer)),
                Some((since, _)) if now >= since + SILENT_AFTER => {
                    return Err(Starvation::Silent(producer));
                }
                Some((since, last)) if now >= last + PULL_AGAIN_AFTER => since,
                None if *credits > 0 => {
                    *credits -= 1;
                    now
                }
                _ => continue,
            };
            piece.asked = Some((since, now));
            let part = PieceAt { coordinator, producer, consumer, at: piece.run.len() };
            out.send(node, PeerMessage::Stage(job, StageMessage::Pull { part, stage, partitions }));
        }
        Ok(())
    }

    /// Takes the answer to a pull, unless it has come before. `len` is that of the whole piece.
    ///
    /// # Errors
    /// If the producer has lost its output.
    pub(super) fn take(
        &mut self,
        facts: &Facts,
        (part, len): (PieceAt, Option<u64>),
        mut bytes: Bytes,
        resident: &mut Resident,
    ) -> Result<(), Starvation> {
        let awaits = |piece: &&mut Piece| {
            piece.producer.1 == part.producer && piece.asked.is_some() && piece.run.len() == part.at
        };
        let Some(piece) = self.pieces.iter_mut().find(awaits) else { return Ok(()) };
        let len = len.filter(|_| !bytes.is_empty()).ok_or(Starvation::Gone(part.producer))?;
        let block_bytes = (facts.config.memory.operators / BLOCKS).max(64);
        while !bytes.is_empty() {
            let block = Block::from(bytes.split_to(block_bytes.min(bytes.len())));
            resident.add(&block);
            piece.run.push(block);
        }
        (piece.is_whole, piece.asked) = (piece.run.len() >= len, None);
        Ok(())
    }
}
