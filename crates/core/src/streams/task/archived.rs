//! Reads the rounds that have gone into parts, for a new coordinator of a stream with windows.

use std::ops::Range;

use cortado_protocol::Edge;
use cortado_stream::compaction::Archive;
use cortado_stream::{Cut, OutputBatch, OutputEntry};

use super::parts::{READ_BYTES, meta_of, unreadable};
use super::values::PublishedBatch;
use crate::storage::reading::{Records, Stop};
use crate::storage::record::Located;

/// Some entries of an edge of outputs, which begin and end with whole rounds.
#[derive(Debug)]
pub struct Archived {
    /// The edge.
    pub edge: Edge,
    /// The numbers of the entries.
    pub numbers: Range<u64>,
    /// The parts that have them, in order.
    pub parts: Vec<Located>,
}

impl Archived {
    /// The first rounds. An empty one stands for the entries that the parts leave out.
    pub(super) fn rounds(self, records: &dyn Records) -> Result<Vec<PublishedBatch>, Stop> {
        let Self { edge, numbers, parts } = self;
        let gap = |from: u64, to: u64| {
            (from < to).then(|| {
                PublishedBatch::new(edge, from..=to - 1, OutputBatch::new(Cut::default(), i64::MIN))
            })
        };
        let (mut rounds, mut next, mut bytes) = (Vec::new(), numbers.start, 0);
        // The first number and the state so far of a round of several entries.
        let mut begun = None;
        for part in &parts {
            let entries = Archive::decode(&meta_of(Some(part), records)?).map_err(unreadable)?;
            for (number, entry) in
                entries.into_iter().filter(|(number, _)| numbers.contains(number))
            {
                bytes += entry.len() as u64;
                let OutputEntry { mut batch, trailer } =
                    OutputEntry::decode(&entry).map_err(unreadable)?;
                let (first, mut state) = begun.take().unwrap_or((number, Vec::new()));
                if let Some(trailer) = trailer {
                    state.extend_from_slice(&trailer.state);
                    if trailer.more > 0 {
                        begun = Some((first, state));
                        continue;
                    }
                    batch = OutputBatch::decode(&state).map_err(unreadable)?;
                }
                // No part has a void round, so no fence is to bar this one.
                batch.oldest_ms = i64::MAX;
                rounds.extend(gap(next, first));
                rounds.push(PublishedBatch::new(edge, first..=number, batch));
                next = number + 1;
                if bytes > READ_BYTES {
                    return Ok(rounds);
                }
            }
        }
        rounds.extend(gap(next, numbers.end));
        Ok(rounds)
    }
}
