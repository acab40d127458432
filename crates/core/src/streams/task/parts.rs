//! Reads the dead letters and the rows that have gone into parts.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cortado_protocol::stream::{GOES_ON, Place};
use cortado_protocol::{Edge, META_SLOT};
use cortado_stream::compaction::{Archive, Letters};
use cortado_stream::{
    Checkpoint, DeadLetter, Kind, OutputBatch, OutputEntry, OutputRow, for_readers,
};

use super::values::StreamOutput;
use crate::storage::reading::{Records, Stop, read_entry};
use crate::storage::record::Located;

/// Bytes of entries after which a task ends as soon as it can.
pub(super) const READ_BYTES: u64 = 32 << 20;

/// Where this node has the newest checkpoint of a stream, and its parts with letters or rows.
#[derive(Debug)]
pub struct Parts {
    /// That checkpoint if the coordinator has read it, or else the entries from its first one on.
    pub checkpoint: Result<Arc<Checkpoint>, Vec<Located>>,
    /// Where this node has each part.
    pub located: BTreeMap<Edge, Located>,
}

pub(super) fn unreadable(error: impl std::fmt::Display) -> Stop {
    Stop::Failed(format!("what was published can't be read: {error}"))
}

/// The meta slot of an entry, if this node has that entry.
pub(super) fn meta_of(located: Option<&Located>, records: &dyn Records) -> Result<Bytes, Stop> {
    let entry = located.and_then(|located| read_entry(located, records));
    let entry = entry.ok_or_else(|| Stop::Unreadable(Vec::from_iter(located.copied())))?;
    Ok(entry.delta(META_SLOT).unwrap_or_default())
}

pub(super) fn read(located: &Located, records: &dyn Records) -> Result<OutputEntry, Stop> {
    OutputEntry::decode(&meta_of(Some(located), records)?).map_err(unreadable)
}

/// What coordinators keep of the round with this first entry and these further ones.
pub(super) fn state_of(
    first: OutputEntry,
    more: &[Located],
    records: &dyn Records,
) -> Result<OutputBatch, Stop> {
    let Some(trailer) = first.trailer else { return Ok(first.batch) };
    let mut state = trailer.state.to_vec();
    for located in more {
        state.extend_from_slice(
            &read(located, records)?.trailer.map(|trailer| trailer.state).unwrap_or_default(),
        );
        records.between();
    }
    OutputBatch::decode(&state).map_err(unreadable)
}

/// A row of an entry. The entries `before` it, nearest first, may have its first pieces.
pub(super) fn row_of(
    place: Place,
    entry: OutputEntry,
    before: impl Iterator<Item = Result<OutputEntry, Stop>>,
) -> Result<StreamOutput, Stop> {
    let may_go_on = entry.trailer.is_some() && place.position == 0;
    let found = entry.into_rows().map_err(unreadable)?.into_iter().nth(place.position as usize);
    let mut found = found.filter(|row| !row.output.is_empty());
    if let Some(OutputRow { json, .. }) = found.as_mut().filter(|_| may_go_on) {
        for entry in before {
            let last = entry?.batch.rows.pop();
            let Some(piece) = last.as_ref().and_then(|row| row.json.strip_suffix(GOES_ON)) else {
                break;
            };
            json.insert_str(0, piece);
        }
    }
    let found = found.map(|row| OutputRow { output: row.output.clone(), json: for_readers(row) });
    Ok(StreamOutput::Row(place, found))
}

impl Parts {
    pub(super) fn checkpoint(&self, records: &dyn Records) -> Result<Arc<Checkpoint>, Stop> {
        let missing = || Stop::Unreadable(Vec::new());
        self.checkpoint.as_ref().map(Arc::clone).or_else(|entries| {
            let first = read(entries.first().ok_or_else(missing)?, records)?;
            let more = entries[1..].get(..first.more() as usize).ok_or_else(missing)?;
            Ok(state_of(first, more, records)?.retired.unwrap_or_default().into())
        })
    }

    /// The entries of a part with rows.
    pub(super) fn entries(
        &self,
        part: Edge,
        records: &dyn Records,
    ) -> Result<Vec<(u64, Bytes)>, Stop> {
        Archive::decode(&meta_of(self.located.get(&part), records)?).map_err(unreadable)
    }

    fn entry(
        &self,
        edge: Edge,
        number: u64,
        records: &dyn Records,
    ) -> Result<Option<OutputEntry>, Stop> {
        let directory = &self.checkpoint(records)?.compacted;
        let Some((_, part, _)) = directory.rows_from(edge, number).into_iter().next() else {
            return Ok(None);
        };
        let entry = self.entries(part, records)?.into_iter().find(|(own, _)| *own == number);
        entry.map(|(_, entry)| OutputEntry::decode(&entry).map_err(unreadable)).transpose()
    }

    pub(super) fn cut(
        &self,
        edge: Edge,
        number: u64,
        records: &dyn Records,
    ) -> Result<StreamOutput, Stop> {
        Ok(self
            .entry(edge, number, records)?
            .map_or(StreamOutput::Gone, |entry| StreamOutput::Cut(entry.batch.cut)))
    }

    /// The row or the dead letter at a place.
    pub(super) fn at(&self, place: Place, records: &dyn Records) -> Result<StreamOutput, Stop> {
        if place.edge.is_output() {
            let entry = |number| self.entry(place.edge, number, records);
            let Some(last) = entry(place.batch)? else { return Ok(StreamOutput::Row(place, None)) };
            let before = (0..place.batch).rev().map_while(|number| entry(number).transpose());
            return row_of(place, last, before);
        }
        let checkpoint = self.checkpoint(records)?;
        for (part, _) in
            checkpoint.compacted.parts.iter().filter(|(_, part)| part.may_have_letter(place))
        {
            let letters =
                Letters::decode(&meta_of(self.located.get(part), records)?).map_err(unreadable)?;
            if let Some(letter) = letters.0.into_iter().find(|letter| letter.place == place) {
                let (reason, path, raw) = (letter.reason, letter.path, letter.raw);
                let (position, kind) = (place.position, Kind::Validation);
                let letter = DeadLetter { position, kind, reason, path, raw, tag: None };
                return Ok(StreamOutput::Dead(Some(letter)));
            }
        }
        Ok(StreamOutput::Gone)
    }
}
