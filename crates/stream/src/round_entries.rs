//! Rounds of any size, as entries of limited size.
//!
//! A small round is one entry: an [`OutputBatch`]. A large one has several entries with consecutive numbers. Each entry
//! is an output batch with the round's cut and some of its rows, followed by a [`Trailer`]. What coordinators keep of
//! the round, the batch without its rows, is spread over these trailers.
//!
//! The coordinator writes an entry when the one before it is durable. So the last entry commits the round: nobody reads
//! a round before its last entry is there. The entries of a round that its coordinator never finished stay unread.
//!
//! An entry has up to 2 MiB.

use bytes::Bytes;
use cortado_protocol::frame::{self, FrameError};
use cortado_protocol::stream::GOES_ON;
use cortado_protocol::view::ViewId;
use serde::{Deserialize, Serialize};

use crate::outputs::{Attachment, OutputBatch, OutputRow};

/// About the bytes that a row takes beside its texts, in an entry or in an answer.
pub const ROW_OVERHEAD: usize = 24;

/// Stands between a batch and its attachment. It is a whole [`Trailer`], behind which an entry has nothing.
const ATTACHED: &[u8] = &[0, 0];

/// The place of an entry in a round of several.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trailer {
    /// Number of entries that follow.
    pub more: u64,
    /// A piece of the encoded round without its rows.
    pub state: Bytes,
}

/// An entry on an edge of outputs.
#[derive(Debug)]
pub struct OutputEntry {
    /// The whole round, or the rows of one of its entries.
    pub batch: OutputBatch,
    /// Only the entries of a large round have one.
    pub trailer: Option<Trailer>,
}

impl OutputEntry {
    /// Reads an entry of an [`EncodedRound`].
    ///
    /// # Errors
    /// If the bytes are none.
    pub fn decode(bytes: &[u8]) -> Result<Self, FrameError> {
        let malformed = |_| FrameError::Malformed("not an output batch");
        let (mut batch, rest): (OutputBatch, _) =
            postcard::take_from_bytes(bytes).map_err(malformed)?;
        if let Some(attachment) = rest.strip_prefix(ATTACHED).filter(|rest| !rest.is_empty()) {
            let (attachment, rest) = postcard::take_from_bytes(attachment).map_err(malformed)?;
            batch.attachment = Some(attachment);
            if !rest.is_empty() {
                let directory;
                (batch.late_times, directory) = frame::with_optional_tail(rest)?;
                batch = batch.with_directory(directory)?;
            }
            return Ok(Self { batch, trailer: None });
        }
        let trailer = (!rest.is_empty()).then(|| frame::from_postcard(rest)).transpose()?;
        Ok(Self { batch, trailer })
    }

    /// The bytes that [`OutputEntry::decode`] reads.
    pub(crate) fn encode(self) -> Bytes {
        match self.trailer {
            Some(trailer) => frame::to_postcard(&(self.batch, trailer)),
            None => EncodedRound::new(self.batch, usize::MAX).entries.swap_remove(0),
        }
    }

    /// The view whose rows it has, if any.
    #[must_use]
    pub fn view(&self) -> Option<ViewId> {
        let Some(Attachment::Rows { view, .. }) = self.batch.attachment else { return None };
        Some(view)
    }

    /// Its rows.
    ///
    /// # Errors
    /// If those of a view can't be read.
    pub fn into_rows(self) -> Result<Vec<OutputRow>, FrameError> {
        let Some(Attachment::Rows { output, rows, .. }) = self.batch.attachment else {
            return Ok(self.batch.rows);
        };
        let row = |json| OutputRow { output: output.clone(), json };
        Ok(rows.unpack()?.into_iter().map(row).collect())
    }

    /// Number of entries of its round that follow it.
    #[must_use]
    pub fn more(&self) -> u64 {
        self.trailer.as_ref().map_or(0, |trailer| trailer.more)
    }
}

/// A round that is ready to be written.
#[derive(Clone, Debug)]
pub struct EncodedRound {
    /// The round without its rows.
    pub batch: OutputBatch,
    /// Its entries, in order; at least one.
    pub entries: Vec<Bytes>,
}

impl EncodedRound {
    /// Encodes batches of one entry each that are written in one go; `None` if there are none. The last one stands
    /// for all.
    pub fn of_all(batches: impl IntoIterator<Item = OutputBatch>) -> Option<Self> {
        batches.into_iter().map(|batch| Self::new(batch, usize::MAX)).reduce(|mut all, next| {
            all.entries.extend(next.entries);
            Self { batch: next.batch, ..all }
        })
    }

    /// Encodes a round in entries that have about `limit` bytes at most, beside its cut. A round with an attachment
    /// is one entry.
    #[must_use]
    pub fn new(mut batch: OutputBatch, limit: usize) -> Self {
        let directory = batch.directory();
        if let Some(attachment) = &batch.attachment {
            let mut entry = [&batch.encode(), ATTACHED, &frame::to_postcard(attachment)].concat();
            if batch.late_times.events() > 0 || directory.is_some() {
                entry.extend(frame::to_postcard_with_tail(&batch.late_times, &directory));
            }
            batch.rows = Vec::new();
            return Self { batch, entries: vec![entry.into()] };
        }
        let rows = std::mem::take(&mut batch.rows);
        let state = frame::to_postcard_with_tail(&batch, &directory);
        if directory.is_none() && state.len() + rows.iter().map(bytes_of).sum::<usize>() <= limit {
            batch.rows = rows;
            let entries = vec![batch.encode()];
            batch.rows = Vec::new();
            return Self { batch, entries };
        }
        let mut splitter = Splitter::new(&batch, limit);
        rows.into_iter().for_each(|row| splitter.add(row));
        let entries = splitter.finish(state);
        Self { batch, entries }
    }
}

