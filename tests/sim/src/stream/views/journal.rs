//! What nodes have written about a stream. Retention drops these records within seconds, and the model needs all of
//! them: the cuts of rows, the cuts of retirements,  and the rows that no reader was quick enough for.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_protocol::entry::{Entry, EntryHead};
use cortado_protocol::stream::{Cursor, Row, RowPages};
use cortado_protocol::{Edge, META_SLOT};
use cortado_stream::{Checkpoint, Cut, Fence, OutputBatch, OutputEntry};
use cortado_views::Baseline;

use super::model::Retirements;

/// A copy of every record that nodes have written about a stream.
#[derive(Default)]
pub(crate) struct Journal {
    outputs: BTreeMap<(Edge, u64), OutputEntry>,

    /// The acknowledged batches, in the order of their acknowledgements.
    pub(crate) acknowledged: Vec<(Edge, u64)>,
}

/// The checkpoints that have taken effect, the newest one first.
pub(super) struct Checkpoints(Vec<(Checkpoint, Fence)>);

impl Journal {
    /// A node appends a record to its log.
    pub(crate) fn note(&mut self, record: &Bytes) {
        let Ok(EntryHead { key, .. }) = EntryHead::decode(record) else { return };
        let meta = || Entry::decode(record).ok()?.delta(META_SLOT);
        let place = (key.edge, key.number);
        if key.edge.is_output() && !self.outputs.contains_key(&place) {
            self.outputs
                .extend(meta().and_then(|meta| Some((place, OutputEntry::decode(&meta).ok()?))));
        }
    }

    /// The cut of an entry of outputs.
    pub(super) fn cut_of(&self, place: (Edge, u64)) -> Option<&Cut> {
        self.outputs.get(&place).map(|entry| &entry.batch.cut)
    }

    /// The cut of the entry that has a row. For a row of a baseline, that is its checkpoint. A marked row does not say
    /// which of two checkpoints with one ballot that is.
    pub(super) fn cuts_of(&self, row: &Row) -> Vec<&Cut> {
        if row.edge != Baseline::EDGE {
            return Vec::from_iter(self.cut_of((row.edge, row.batch)));
        }
        let has_row =
            |checkpoint: &Checkpoint| Baseline::batches(checkpoint.before_ms).contains(&row.batch);
        let batches = self.outputs.values().map(|entry| &entry.batch);
        let checkpoints = batches.filter(|batch| batch.retired.as_deref().is_some_and(has_row));
        let may_be_named =
            |cut: &&Cut| row.json.contains(r#""cut":"""#) || row.json.contains(&cut.hash_text());
        checkpoints.map(|batch| &batch.cut).filter(may_be_named).collect()
    }

    /// The checkpoints on which the end of the stream builds. They retire less than `limit_ms`.
    pub(super) fn checkpoints(&self, limit_ms: i64) -> Checkpoints {
        let (mut written, mut states) = (BTreeMap::new(), BTreeMap::<Edge, Vec<u8>>::new());
        for (&(edge, number), OutputEntry { batch, trailer }) in &self.outputs {
            let round = match trailer {
                None => batch.retired.is_some().then(|| batch.clone()),
                Some(trailer) => {
                    let state = states.entry(edge).or_default();
                    state.extend_from_slice(&trailer.state);
                    (trailer.more == 0)
                        .then(|| OutputBatch::decode(&std::mem::take(state)).ok())
                        .flatten()
                }
            };
            if let Some((fence, checkpoint)) =
                round.and_then(|round| Fence::of(&round).zip(round.retired))
            {
                written.insert((checkpoint.before_ms, edge, number), (*checkpoint, fence));
            }
        }
        let marks =
            Vec::from_iter(self.outputs.values().flat_map(|output| &output.batch.end).flatten());
        let is_marked =
            |edge, number| marks.iter().any(|(marked, end)| *marked == edge && number < *end);
        let mut chain: Vec<(Checkpoint, Fence)> = Vec::new();
        for ((before_ms, edge, number), checkpoint) in written.into_iter().rev() {
            if chain.last().map_or(
                checkpoint.0.retired_ms() < limit_ms && is_marked(edge, number),
                |(_, next)| !next.bars(edge, number, before_ms),
            ) {
                chain.push(checkpoint);
            }
        }
        Checkpoints(chain)
    }

    /// The rows of an output that retention has dropped.
    pub(super) fn dropped_rows(&self, output: &str, Checkpoints(chain): &Checkpoints) -> Vec<Row> {
        let mut pages = RowPages::default();
        // A later checkpoint does not list the edges that are over.
        let floors =
            chain.iter().rev().flat_map(|(checkpoint, _)| checkpoint.floors((Edge::JOB, 0)).floors);
        let floors = BTreeMap::from_iter(floors.filter(|(edge, _)| edge.is_output()));
        let is_over = |checkpoint: &Checkpoint, edge| {
            checkpoint.past().is_some_and(|(past, _)| past.replaces(edge))
        };
        for (&(edge, batch), entry) in &self.outputs {
            let fences = chain.iter().rposition(|(checkpoint, _)| is_over(checkpoint, edge));
            if fences.is_some() || floors.get(&edge).is_some_and(|floor| batch < *floor) {
                if chain[fences.unwrap_or(0)..]
                    .iter()
                    .any(|(_, fence)| fence.bars(edge, batch, entry.batch.oldest_ms))
                {
                    continue;
                }
                let rows = OutputEntry { batch: entry.batch.clone(), trailer: None }.into_rows();
                let rows = (0..)
                    .zip(rows.expect("nodes write rows that can be read"))
                    .filter(|(_, row)| row.output == output);
                let rows =
                    rows.map(|(row, published)| Row { edge, batch, row, json: published.json });
                pages.add(rows.collect(), &Cursor::default());
            }
        }
        pages.take()
    }
}

impl Checkpoints {
    /// The number of parts in the end.
    pub(super) fn parts(&self) -> usize {
        self.0.first().map_or(0, |(newest, _)| newest.compacted.parts.len())
    }

    /// When panes of this length were retired. Of several checkpoints within a pane, the first one has done that.
    pub(super) fn retirements(&self, pane_ms: i64) -> Retirements {
        let mut retirements = Retirements::new();
        for (checkpoint, _) in &self.0 {
            retirements.insert(
                checkpoint.retired_ms().div_euclid(pane_ms) * pane_ms,
                checkpoint.cut.clone(),
            );
        }
        retirements
    }
}
