//! The transactions of a writer, drawn from a seed.

use rand::RngExt;
use rand::rngs::StdRng;

use super::model::{Action, OnTaken, Row, Statement, TABLES};

/// Keys are below this, so writers often meet.
const KEYS: i64 = 10;

/// What one transaction is for.
#[derive(Clone, Debug)]
pub(super) enum Intent {
    Run(Vec<Statement>),
    /// Inserts the rows of a file. That is a load unless the table has a key.
    Load(&'static str, Vec<Row>),
    Compact(&'static str),
}

/// A few transactions. The first one creates the tables, unless another writer has.
pub(super) fn drawn(rng: &mut StdRng) -> Vec<Intent> {
    let first = Intent::Run(TABLES.into_iter().flat_map(|table| create(rng, table)).collect());
    [first].into_iter().chain((0..rng.random_range(3..=6)).map(|_| intent(rng))).collect()
}

/// Reads all tables.
pub(super) fn audit() -> Intent {
    Intent::Run(TABLES.map(|table| Statement { table, action: Action::Select }).into())
}

fn intent(rng: &mut StdRng) -> Intent {
    let first = rng.random_range(0..2);
    let [own, other] =
        [TABLES[first], TABLES[1 - first]].map(|table| move |action| Statement { table, action });
    let (key, amount) = (rng.random_range(0..KEYS), rng.random_range(1..1_000));
    let add = |amount| Action::Add { up_to: key, amount };
    Intent::Run(match rng.random_range(0..24) {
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
        16..18 => return Intent::Load(TABLES[first], rows(rng, 4)),
        18..22 => return Intent::Compact(TABLES[first]),
        _ => return audit(),
    })
}

fn create(rng: &mut StdRng, table: &'static str) -> [Statement; 2] {
    [Action::Create { has_key: rng.random_bool(0.6) }, Action::Insert(rows(rng, 6), OnTaken::Fail)]
        .map(|action| Statement { table, action })
}

fn insert(rng: &mut StdRng) -> Action {
    let on_taken = [OnTaken::Fail, OnTaken::Fail, OnTaken::Skip, OnTaken::Add];
    Action::Insert(rows(rng, 2), on_taken[rng.random_range(0..on_taken.len())])
}

fn rows(rng: &mut StdRng, most: i64) -> Vec<Row> {
    let first = rng.random_range(0..KEYS);
    let keys = (0..rng.random_range(1..=most)).map(|nth| (first + 3 * nth) % KEYS);
    keys.map(|key| (key, rng.random_range(0..1_000_000))).collect()
}