fn bytes_of(row: &OutputRow) -> usize {
    row.output.len() + row.json.len() + ROW_OVERHEAD
}

/// The entries of a round while they are filled.
struct Splitter {
    limit: usize,
    /// The entry that is being filled, and the bytes of its rows.
    open: OutputBatch,
    bytes: usize,
    /// The encoded batches of the entries so far, with the bytes of their rows.
    full: Vec<(Vec<u8>, usize)>,
}

impl Splitter {
    fn new(round: &OutputBatch, limit: usize) -> Self {
        let open = OutputBatch::new(round.cut.clone(), round.until_ms);
        // Members refuse an entry by the round's oldest window, as they would refuse the round.
        let open = OutputBatch { oldest_ms: round.oldest_ms, ..open };
        Self { limit: limit.max(size_of::<char>()), open, bytes: 0, full: Vec::new() }
    }

    fn add(&mut self, mut row: OutputRow) {
        if self.bytes > 0 && self.bytes + bytes_of(&row) > self.limit {
            self.close();
        }
        let mut rest = row.json.as_str();
        while rest.len() > self.limit {
            let piece;
            (piece, rest) = rest.split_at(rest.floor_char_boundary(self.limit));
            self.push(OutputRow { output: row.output.clone(), json: format!("{piece}{GOES_ON}") });
            self.close();
        }
        row.json.drain(..row.json.len() - rest.len());
        self.push(row);
    }

    fn push(&mut self, row: OutputRow) {
        self.bytes += bytes_of(&row);
        self.open.rows.push(row);
    }

    fn close(&mut self) {
        self.full.push((self.open.encode().into(), std::mem::take(&mut self.bytes)));
        self.open.rows.clear();
    }

    /// Spreads the state over the room that the entries have left, and over further entries.
    fn finish(mut self, mut state: Bytes) -> Vec<Bytes> {
        self.close();
        let mut pieces = Vec::with_capacity(self.full.len());
        while pieces.len() < self.full.len() {
            let room = self.limit.saturating_sub(self.full[pieces.len()].1);
            pieces.push(state.split_to(room.min(state.len())));
            if pieces.len() == self.full.len() && !state.is_empty() {
                self.close();
            }
        }
        let more = (0..pieces.len() as u64).rev();
        let entry = |((mut entry, _), (more, state)): ((Vec<u8>, usize), _)| {
            let tail = frame::to_postcard(&Trailer { more, state });
            entry.reserve_exact(tail.len());
            entry.extend_from_slice(&tail);
            entry.shrink_to_fit();
            entry.into()
        };
        self.full.into_iter().zip(more.zip(pieces)).map(entry).collect()
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::Edge;
    use cortado_protocol::stream::{Cursor, Row, RowPages};
    use proptest::prelude::*;

    use super::*;
    use crate::cut::Cut;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_round_of_any_size_is_read_back_from_entries_of_limited_size(
            texts in prop::collection::vec("[a€😀]{1,200}", 0..20),
            outputs in 0_u64..100,
            limit in 1_usize..2_000,
        ) {
            let edge = Edge::output("n".parse().unwrap(), 1);
            let outputs = (0..outputs).map(|number| (edge, number)).collect();
            let state = OutputBatch { oldest_ms: 5, outputs, ..OutputBatch::new(Cut::default(), 7) };
            let row = |json: &String| OutputRow { output: "o".into(), json: json.clone() };
            let round = OutputBatch { rows: texts.iter().map(row).collect(), ..state.clone() };
            let EncodedRound { batch, entries } = EncodedRound::new(round.clone(), limit);
            prop_assert_eq!(&batch, &state);
            let (mut pages, mut cursor, mut pieces) = (RowPages::default(), Cursor::default(), Vec::new());
            for (number, bytes) in (0..).zip(&entries) {
                prop_assert!(bytes.len() <= limit + 64);
                prop_assert_eq!(OutputBatch::peek_oldest(bytes), Some(5));
                let entry = OutputEntry::decode(bytes).unwrap();
                prop_assert_eq!(number + entry.more() + 1, entries.len() as u64);
                pieces.extend(entry.trailer.map(|trailer| trailer.state));
                let rows = (0..).zip(entry.batch.rows);
                cursor.advance(edge, number + 1, 0);
                pages.add(rows.map(|(row, stored)| Row { edge, batch: number, row, json: stored.json }).collect(), &cursor);
            }
            prop_assert!(pages.is_whole());
            prop_assert_eq!(pages.take().into_iter().map(|row| row.json).collect::<Vec<_>>(), texts);
            match pieces.is_empty() {
                true => prop_assert_eq!(entries, [round.encode()]),
                false => prop_assert_eq!(OutputBatch::decode(&pieces.concat()).unwrap(), state),
            }
        }
    }
}
