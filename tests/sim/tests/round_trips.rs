//! Between zones, round trips decide how long a statement takes. Loopback hides them, so the simulator counts them.

use cortado_protocol::rights::Role;

const SETUP: &str = "
    CREATE STREAM usage (id text PRIMARY KEY, time timestamptz, subject text, cost numeric) WITH (time = 'time');
    CREATE TABLE credits (subject text PRIMARY KEY, balance numeric);
    INSERT INTO credits VALUES ('acme', 100), ('zeta', 100);";
const UPDATE: &str = "UPDATE credits SET balance = balance - 1 WHERE subject = 'acme'";
const INSERT: &str = "INSERT INTO usage VALUES ('e#', '2023-11-01 10:00:00Z', 'acme', 1)";
const SPENDING: &str = "
    WITH fresh AS (INSERT INTO usage VALUES ('e#', '2023-11-01 10:00:00Z', 'acme', 1)
                   ON CONFLICT DO NOTHING RETURNING subject, cost),
         paid AS (UPDATE credits SET balance = balance - cost FROM fresh
                  WHERE credits.subject = fresh.subject RETURNING credits.subject, balance)
    SELECT balance FROM fresh LEFT JOIN paid USING (subject)";

/// Runs a statement some times at each node, with a new number for `#`. The first time opens the outbox, and the
/// second one fills the caches that depend on it.
fn assert_takes_at_most(most: u32, statement: &str) {
    assert_takes_at_most_after(SETUP, most, statement);
}

fn assert_takes_at_most_after(setup: &str, most: u32, statement: &str) {
    assert_role_takes_at_most(Role::Client, setup, most, statement);
}

fn assert_role_takes_at_most(role: Role, setup: &str, most: u32, statement: &str) {
    let counts = count(setup, statement, |node, script| sim::round_trips(1, node, role, script));
    assert!(counts.iter().flatten().all(|count| (1..=most).contains(count)), "{counts:?}");
}

fn count(
    setup: &str,
    statement: &str,
    run: impl Fn(usize, &str) -> Result<Vec<u32>, String>,
) -> [[u32; 5]; 3] {
    let numbered = (0..7).map(|number| statement.replace('#', &number.to_string()) + ";");
    let script = setup.to_owned() + &String::from_iter(numbered);
    let counts = [0, 1, 2].map(|node| {
        *run(node, &script).expect("the script runs").last_chunk().expect("five counts")
    });
    println!("{statement}: {counts:?}");
    counts
}

#[test]
fn a_query_by_key() {
    assert_takes_at_most(1, "SELECT balance FROM credits WHERE subject = 'acme'");
}

#[test]
fn a_total() {
    let view = "CREATE MATERIALIZED VIEW totals AS SELECT subject, sum(cost) AS cost FROM usage GROUP BY ALL;";
    let total = "SELECT sum(cost) FROM totals WHERE subject = 'customer #'";
    assert_role_takes_at_most(Role::Admin, &[SETUP, view].concat(), 2, total);
    // A client's rights need the list of the catalog. That shares a round with the cut once the node knows the look-up.
    let earlier = ["first", "second"].map(|name| total.replace("customer #", name) + ";").concat();
    assert_takes_at_most_after(&[SETUP, view, &earlier].concat(), 2, total);
}

#[test]
fn a_total_through_a_plain_view() {
    let views = "CREATE MATERIALIZED VIEW totals AS SELECT subject, sum(cost) AS cost FROM usage GROUP BY ALL;
                 CREATE VIEW costs AS FROM totals;
                 SELECT sum(cost) FROM costs WHERE subject = 'first';";
    let total = "SELECT sum(cost) FROM costs WHERE subject = 'customer #'";
    assert_takes_at_most_after(&[SETUP, views].concat(), 2, total);
}

#[test]
fn a_total_of_a_stream_that_statements_write_to() {
    let view = "CREATE MATERIALIZED VIEW totals AS SELECT subject, sum(cost) AS cost FROM usage GROUP BY ALL;";
    let total = "SELECT sum(cost) FROM totals WHERE subject = 'customer #'";
    assert_role_takes_at_most(Role::Admin, &[SETUP, view, INSERT, ";"].concat(), 2, total);
}

#[test]
fn an_update_by_key() {
    assert_takes_at_most(2, UPDATE);
}

#[test]
fn an_insert_into_a_stream() {
    let without_key = SETUP
        .replace("text PRIMARY KEY, time", "text, time")
        .replace("'time'", "'time', id = false");
    assert_takes_at_most_after(&without_key, 2, INSERT);
    // It looks its key up, like a spending.
    assert_takes_at_most(3, INSERT);
}

#[test]
fn a_spending() {
    assert_takes_at_most(3, SPENDING);
}

#[test]
fn a_small_commit_takes_one_wave_of_syncs() {
    for statement in [UPDATE, INSERT, SPENDING] {
        let waves = count(SETUP, statement, |node, script| sim::waves_of_syncs(1, node, script));
        assert_eq!(waves, [[1; 5]; 3]);
    }
}

#[test]
fn a_large_commit_stores_its_rows_first() {
    let insert =
        "INSERT INTO credits SELECT md5(#::text || n), n FROM generate_series(1, 5000) AS g(n)";
    let waves = count(SETUP, insert, |node, script| sim::waves_of_syncs(1, node, script));
    assert!(waves.iter().flatten().all(|waves| *waves >= 2), "{waves:?}");
}
