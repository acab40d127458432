//! A crowd: sessions of one process and one caller that begin small transactions at the same instant, like the
//! connections of a pool at the PostgreSQL port.

use std::sync::Arc;
use std::time::Duration;

use cortado_sdk::Error;
use cortado_session::Session;
use rand::RngExt;
use rand::rngs::StdRng;

use super::constraints;
use super::events::{CUSTOMERS, OnEvents, STREAMS};
use super::model::Statement;
use super::script::{self, Intent, KEYS, Scope, Usage};
use super::tables::{Action, CREDITS, TABLES};
use super::transactions::{Attempt, Manner};
use crate::hosted::Connection;

/// The share of transactions whose statements are cancelled unless they are quick.
const IMPATIENT: f64 = 0.12;

/// A transaction of one session of a crowd, and what has become of it.
pub(super) struct Submission {
    pub(super) intent: Intent,
    pub(super) attempt: Attempt,
    /// `None` if its process has died.
    pub(super) outcome: Option<Result<(), Error>>,
}

/// The transactions of each session. With [`Scope::Tables`] they use no credits and no stream.
pub(super) fn drawn(rng: &mut StdRng, usage: &mut Usage, scope: Scope) -> Vec<Vec<Submission>> {
    let (table, keys, kinds) = match scope {
        Scope::Spanning if rng.random_bool(0.8) => (CREDITS, CUSTOMERS, 16),
        _ => (TABLES[rng.random_range(0..2)], KEYS, 9),
    };
    // Some crowds do only one thing, and some want only one key.
    let same_kind = rng.random_bool(0.4).then(|| rng.random_range(0..kinds));
    let same_key = rng.random_bool(0.3).then(|| rng.random_range(0..keys));
    let mut last_event = None;
    let mut submission = |rng: &mut StdRng| {
        let key = same_key.unwrap_or_else(|| rng.random_range(0..keys));
        let (amount, returns) = (rng.random_range(1..1_000), rng.random());
        let charge = |key, amount| Statement::Table(table, Action::Charge { key, amount, returns });
        let find = |locks| Statement::Table(table, Action::Find { key, locks });
        let mut event = |rng: &mut StdRng| {
            let repeated = last_event.filter(|_| rng.random_bool(0.25));
            *last_event.insert(repeated.unwrap_or_else(|| usage.event(rng)))
        };
        let statements = match same_kind.unwrap_or_else(|| rng.random_range(0..kinds)) {
            _ if scope == Scope::Constrained => constraints::drawn(rng),
            0..2 => vec![charge(key, amount)],
            2 => vec![charge(key, -amount)],
            3..6 => vec![charge(key, amount), charge(rng.random_range(0..keys), -amount)],
            6 => vec![Statement::Table(table, script::insert(rng))],
            7 => vec![find(false)],
            8 => vec![find(rng.random()), charge(key, amount)],
            9 => vec![Statement::Stream(STREAMS[0], OnEvents::Insert(vec![event(rng)]))],
            _ => vec![Statement::Spend(event(rng))],
        };
        let attempt = Attempt::new(Manner::Prepared).impatient(rng, IMPATIENT);
        Submission { intent: Intent::Run(statements), attempt, outcome: None }
    };
    let sessions = 0..rng.random_range(3..=5);
    sessions.map(|_| (0..rng.random_range(1..=2)).map(|_| submission(rng)).collect()).collect()
}

/// Tries each transaction of a session once.
pub(super) async fn run(
    mut session: Session,
    connection: &Arc<Connection>,
    submissions: &mut [Submission],
) {
    for Submission { intent, attempt, outcome } in submissions {
        *outcome = Some(Box::pin(attempt.run(&mut session, connection, intent)).await);
        // The checker orders two transactions only if some time lies between them.
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}
