//! Finds a few rows of a table: first in its parts, and then their ids in its masks. Both are sorted, so the cost does not
//! grow with the rows of the table, nor with those that are deleted.

use std::collections::BTreeSet;
use std::sync::Arc;

use cortado_exec::chunk::{Builder, COPY_BYTES, Chunk};
use cortado_exec::stored::cached::CachedBlock;
use cortado_logical::{Load, StoredTable, bound_of, key_of};
use cortado_protocol::catalog::Keys;
use cortado_protocol::part::{Span, Wanted};
use cortado_protocol::{Coverage, JobId, client_key};
use cortado_types::wire::Cell;
use cortado_types::{Tally, Type};

use super::Halt;

/// Most rows and bytes of a table that is read whole.
const WHOLE: (u64, u64) = (1_024, 1 << 20);

/// Most single values that a request for blocks names.
const SCANS: usize = 8;

/// Gives a block or its head by its part and number, if it is in this process.
pub type OpenBlock<'b> = &'b dyn Fn(JobId, u64) -> Option<Arc<CachedBlock>>;

/// The values that a row has to have, each with the place and the type of its column.
type Probe<'v> = Vec<(usize, Type, Cell<'v>)>;

pub(super) struct Lookup<'l> {
    pub(super) table: &'l StoredTable,
    /// The columns that are read, also hidden ones. The others are null.
    pub(super) columns: &'l BTreeSet<usize>,
    pub(super) block: OpenBlock<'l>,
}

/// A row of a block.
struct Row<'l> {
    part: &'l Load,
    number: u64,
    block: Arc<CachedBlock>,
    at: usize,
}

/// Whether a table may be read whole.
pub(super) fn is_small(table: &StoredTable) -> bool {
    let sum = |of: fn(&Load) -> u64| table.loads.iter().map(of).fold(0, u64::saturating_add);
    sum(|part| part.rows) <= WHOLE.0 && sum(|part| part.bytes) <= WHOLE.1
}

impl<'l> Lookup<'l> {
    pub(super) fn all(&self) -> Result<Chunk, Halt> {
        if !is_small(self.table) {
            return Err(Halt::Declined);
        }
        self.live(&[Probe::new()])
    }

    /// The rows with some keys, and the hashes of those keys. Each scan gives the values of each column of the key.
    pub(super) fn by_keys(&self, scans: &[Vec<Chunk>]) -> Result<(Chunk, Keys), Halt> {
        let mut keys = BTreeSet::new();
        for scan in scans {
            let mut own = vec![Vec::new()];
            for chunk in scan {
                let values = BTreeSet::from_iter(
                    chunk
                        .vectors
                        .iter()
                        .flat_map(|vector| (0..chunk.rows).filter_map(|row| vector.cell(row))),
                );
                if own.len() * values.len() > Keys::MOST {
                    return Err(Halt::Declined);
                }
                own = own
                    .iter()
                    .flat_map(|start| values.iter().map(|value| [&start[..], &[*value]].concat()))
                    .collect();
            }
            keys.extend(own);
        }
        let (columns, places) = (&self.table.columns, key_of(&self.table.columns));
        let probes = keys.iter().map(|key| {
            places.iter().zip(key).map(|(at, value)| (*at, columns[*at].ty, *value)).collect()
        });
        let hashes = keys.iter().map(|key| {
            key.iter().map(|value| Chunk::value_hash(Some(*value))).fold(0, Chunk::add_to_hash)
        });
        Ok((self.live(&Vec::from_iter(probes))?, hashes.collect()))
    }

