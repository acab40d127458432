//! Lowers the relations that read batches.

use std::mem::discriminant;
use std::sync::Arc;

use cortado_expr::{CompileError, NodeId};
use cortado_logical::{ColumnId, Table, Upload};
use cortado_protocol::client_key;
use cortado_protocol::part::Span;

use super::flow::{Flow, Reads};
use super::lowering::{Lowering, Mapped, Needed};
use super::selectivity;
use crate::dataflow::{Does, Kind, Scan, Sends, Source};
use crate::fold::Grouping;

impl Lowering<'_> {
    /// A table below these conditions.
    pub(super) fn stored(
        &mut self,
        table: usize,
        all: &[(ColumnId, usize)],
        conditions: &[NodeId],
        needed: &Needed,
    ) -> Flow {
        let (earlier, table) = (&self.tables[..table], &self.tables[table]);
        let place =
            earlier.iter().filter(|other| discriminant(*other) == discriminant(table)).count();
        let sources = match table {
            Table::Stored(table) => {
                let owner = client_key(&table.owner);
                table.loads.iter().map(|load| Source::Load { load: *load, owner }).collect()
            }
            Table::Stream(_) => vec![Source::Stream(place)],
            Table::View(_) => vec![Source::View(place)],
        };
        let mut scan = Scan { table: table.name().to_owned(), sources, ..Scan::default() };
        if let Table::Stored(table) = table {
            let placed = |condition: &NodeId| {
                let span = self.scalars.span(*condition)?;
                Some(Span { column: all.iter().find(|(id, _)| *id == span.column)?.1, ..span })
            };
            scan.spans = conditions.iter().filter_map(placed).chain(table.within.clone()).collect();
            scan.columns = table.columns.len();
            scan.share = selectivity::share(&scan.spans, |at| table.columns.get(at)?.range);
        }
        let scan = self.dataflow.add_scan(scan);
        let (ids, columns) = all.iter().copied().filter(|(id, _)| needed.contains(id)).unzip();
        let does = match table {
            Table::Stored(_) => Does::Stored { scan, columns },
            Table::Stream(_) | Table::View(_) => Does::Rows { scan },
        };
        Flow::new(self.scalars, ids, does, Reads::scans(vec![scan]))
    }

    pub(super) fn upload(
        &mut self,
        upload: Upload,
        all: &[(ColumnId, usize)],
        needed: &Needed,
    ) -> Result<Flow, CompileError> {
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
                let flow_of = |scan: &usize| {
                    let does = Does::Mapped { scan: *scan, types: types.clone() };
                    Flow::new(self.scalars, columns.clone(), does, Reads::scans(vec![*scan]))
                };
                self.union(columns.clone(), scans.iter().map(flow_of).collect())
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

    fn unnamed(&mut self, types: impl Iterator<Item = cortado_types::Type>) -> Vec<ColumnId> {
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
