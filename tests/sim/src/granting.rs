//! An owner grants and revokes under the faults of a seed. After each change, a member asks at any node.

use std::sync::Arc;

use cortado_engine::sql::SqlState;
use cortado_protocol::rights::{Caller, Role};
use cortado_sdk::Error;

use crate::anywhere::{Unwatched, run};
use crate::hosted::{Hosted, Machine};

/// Each of these can run again after an unknown outcome.
const DEFINITIONS: [&str; 9] = [
    "CREATE SCHEMA IF NOT EXISTS billing",
    "CREATE TABLE IF NOT EXISTS billing.totals (subject text PRIMARY KEY, n bigint)",
    "INSERT INTO billing.totals VALUES ('acme', 0), ('zeta', -1) ON CONFLICT DO NOTHING",
    "CREATE OR REPLACE VIEW billing.mine AS SELECT n FROM billing.totals WHERE subject = token_subject()",
    "CREATE STREAM IF NOT EXISTS billing.calls (id text PRIMARY KEY, time timestamptz, subject text, n bigint) WITH (time = 'time')",
    "CREATE MATERIALIZED VIEW IF NOT EXISTS billing.counts AS SELECT subject, max(n) AS n FROM billing.calls GROUP BY ALL",
    "CREATE OR REPLACE VIEW billing.my_calls AS SELECT n FROM billing.counts WHERE subject = token_subject()",
    "GRANT USAGE ON SCHEMA billing TO portal",
    "GRANT UPDATE ON billing.totals TO finance; GRANT SELECT ON billing.totals TO finance; GRANT USAGE ON SCHEMA billing TO finance",
];
const ROUNDS: u64 = 6;
/// A look-up that a node has planned before takes its cut together with its rights.
const QUERIES: [&str; 9] = [CALLS, MINE, CALLS, CALLS, MINE, CALLS, CALLS, MINE, CALLS];
const MINE: &str = "FROM billing.mine";
const CALLS: &str = "FROM billing.my_calls";

/// The client that does all of this in a cluster of so many nodes. After jumps of clocks, a stream may refuse its events.
pub(crate) fn granter(nodes: usize, has_jumps: bool) -> Hosted {
    let program = async move |machine: Machine| {
        let caches = Vec::from_iter((0..nodes).map(|_| Arc::default()));
        let run = async |name: &str, role, sql: &str| {
            run(&machine, &caches, Caller::new(name, role), sql).await
        };
        let change = async |name, role, sql: &str| {
            run(name, role, sql).await.map_err(|error| format!("{sql}: {error}"))
        };
        for definition in DEFINITIONS {
            change("gateway", Role::Client, definition).await?;
        }
        for round in 1..=ROUNDS {
            change(
                "finance",
                Role::Member,
                &format!("UPDATE billing.totals SET n = {round} WHERE subject = 'acme'"),
            )
            .await?;
            let (verb, to, expected) = match round % 2 {
                1 => ("GRANT", "TO", Ok(round.to_string())),
                _ => ("REVOKE", "FROM", Err(SqlState::FORBIDDEN)),
            };
            let grant = format!("{verb} SELECT ON billing.mine, billing.my_calls {to} portal");
            let call = format!(
                "INSERT INTO billing.calls VALUES ('{round}', '2023-11-01 10:00:00Z', 'acme', {round}) ON CONFLICT DO NOTHING"
            );
            // Either may be the last change before the queries.
            let mut has_call = true;
            for sql in if round % 4 < 2 { [&grant, &call] } else { [&call, &grant] } {
                match run("gateway", Role::Client, sql).await {
                    Err(error)
                        if has_jumps
                            && *sql == call
                            && error.code() == SqlState::INVALID_ARGUMENT =>
                    {
                        has_call = false
                    }
                    outcome => drop(outcome.map_err(|error| format!("{sql}: {error}"))?),
                }
            }
            for query in
                QUERIES.into_iter().filter(|query| *query == MINE || has_call || expected.is_err())
            {
                let seen = run("portal", Role::Member, query).await;
                if seen.as_ref().map_err(Error::code) != expected.as_ref().map_err(|code| *code) {
                    return Err(format!(
                        "after {verb} in round {round}, {query} has given {seen:?}"
                    ));
                }
            }
        }
        change("gateway", Role::Client, "REVOKE UPDATE ON billing.totals FROM finance").await?;
        for _ in 0..3 {
            let outcome = run(
                "finance",
                Role::Member,
                "UPDATE billing.totals SET n = 0 WHERE subject = 'acme'",
            )
            .await;
            if !matches!(outcome, Err(Error::Forbidden(_))) {
                return Err(format!("after REVOKE, a change has given {outcome:?}"));
            }
        }
        let recorded =
            "SELECT count(*) >= 3 FROM cortado_changes WHERE action = 'REVOKE' AND who = 'gateway'";
        match &*change("boss", Role::Admin, recorded).await? {
            "true" => Ok(()),
            _ => Err("cortado_changes lacks a revocation".to_owned()),
        }
    };
    Hosted::new(program).watched_by(Unwatched)
}
