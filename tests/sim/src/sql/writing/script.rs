//! The transactions of a writer, drawn from a seed.

use std::collections::BTreeMap;

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

use super::answer::Row;
use super::constraints;
use super::events::{CUSTOMERS, KEPT, OnEvents, STREAMS};
use super::model::Statement;
use super::tables::{Action, CREDITS, OnTaken, TABLES};

/// Keys are below this, so writers often meet.
pub(super) const KEYS: i64 = 10;
/// It pays for about three events.
const CREDIT: i64 = 1_500;

/// What is particular to writers that change streams, too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Metering {
    /// Whether the streams have a short retention, so that retirements race with statements.
    pub retires: bool,
    /// The number of transactions of a writer.
    pub transactions: usize,
}

/// What the transactions of a writer use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    /// Only tables.
    Tables,
    /// Transactions span tables and streams, and snapshots and backups have one moment.
    Spanning,
    /// The same, and some tables have constraints.
    Constrained,
}

/// What one transaction is for.
#[derive(Clone, Debug)]
pub(super) enum Intent {
    /// Several statements stand between `BEGIN` and `COMMIT`.
    Run(Vec<Statement>),
    /// Creates a stream or a view, unless it exists.
    Define(String),
    Vacuum(&'static str),
    /// What the nodes' compactor does.
    Compact,
    /// With the scope of its writer, if that has streams.
    Snapshot(Option<Scope>),
    Backup(Option<Scope>),
}

/// Creates the tables, unless another writer has.
pub(super) fn create_tables(rng: &mut StdRng) -> Intent {
    Intent::Run(TABLES.into_iter().flat_map(|table| create(rng, table)).collect())
}

/// Gives each customer a credit, unless another writer has.
pub(super) fn create_credits() -> Intent {
    let rows = (0..CUSTOMERS).map(|customer| (customer, CREDIT)).collect();
    let actions = [Action::Create { has_key: true }, Action::Insert(rows, OnTaken::Fail)];
    Intent::Run(actions.map(|action| Statement::Table(CREDITS, action)).into())
}

/// Reads all tables.
pub(super) fn read_tables() -> Vec<Statement> {
    TABLES.map(|table| Statement::Table(table, Action::Select)).into()
}

/// Reads all that only writers with streams have.
pub(super) fn read_meters(scope: Scope) -> Vec<Statement> {
    let reads = |stream: &&'static str| {
        [OnEvents::Select, OnEvents::SelectView].map(|read| Statement::Stream(stream, read))
    };
    let credits = [Statement::Table(CREDITS, Action::Select)];
    let linked = if scope == Scope::Constrained { constraints::read() } else { Vec::new() };
    STREAMS.iter().flat_map(reads).chain(credits).chain(linked).collect()
}

/// A transaction over tables.
pub(super) fn on_tables(rng: &mut StdRng) -> Intent {
    let first = rng.random_range(0..2);
    let [own, other] = [TABLES[first], TABLES[1 - first]]
        .map(|table| move |action| Statement::Table(table, action));
    let (key, amount) = (rng.random_range(0..KEYS), rng.random_range(1..1_000));
    let add = |amount| Action::Add { up_to: key, amount };
    Intent::Run(match rng.random_range(0..26) {
        0..4 => vec![own(insert(rng))],
        4..6 => vec![own(add(amount))],
        6..8 => vec![own(Action::Delete(key))],
        8 => vec![own(Action::Rekey { from: key, to: rng.random_range(0..KEYS) })],
        // A transfer.
        9..11 => vec![own(add(-amount)), other(add(amount))],
        // Two of these in opposite directions are a write skew.
        11..14 => vec![other(Action::Select), own(add(amount))],
        // It changes and reads its own rows.
        14 => vec![own(insert(rng)), own(add(amount)), own(Action::Select)],
        15 if rng.random() => vec![own(Action::Truncate), own(insert(rng))],
        15 => [own(Action::Drop)].into_iter().chain(create(rng, TABLES[first])).collect(),
        16..18 => vec![own(Action::Load(rows(rng, 4)))],
        18..21 => return Intent::Vacuum(TABLES[first]),
        21..23 => return Intent::Compact,
        23 => around_savepoint(own(add(amount)), other(Action::Delete(key)), other(Action::Select)),
        _ => read_tables(),
    })
}

fn around_savepoint(before: Statement, undone: Statement, after: Statement) -> Vec<Statement> {
    vec![before, Statement::Savepoint, undone, Statement::RollbackToSavepoint, after]
}

fn create(rng: &mut StdRng, table: &'static str) -> [Statement; 2] {
    [Action::Create { has_key: rng.random_bool(0.6) }, Action::Insert(rows(rng, 6), OnTaken::Fail)]
        .map(|action| Statement::Table(table, action))
}

