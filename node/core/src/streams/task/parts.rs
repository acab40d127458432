//! Reads the dead letters and the rows that have gone into parts.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_protocol::stream::Place;
use cortado_protocol::{Edge, META_SLOT};
use cortado_stream::compaction::{Archive, Compacted, Letters};
use cortado_stream::{DeadLetter, Kind, OutputEntry, OutputRow, for_readers};

use super::values::StreamOutput;
use crate::storage::reading::{Records, Stop, for_each};
use crate::storage::record::Located;

/// Where this node has the newest checkpoint of a stream, and its parts with letters or rows.
#[derive(Debug)]
pub struct Parts {
    pub(crate) checkpoint: Option<Located>,
    pub(crate) located: BTreeMap<Edge, Located>,
}

pub(super) fn unreadable(error: impl std::fmt::Display) -> Stop {
    Stop::Failed(format!("what was published can't be read: {error}"))
}

/// The meta slot of an entry, if this node has that entry.
pub(super) fn meta_of(located: Option<&Located>, records: &dyn Records) -> Result<Bytes, Stop> {
    let mut delta = None;
    for_each([located.ok_or(Stop::Unreadable(Vec::new()))?], records, |entry, _| {
        delta = entry.delta(META_SLOT);
        Ok(())
    })?;
    Ok(delta.unwrap_or_default())
}

impl Parts {
    pub(super) fn directory(&self, records: &dyn Records) -> Result<Compacted, Stop> {
        let entry = OutputEntry::decode(&meta_of(self.checkpoint.as_ref(), records)?)
            .map_err(unreadable)?;
        Ok(entry.batch.retired.map(|checkpoint| checkpoint.compacted).unwrap_or_default())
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
        let directory = self.directory(records)?;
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
            let rows = self
                .entry(place.edge, place.batch, records)?
                .map(OutputEntry::into_rows)
                .transpose()
                .map_err(unreadable)?;
            let row = rows
                .into_iter()
                .flatten()
                .nth(place.position as usize)
                .filter(|row| !row.output.is_empty());
            return Ok(StreamOutput::Row(
                place,
                row.map(|row| OutputRow { output: row.output.clone(), json: for_readers(row) }),
            ));
        }
        for (part, _) in
            self.directory(records)?.parts.iter().filter(|(_, part)| part.may_have_letter(place))
        {
            let letters =
                Letters::decode(&meta_of(self.located.get(part), records)?).map_err(unreadable)?;
            if let Some(letter) = letters.0.into_iter().find(|letter| letter.place == place) {
                let (position, reason, path, raw) =
                    (place.position, letter.reason, letter.path, letter.raw);
                return Ok(StreamOutput::Dead(Some(DeadLetter {
                    position,
                    kind: Kind::Validation,
                    reason,
                    path,
                    raw,
                    tag: None,
                })));
            }
        }
        Ok(StreamOutput::Gone)
    }
}
