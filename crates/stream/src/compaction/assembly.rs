//! The work of the coordinator: describes the parts that the blocks of all slots and the dead letters make, and proves that no event
//! is lost.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use cortado_protocol::frame::{self, FrameError};
use cortado_protocol::stream::Place;
use cortado_protocol::{Edge, META_SLOT, Slot};
use serde::{Deserialize, Serialize};

use super::directory::{Holds, NewPart, PartInfo};
use super::letters::{KeptLetter, Letters};
use super::packing::{NewBlock, Packed, PartTerms, places};
use crate::compressed::Compressed;
use crate::letters::DeadLetter;
use crate::mismatch::Mismatch;
use crate::plan::{StreamPlan, WindowKey};
use crate::summary::Summary;

/// The meta slot of a part with events.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contents {
    /// For each publisher of its events, the name and the numbers from the first to the last batch.
    pub publishers: BTreeMap<Edge, (String, Range<u64>)>,
    /// The number of its events, without tombstones.
    pub events: u64,
}

impl Contents {
    /// Reads the delta.
    ///
    /// # Errors
    /// If it is none.
    pub fn decode(delta: &[u8]) -> Result<Self, FrameError> {
        frame::from_postcard::<Compressed>(delta)?.value()
    }
}

/// What some batches of a publisher have had.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sent {
    /// Events, or rows.
    pub rows: u64,
    /// Dead letters among them.
    pub dead: u64,
    /// Bytes of events as they were sent.
    pub bytes: u64,
}

impl Sent {
    /// What is left without some of it.
    #[must_use]
    pub fn without(self, some: Self) -> Self {
        Self {
            rows: self.rows.saturating_sub(some.rows),
            dead: self.dead.saturating_sub(some.dead),
            bytes: self.bytes.saturating_sub(some.bytes),
        }
    }
}

impl std::ops::AddAssign for Sent {
    fn add_assign(&mut self, more: Self) {
        self.rows += more.rows;
        self.dead += more.dead;
        self.bytes += more.bytes;
    }
}

/// The outcome of a step of a compaction.
#[derive(Debug, Default)]
pub struct Assembled {
    /// The new parts.
    pub parts: Vec<NewPart>,
    /// What the batches have had, by publisher.
    pub sent: BTreeMap<Edge, Sent>,
    /// Their valid events, by window.
    pub valid: BTreeMap<WindowKey, u64>,
    /// Other parts that have to be written again.
    pub outdated: BTreeSet<Edge>,
    /// The dead letters that were deleted.
    pub deleted: BTreeSet<Place>,
}

/// Collects the meta slots of the batches and parts of a step.
#[derive(Default)]
pub struct Assembly {
    names: BTreeMap<Edge, String>,
    events: u64,
    letters: Vec<KeptLetter>,
    valid: BTreeMap<WindowKey, u64>,
    sent: BTreeMap<Edge, Sent>,
}

impl Assembly {
    /// Adds a batch, whose dead letters age from a time.
    pub fn add_batch(
        &mut self,
        (edge, batch): (Edge, u64),
        summary: &Summary,
        letters: Vec<DeadLetter>,
        until_ms: i64,
    ) {
        self.names.entry(edge).or_insert_with(|| summary.header.publisher.clone());
        self.events += u64::from(summary.valid);
        for count in &summary.windows {
            *self.valid.entry(count.key).or_default() += u64::from(count.events);
        }
        *self.sent.entry(edge).or_default() += Sent {
            rows: summary.received.into(),
            dead: letters.len() as u64,
            bytes: summary.bytes.into(),
        };
        let kept = |DeadLetter { position, reason, path, raw, .. }| KeptLetter {
            place: Place { edge, batch, position },
            until_ms,
            reason,
            path,
            raw,
        };
        self.letters.extend(letters.into_iter().map(kept));
    }

    /// Adds a part with events.
    pub fn add_events(&mut self, contents: Contents) {
        self.names.extend(contents.publishers.into_iter().map(|(edge, (name, _))| (edge, name)));
        self.events += contents.events;
    }

    /// Adds a part with dead letters.
    pub fn add_letters(&mut self, letters: Letters) {
        self.letters.extend(letters.0);
    }

    /// Makes the parts from the answers of the slots, without the dead letters that the terms name.
    ///
    /// # Errors
    /// If the slots have not read exactly the events that were added.
    pub fn finish(
        mut self,
        (plan, terms, layout): (&StreamPlan, &PartTerms, u64),
        answers: &[(Slot, Bytes)],
    ) -> Result<Assembled, Mismatch> {
        let (mut all, mut found) = (Assembled::default(), 0);

        let mut parts = BTreeMap::<_, Vec<_>>::new();
        for (slot, answer) in answers {
            let Packed { blocks, read, mut outdated, mut deleted } =
                frame::from_postcard(answer).map_err(|_| Mismatch::Part)?;
            for (place, block) in places(&blocks).into_iter().zip(blocks) {
                parts.entry(place).or_default().push((*slot, block));
            }
            all.outdated.append(&mut outdated);
            all.deleted.append(&mut deleted);
            found += read;
        }
        if found != self.events {
            return Err(Mismatch::Events { found, valid: self.events });
        }
        all.parts = parts
            .into_iter()
            .map(|(place, blocks)| self.part_of((plan, terms, layout), place, blocks))
            .collect();
        let named = self.letters.extract_if(.., |letter| {
            super::letters::names(&terms.letters, letter.place, &letter.raw)
        });
        all.deleted.extend(named.map(|letter| letter.place));
        self.letters.retain(|letter| letter.until_ms > terms.kept_ms);
        all.parts.extend(Letters::parts_of(self.letters));
        Ok(Assembled { sent: self.sent, valid: self.valid, ..all })
    }

    fn part_of(
        &self,
        (plan, terms, layout): (&StreamPlan, &PartTerms, u64),
        place: (i64, usize),
        blocks: Vec<(Slot, NewBlock)>,
    ) -> NewPart {
        let (mut contents, mut deltas, mut bytes, mut times) =
            (Contents::default(), Vec::new(), 0, (i64::MAX, i64::MIN));
        let conflicts = blocks.iter().map(|(_, block)| block.conflicts).sum();
        for (slot, block) in blocks {
            for (edge, batches) in block.batches {
                let new = || (self.names.get(&edge).cloned().unwrap_or_default(), batches.clone());
                let (_, known) = contents.publishers.entry(edge).or_insert_with(new);
                *known = known.start.min(batches.start)..known.end.max(batches.end);
            }
            (contents.events, bytes) = (contents.events + block.events, bytes + block.sent_bytes);
            times = (times.0.min(block.times.0), times.1.max(block.times.1));
            deltas.push((slot, block.bytes));
        }
        deltas.push((META_SLOT, frame::to_postcard(&Compressed::of(&contents))));
        let panes = plan.window_start(times.0)..=plan.window_start(times.1);
        let (events, retired_ms) = (contents.events, terms.erased_ms);
        let holds = Holds::Events { panes, events, conflicts, retired_ms, layout };
        let until_ms = plan.span_of(times.0, times.1).end;
        NewPart { info: PartInfo { until_ms, bytes, holds }, place: Some(place), deltas }
    }
}
