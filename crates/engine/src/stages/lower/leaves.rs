//! Lowers the relations that read batches.

use std::sync::Arc;

use cortado_protocol::client_key;

use super::flow::{Flow, Reads};
use super::lowering::{Lowering, Mapped, Needed};
use crate::expr::{Comparison, NodeId, Op};
use crate::fold::Grouping;
use crate::logical::{ColumnId, Upload};
use crate::stages::dataflow::{Does, Kind, Scan, Sends, Source};

impl Lowering<'_> {
    /// A stored table below these conditions.
    pub(super) fn stored(
        &mut self,
        table: usize,
        all: &[(ColumnId, usize)],
        conditions: &[NodeId],
        needed: &Needed,
    ) -> Flow {
        let table = &self.stored[table];
        let owner = client_key(&table.owner);
        let sources = table.loads.iter().map(|load| Source::Load { load: *load, owner }).collect();
        let scan = self.dataflow.add_scan(Scan {
            stage: 0,
            table: table.name.clone(),
            sources,
            section: 0,
        });
        let range = |condition: &NodeId| {
            let (column, range) = self.range(*condition)?;
            Some((all.iter().find(|(id, _)| *id == column)?.1, range))
        };
        let ranges = conditions.iter().filter_map(range).collect();
        let (ids, columns) = all.iter().copied().filter(|(id, _)| needed.contains(id)).unzip();
        Flow::new(
            self.scalars,
            ids,
            Does::Stored { scan, columns, ranges },
            Reads::scans(vec![scan]),
        )
    }

    /// A range with all numbers of a column for which a condition holds.
    fn range(&self, condition: NodeId) -> Option<(ColumnId, (i64, i64))> {
        let Op::Compare(comparison, left, right) = *self.scalars.op(condition) else { return None };
        let (column, number, is_left) = match (self.scalars.op(left), self.scalars.op(right)) {
            (Op::Column(column), Op::Number(number)) => (*column, *number, true),
            (Op::Number(number), Op::Column(column)) => (*column, *number, false),
            _ => return None,
        };
        let number = number.clamp(i64::MIN.into(), i64::MAX.into()) as i64;
        let is_below = matches!(comparison, Comparison::Less | Comparison::LessEqual) == is_left;
        match comparison {
            Comparison::NotEqual => None,
            Comparison::Equal => Some((column, (number, number))),
            _ if is_below => Some((column, (i64::MIN, number))),
            _ => Some((column, (number, i64::MAX))),
        }
    }

    pub(super) fn upload(
        &mut self,
        upload: Upload,
        all: &[(ColumnId, usize)],
        needed: &Needed,
    ) -> Result<Flow, String> {
        let (scans, mapped) = (self.uploads)(upload);
        let scans: Vec<_> = scans.into_iter().map(|scan| self.dataflow.add_scan(scan)).collect();
        let (ids, mut places): (Vec<_>, Vec<_>) =
            all.iter().copied().filter(|(id, _)| needed.contains(id)).unzip();
        let flow = match mapped {
            Mapped::Groups(grouping) => {
                let (keys, grouping) = (grouping.keys.len(), Arc::new(grouping));
                let sends = Sends::MappedGroups(scans.clone(), Arc::clone(&grouping));
                let exchange = self.dataflow.add_fragment(sends, Reads::scans(scans))?;
                let mut aggregates = Vec::new();
                for place in places.iter_mut().filter(|place| **place >= keys) {
                    aggregates.push(std::mem::replace(place, keys + aggregates.len()) - keys);
                }
                let columns =
                    self.unnamed(grouping.row(&aggregates).iter().map(|column| column.ty));
                self.complete((exchange, grouping), aggregates, columns)
            }
            Mapped::Rows(types) => {
                let columns = self.unnamed(types.iter().map(|column| column.ty));
                let of = |scan: &usize| {
                    let does = Does::Mapped { scan: *scan, types: types.clone() };
                    Flow::new(self.scalars, columns.clone(), does, Reads::scans(vec![*scan]))
                };
                self.union(columns.clone(), scans.iter().map(of).collect())
            }
            Mapped::Stored => {
                let columns = all.iter().map(|(id, _)| *id).collect();
                Flow::new(
                    self.scalars,
                    columns,
                    Does::Loaded { scan: scans[0] },
                    Reads::scans(scans),
                )
            }
        };
        Ok(flow.then(self.scalars, ids, |input| Does::Pick(input, places)))
    }

    fn unnamed(&mut self, types: impl Iterator<Item = crate::types::Type>) -> Vec<ColumnId> {
        types.map(|ty| self.scalars.declare("", ty)).collect()
    }

    /// The keys and some aggregates of the groups in an exchange.
    pub(super) fn complete(
        &self,
        (exchange, grouping): (usize, Arc<Grouping>),
        aggregates: Vec<usize>,
        columns: Vec<ColumnId>,
    ) -> Flow {
        let does = Does::Complete { exchange, grouping, aggregates };
        Flow::new(self.scalars, columns, does, Reads::exchange(exchange, Kind::Fold))
    }
}
