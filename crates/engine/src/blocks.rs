//! The blocks of tables: those that a plan reads, and those that it writes.

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_exec::dataflow::Source;
use cortado_exec::operators::pack::Packed;
use cortado_exec::spill::Block;
use cortado_exec::stored::cached::CachedBlock;
pub use cortado_exec::stored::{StoredBatch, in_memory, pack_text, unpack_text};
use cortado_logical::{Misfit, StoredColumn};
use cortado_protocol::catalog::Stripes;
use cortado_protocol::part::{Part, PartKind, Span, Wanted};
use cortado_protocol::{Coverage, JobId};
use cortado_sql::Write;
use cortado_sql::binder::Findings;
use serde::{Deserialize, Serialize};

use crate::plan::Plan;

/// The blocks of some parts, by part and number. Cloning copies no bytes.
pub type Blocks = BTreeMap<JobId, BTreeMap<u64, Block>>;

/// Further blocks of some parts, each with its number.
pub type CachedBlocks = BTreeMap<JobId, Vec<(u64, Arc<CachedBlock>)>>;

/// The result of a job that writes. No table has its parts until they are committed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Written {
    /// The columns of the table, with the types and the ranges of the new rows.
    pub columns: Vec<StoredColumn>,
    /// With the places of their columns.
    pub misfits: Vec<(usize, Misfit)>,
    /// The new rows.
    pub rows: Part,
    /// The ids of deleted rows.
    pub mask: Part,
    /// The stripes of the new keys.
    pub stripes: Stripes,
    /// The values that the columns of these keys have.
    pub spans: Vec<Span>,
    /// A hash of the new rows that does not depend on their load.
    pub fingerprint: i64,
}

impl Written {
    pub(crate) fn of(write: &Write, found: &Findings, all: &[Packed]) -> Self {
        let mut written = Self { columns: found.columns.clone(), ..Self::default() };
        for ((kind, _), Packed { blocks, tally, ranges, spans, stripes, fingerprint, flags }) in
            write.queries().zip(all)
        {
            let part = Part {
                id: write.writer.with(kind),
                slots: write.slots,
                blocks: tally.sections,
                rows: tally.entries,
                bytes: blocks.iter().map(|block| block.len() as u64).sum(),
                hash: tally.hash.cast_signed(),
                width: 1,
                first_row: 0,
            };
            if kind == PartKind::Mask {
                written.mask = part;
                continue;
            }
            written.rows = Part { width: found.columns.len() as u16, ..part };
            written.fingerprint = fingerprint.cast_signed();
            (written.stripes, written.spans) = (*stripes, spans.clone());
            written
                .columns
                .iter_mut()
                .zip(ranges)
                .for_each(|(column, range)| column.range = *range);
            written.misfits.extend(
                found.checks.iter().zip(flags).filter(|(_, any)| **any).map(|(check, _)| check),
            );
        }
        widen(&mut written.columns, &written.misfits);
        written
    }
}

pub(crate) fn blocks_of(write: &Write, packed: Vec<Packed>) -> Blocks {
    let ids = write.queries().map(|(kind, _)| write.writer.with(kind));
    ids.zip(packed).map(|(id, part)| (id, (0..).zip(part.blocks).collect())).collect()
}

pub(crate) fn widen(columns: &mut [StoredColumn], misfits: &[(usize, Misfit)]) {
    for (place, misfit) in misfits {
        if let Misfit::Widened(ty) = misfit {
            columns[*place].ty = *ty;
        }
    }
}

/// What the scans of a plan read of one part.
struct ReadPart {
    wanted: Wanted,
    /// Of the whole part.
    bytes: u64,
    /// A low guess for the widest scan.
    likely_bytes: u64,
}

impl Plan {
    /// The parts that it writes, if it does.
    #[must_use]
    pub fn write(&self) -> Option<&Write> {
        self.compiled().write.as_deref()
    }

    /// The blocks that its merge has made.
    #[must_use]
    pub fn written_blocks(&self, packed: Vec<Packed>) -> Blocks {
        self.write().map(|write| blocks_of(write, packed)).unwrap_or_default()
    }

    /// What it reads of each part, with the bytes of the whole part.
    #[must_use]
    pub fn wanted_blocks(&self) -> Vec<(Wanted, u64)> {
        self.read_parts().map(|part| (part.wanted, part.bytes)).collect()
    }

    /// A low guess at the bytes that it reads of parts which are not `at_hand`. Each part counts with its widest scan.
    #[must_use]
    pub fn likely_bytes(&self, at_hand: &Blocks) -> u64 {
        let lacking = self.read_parts().filter(|part| !at_hand.contains_key(&part.wanted.part));
        lacking.map(|part| part.likely_bytes).sum()
    }

    fn read_parts(&self) -> impl Iterator<Item = ReadPart> {
        let mut all = BTreeMap::new();
        for scan in &self.dataflow().scans {
            for source in &scan.sources {
                let Source::Load { load, .. } = source else { continue };
                let (part, slots, numbers) =
                    (load.job, load.slots, Coverage::range(0, load.batches));
                let wanted = Wanted { part, slots, numbers, offset: 0, scans: Vec::new() };
                let unread = ReadPart { wanted, bytes: load.bytes, likely_bytes: 0 };
                let read = all.entry(part).or_insert(unread);
                read.wanted.scans.push(scan.spans_in(load));
                read.likely_bytes = read.likely_bytes.max((scan.share * load.bytes as f64) as u64);
            }
        }
        all.into_values().filter(|part| !part.wanted.numbers.is_empty())
    }
}
