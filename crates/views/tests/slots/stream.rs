//! A stream that is made by SQL, with its batches in memory.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_engine::sql::{Catalog, Statement, StreamTable, parse};
use cortado_engine::view::{Draft, View};
use cortado_engine::{CompileError, Scratch};
use cortado_protocol::stream::{SchemaFile, StreamHeader};
use cortado_protocol::{Rules, Slot, SlotSet};
use cortado_stream::rekey::Rekeying;
use cortado_stream::{
    Batch, Columns, DeadLetter, Scan, SchemaSet, StreamPlan, Summary, VisitDelta, alter,
    map_carrying, plan_of, scan_slot,
};

/// 2027-01-15 08:00:00.
pub(crate) const SENT_MS: i64 = 1_800_000_000_000;

/// The partial states of a view, by key.
pub(crate) type States = BTreeMap<Vec<u8>, Vec<Vec<u8>>>;

pub(crate) struct Stream {
    pub(crate) plan: StreamPlan,
    pub(crate) slots: usize,
    pub(crate) batches: BTreeMap<Batch, Vec<(Slot, Bytes)>>,
    /// The rules of the next batch. The stream begins with rules 2.
    pub(crate) rules: Rules,
    /// Whether readers rekey the batches.
    pub(crate) has_mixed_keys: bool,
    /// Whether the next batch carries its values.
    pub(crate) carries: bool,
    files: Vec<SchemaFile>,
}

fn statement(sql: &str) -> Statement {
    parse(sql).unwrap().remove(0)
}

impl Stream {
    /// The stream `s`.
    pub(crate) fn create(definition: &str) -> Result<Self, CompileError> {
        let Statement::CreateStream(new) = statement(&format!("CREATE STREAM s {definition}"))
        else {
            unreachable!()
        };
        let plan = StreamPlan::parse_under(&plan_of(&new)?, Rules::V2).unwrap();
        Ok(Self {
            plan,
            slots: 2,
            batches: BTreeMap::new(),
            rules: Rules::V2,
            has_mixed_keys: false,
            carries: true,
            files: Vec::new(),
        })
    }

    pub(crate) fn alter(&mut self, change: &str, views: &[&View]) -> Result<(), CompileError> {
        let Statement::AlterStream { change, .. } = statement(&format!("ALTER STREAM s {change}"))
        else {
            unreachable!()
        };
        let views: Vec<_> = views.iter().map(|view| ("v", view.inputs())).collect();
        self.files = alter(&self.plan, &self.files, &change, &views, i64::MIN)?;
        Ok(())
    }

    pub(crate) fn columns(&self) -> Columns {
        self.plan.columns_in(&self.files).unwrap()
    }

    pub(crate) fn view(&self, query: &str) -> View {
        let Statement::CreateView(new) =
            statement(&format!("CREATE MATERIALIZED VIEW v AS {query}"))
        else {
            unreachable!()
        };
        let (mut catalog, columns) = (Catalog::default(), self.columns());
        let table = StreamTable::unplaced("s", columns.typed(), columns.time().map(str::to_owned));
        catalog.streams.insert("s".to_owned(), table);
        let definition = Draft::new(&new.query, &catalog).unwrap().define(Vec::<&[u8]>::new());
        View::open(&definition.unwrap()).unwrap()
    }

    /// Stores a batch; returns it and its dead letters.
    pub(crate) fn send(&mut self, publisher: &str, lines: &str) -> (Batch, Vec<DeadLetter>) {
        let header = StreamHeader {
            publisher: publisher.to_owned(),
            generation: 0,
            schema_set: 0,
            low_watermark_ms: 0,
            sent_at_ms: SENT_MS,
            last: false,
        };
        let schemas = SchemaSet::compile(&self.plan, &self.files, self.rules).unwrap();
        let batch = (header.edge(), self.batches.len() as u64);
        let mapped = map_carrying(
            &self.plan,
            &schemas,
            self.slots,
            &header,
            batch.1,
            lines.as_bytes(),
            self.carries,
        );
        let mut deltas = mapped.unwrap().deltas;
        let summary = Summary::decode(&deltas.pop().unwrap().1).unwrap();
        self.batches.insert(batch, deltas);
        (batch, summary.dead.explain(&schemas))
    }

    /// The batches as readers get them.
    pub(crate) fn read(&self) -> BTreeMap<Batch, Vec<(Slot, Bytes)>> {
        let rekeying =
            Rekeying { plan: &self.plan, slots: self.slots, wanted: SlotSet::first(self.slots) };
        let mut batches = self.batches.clone();
        for deltas in batches.values_mut().filter(|_| self.has_mixed_keys) {
            *deltas = rekeying.deltas(deltas.clone()).unwrap();
        }
        batches
    }

    /// The rows of a view over what a query reads of the stream.
    pub(crate) fn scan(
        &self,
        view: &View,
        from_ms: i64,
        memory: usize,
        scratch: &dyn Scratch,
    ) -> Vec<String> {
        let (columns, wanted, horizon_ms) =
            (&self.columns(), view.inputs(), self.plan.horizon_ms());
        let (mut folder, mut states) = (view.folder().unwrap(), States::new());
        let mut add = |key: &[u8], _, state: &[u8]| {
            states.entry(key.to_vec()).or_default().push(state.to_vec())
        };
        for slot in (0..self.slots as u8).map(Slot) {
            let deltas = |visit: VisitDelta<'_>| {
                self.read().iter().try_for_each(|(batch, deltas)| {
                    deltas
                        .iter()
                        .filter(|delta| delta.0 == slot)
                        .try_for_each(|delta| visit(*batch, &delta.1))
                })
            };
            let scan = Scan {
                epochs: &Default::default(),
                columns,
                wanted,
                horizon_ms,
                times: &(from_ms..i64::MAX),
                memory,
                scratch,
                blocks: &|_| Ok(()),
            };
            scan_slot(scan, &deltas, &mut |chunk| folder.add(&chunk, &mut add)).unwrap();
        }
        rows(view, &states)
    }
}

/// The members of each row as JSON, sorted.
pub(crate) fn rows(view: &View, states: &States) -> Vec<String> {
    let mut rows = Vec::new();
    for (key, states) in states {
        let (mut merger, mut state) = (view.merger(), Vec::new());
        states.iter().for_each(|state| merger.add(state).unwrap());
        merger.take(&mut state);
        view.json_rows(&[(key, &state)], &mut |_, _, row| rows.push(row.to_owned())).unwrap();
    }
    rows.sort();
    rows
}