    /// The rows that match a probe, and that no mask names.
    fn live(&self, probes: &[Probe<'_>]) -> Result<Chunk, Halt> {
        let (width, mut rows) = (self.table.columns.len(), Vec::new());
        self.search(&self.table.loads, width, probes, |part, number, block| {
            for probe in probes {
                rows.extend(block.rows_with(probe)?.into_iter().map(|at| Row {
                    part,
                    number,
                    block: Arc::clone(block),
                    at,
                }));
            }
            Ok(())
        })?;
        let rows = rows
            .into_iter()
            .map(|row| Ok((row.id(width)?, row)))
            .collect::<Result<Vec<_>, Halt>>()?;
        let mut live = BTreeSet::from_iter(rows.iter().map(|(id, _)| *id));
        let probe = |id: &i64| (0, Type::Int, Cell::Number((*id).into()));
        let ids = match live.len() {
            ..=SCANS => live.iter().map(|id| vec![probe(id)]).collect(),
            _ => vec![Probe::new()],
        };
        self.search(&self.table.masks, 1, &ids, |_, _, block| {
            let (least, most) =
                block.range(0).filter(|(least, most)| least <= most).ok_or(Halt::Declined)?;
            for id in Vec::from_iter(live.range(least..=most).copied()) {
                if !block.rows_with(&[probe(&id)])?.is_empty() {
                    live.remove(&id);
                }
            }
            Ok(())
        })?;
        self.chunk_of(rows.iter().filter(|(id, _)| live.contains(id)))
    }

    /// Visits the blocks that may match a probe, of a table with so many columns. It sees the heads of all blocks, and
    /// checks that these are the whole parts.
    fn search(
        &self,
        parts: &'l [Load],
        width: usize,
        probes: &[Probe<'_>],
        mut visit: impl FnMut(&'l Load, u64, &Arc<CachedBlock>) -> Result<(), Halt>,
    ) -> Result<(), Halt> {
        let Some(first) = probes.first() else { return Ok(()) };
        let span = |(column, _, value): &(usize, Type, Cell<'_>)| Span {
            column: *column,
            from: Some(bound_of(*value)),
            to: Some(bound_of(*value)),
        };
        let scans =
            Vec::from_iter(probes.iter().map(|probe| Vec::from_iter(probe.iter().map(span))));
        let (owner, mut wanted) = (client_key(&self.table.owner), Vec::new());
        // A part that is older than a column has only nulls there.
        for part in parts
            .iter()
            .filter(|part| first.iter().all(|(column, ..)| part.place(*column, width).is_some()))
        {
            let (mut tally, mut missing) = (Tally::default(), Vec::new());
            for number in 0..part.batches {
                let Some(block) = (self.block)(part.job, number) else {
                    missing.push(number);
                    continue;
                };
                tally.merge(block.tally);
                match scans.iter().any(|spans| block.overlaps(spans)) {
                    _ if block.owner != owner => return Err(Halt::Declined),
                    true if block.is_whole() => visit(part, number, &block)?,
                    true => missing.push(number),
                    false => {}
                }
            }
            if !missing.is_empty() {
                let (numbers, scans) = (Coverage::from_iter(missing), few(&scans));
                wanted.push(Wanted {
                    part: part.job,
                    slots: part.slots,
                    numbers,
                    offset: 0,
                    scans,
                });
            } else if tally != part.tally() {
                return Err(Halt::Declined);
            }
        }
        if wanted.is_empty() { Ok(()) } else { Err(Halt::Lacks(wanted)) }
    }

    /// The columns of the table, the load and the id.
    fn chunk_of<'r>(&self, rows: impl Iterator<Item = &'r (i64, Row<'r>)>) -> Result<Chunk, Halt> {
        let width = self.table.columns.len();
        let types = || self.table.columns.iter().map(|column| column.ty).chain([Type::Text]);
        let mut all = Builder::of_types(types().chain([Type::Int]));
        for (id, row) in rows {
            let stored = types().enumerate().map(|(column, ty)| {
                let place = row.place(column, width).filter(|_| self.columns.contains(&column));
                place.map(|place| row.block.row(place, ty, row.at)).transpose()
            });
            let stored = stored.collect::<Result<Vec<_>, _>>()?;
            let load = (stored[width].is_none() && self.columns.contains(&width))
                .then(|| row.part.job.to_string());
            let cells = stored.iter().enumerate().map(|(column, vector)| match vector {
                Some((vector, at)) => vector.cell(*at),
                None => {
                    load.as_ref().filter(|_| column == width).map(|id| Cell::Text(id.as_bytes()))
                }
            });
            all.push(cells.chain([Some(Cell::Number((*id).into()))]));
            if all.bytes() > COPY_BYTES {
                return Err(Halt::Declined);
            }
        }
        Ok(all.take())
    }
}

/// Few scans that read all blocks of some scans in ascending order.
fn few(scans: &[Vec<Span>]) -> Vec<Vec<Span>> {
    let hull = |scans: &[Vec<Span>]| match scans {
        [first, .., last] => first
            .iter()
            .zip(last)
            .take(1)
            .map(|(first, last)| Span { to: last.to.clone(), ..first.clone() })
            .collect(),
        _ => scans.concat(),
    };
    scans.chunks(scans.len().div_ceil(SCANS)).map(hull).collect()
}

impl Row<'_> {
    /// Where its block has a column of a table with so many columns.
    fn place(&self, column: usize, width: usize) -> Option<usize> {
        self.part.place(column, width).filter(|at| *at < self.block.width())
    }

    fn id(&self, width: usize) -> Result<i64, Halt> {
        let Some(place) = self.place(width + 1, width) else {
            return Ok(self.part.first_row(self.number).wrapping_add(self.at as u64).cast_signed());
        };
        let (ids, at) = self.block.row(place, Type::Int, self.at)?;
        match ids.cell(at) {
            Some(Cell::Number(id)) => Ok(id as i64),
            _ => Err(Halt::Declined),
        }
    }
}