pub(super) fn insert(rng: &mut StdRng) -> Action {
    let on_taken = [OnTaken::Fail, OnTaken::Fail, OnTaken::Skip, OnTaken::Add];
    Action::Insert(rows(rng, 2), on_taken[rng.random_range(0..on_taken.len())])
}

fn rows(rng: &mut StdRng, most: i64) -> Vec<Row> {
    let first = rng.random_range(0..KEYS);
    let keys = (0..rng.random_range(1..=most)).map(|nth| (first + 3 * nth) % KEYS);
    keys.map(|key| (key, rng.random_range(0..1_000_000))).collect()
}

/// The events that the writers have drawn so far: their first costs by their ids.
#[derive(Default)]
pub(super) struct Usage(BTreeMap<i64, i64>);

impl Usage {
    /// A transaction with a stream.
    pub(super) fn intent(&mut self, rng: &mut StdRng, metering: Metering, scope: Scope) -> Intent {
        if scope == Scope::Constrained && rng.random_bool(0.6) {
            return Intent::Run(constraints::drawn(rng));
        }
        let first = usize::from(rng.random_bool(0.2));
        let [own, other] = [first, first + 1]
            .map(|at| move |action| Statement::Stream(STREAMS[at % STREAMS.len()], action));
        let (table, up_to) = (TABLES[rng.random_range(0..2)], rng.random_range(0..KEYS));
        let pay = Statement::Table(table, Action::Add { up_to, amount: -rng.random_range(1..100) });
        let read = if rng.random() { OnEvents::Select } else { OnEvents::SelectView };
        let (kind, known) = (rng.random_range(0..26), self.known(rng));
        let mut change = || self.change(rng, metering);
        Intent::Run(match kind {
            0..6 => vec![own(change())],
            6 => vec![own(read)],
            7 => vec![own(OnEvents::LookUp(known))],
            8..10 => vec![pay, own(change())],
            10 => vec![pay, own(change()), other(read)],
            11 => vec![own(change()), other(change())],
            // A limit. Two of these are a write skew.
            12 => vec![own(read), own(change())],
            // These two are a write skew between a table and a stream.
            13 => vec![own(read), pay],
            14 => vec![Statement::Table(table, Action::Select), own(change())],
            // It changes and reads its own events.
            15 => vec![own(change()), own(change()), own(OnEvents::Select)],
            16 => around_savepoint(own(change()), own(change()), pay),
            17 => [read_tables(), read_meters(scope)].concat(),
            18 => vec![Statement::Table(CREDITS, Action::Add { up_to, amount: CREDIT })],
            _ => vec![Statement::Spend(self.event(rng))],
        })
    }

    fn change(&mut self, rng: &mut StdRng, metering: Metering) -> OnEvents {
        let (id, amount) = (self.known(rng), rng.random_range(1..1_000) * 1_000);
        match rng.random_range(0..13) {
            0..4 => OnEvents::Insert(self.events(rng)),
            4 => OnEvents::Delete(id),
            8..10 => OnEvents::InsertFresh(self.events(rng)),
            10..12 => {
                OnEvents::Upsert(self.events(rng).into_iter().map(|(id, _)| (id, amount)).collect())
            }
            // Of a range that is partly retired, an unheard
            // answer would leave open what has changed.
            12 if !metering.retires => OnEvents::Add(id..=id + KEPT, amount),
            _ => OnEvents::Add(id..=id, amount),
        }
    }

    fn events(&mut self, rng: &mut StdRng) -> Vec<Row> {
        let events = (0..rng.random_range(1..=3)).map(|_| self.event(rng));
        BTreeMap::from_iter(events).into_iter().collect()
    }

    /// The newest event, a retry, or one at the end of a short retention.
    pub(super) fn event(&mut self, rng: &mut StdRng) -> Row {
        let id = match rng.random_range(0..4) {
            0 => self.known(rng),
            1 => self.newest() - KEPT - rng.random_range(-4..KEPT / 2),
            _ => self.newest() + rng.random_range(1..KEPT / 2),
        };
        (id, *self.0.entry(id).or_insert_with(|| rng.random_range(1..1_000)))
    }

    fn newest(&self) -> i64 {
        self.0.keys().copied().fold(2 * KEPT, i64::max)
    }

    fn known(&self, rng: &mut StdRng) -> i64 {
        let recent = Vec::from_iter(self.0.range(self.newest() - 3 * KEPT / 2..));
        recent.choose(rng).map_or(self.newest(), |(id, _)| **id)
    }
}
