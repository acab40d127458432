//! `CHECK` constraints and changes inside `WITH`, through each interface of a cluster.

use serde_json::{Value, json};
use tests::cluster::{Postgres, path_text, wait_for};

use super::meter::Meter;

const COLUMNS: &str = "(id text PRIMARY KEY, time timestamptz, subject text NOT NULL, cost numeric NOT NULL CHECK (cost >= 0))";
const CREDITS: &str = "CREATE TABLE credits (subject text PRIMARY KEY, balance numeric NOT NULL CHECK (balance >= 0));
    INSERT INTO credits VALUES ('acme', 10)";
const SPEND: &str = "
    WITH fresh AS (INSERT INTO usage VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING RETURNING subject, cost),
         paid AS (UPDATE credits SET balance = balance - cost FROM fresh WHERE credits.subject = fresh.subject RETURNING credits.subject, balance)
    SELECT balance FROM fresh LEFT JOIN paid USING (subject)";
const TIME: &str = "2024-01-01T00:00:00Z";
const NUMERIC_OID: u32 = 1_700;

fn stream() -> String {
    format!("CREATE STREAM usage {COLUMNS} WITH (time = 'time')")
}

fn code_of(meter: &Meter, sql: &str) -> Value {
    serde_json::from_slice::<Value>(meter.ask(sql).body.as_ref()).unwrap()["code"].take()
}

#[test]
fn concurrent_callers_spend_a_credit_and_no_more() {
    let meter = Meter::up(3, &[&format!("CREATE TABLE usage {COLUMNS}"), CREDITS]);
    let (nodes, token) = (meter.cluster.nodes(), meter.token.trim_start_matches("Bearer "));
    let connect =
        |at: usize| Postgres::log_in(nodes[at].pg_addr().unwrap(), "billing", token).unwrap();
    let mut port = connect(0);
    let first = port.execute(SPEND, &["a", TIME, "acme", "2.5"]);
    assert_eq!(first.columns, [("balance".to_owned(), NUMERIC_OID)], "{first:?}");
    assert_eq!([first.rows, first.tags], [["7.5"], ["SELECT 1"]]);
    let posted = |id| json!({ "sql": SPEND, "parameters": [id, TIME, "acme", 2.5] }).to_string();
    assert_eq!(meter.rows(&posted("a")), json!([]));
    assert_eq!(meter.rows(&posted("b")), json!([[5]]));

    std::thread::scope(|scope| {
        for (caller, mut port) in (0..3).map(connect).enumerate() {
            scope.spawn(move || {
                for call in 0..3 {
                    let answer =
                        port.execute(SPEND, &[&format!("{caller}-{call}"), TIME, "acme", "1"]);
                    assert!(
                        answer.error.as_ref().is_none_or(|(code, _)| code == "23514"),
                        "{answer:?}"
                    );
                }
            });
        }
    });
    assert_eq!(code_of(&meter, &posted("c")), "23514");
    assert_eq!(meter.csv("SELECT balance, sum(cost) FROM credits, usage GROUP BY 1"), ["0,10"]);

    let refund = "WITH gone AS (DELETE FROM usage WHERE id = $1 RETURNING cost) UPDATE credits SET balance = balance + cost FROM gone";
    assert_eq!(port.execute(refund, &["a"]).tags, ["UPDATE 1"]);
    assert_eq!(port.copy("COPY credits FROM STDIN", "birch\t-1\n").error.unwrap().0, "23514");
    assert_eq!(port.query("SELECT * FROM credits FOR UPDATE").rows, ["acme|2.5"]);
}

#[test]
fn restored_constraints_refuse_statements_and_make_dead_letters_of_posts() {
    let folder = tempfile::tempdir().unwrap();
    let backup = |meter: &Meter, verb| {
        meter.cluster.cortado(&["backup", verb, &path_text(folder.path())]).run().ok()
    };
    backup(&Meter::up(1, &[&stream(), CREDITS, "CREATE SNAPSHOT first"]), "create");
    let meter = Meter::up(1, &["SHOW TABLES"]);
    backup(&meter, "restore");

    let event = |id, cost| json!({ "id": id, "time": TIME, "subject": "acme", "cost": cost });
    meter.post(&[event("a", -1), event("b", 1)]);
    let letter =
        wait_for("a dead letter", 60, || meter.events(&["dead", "--json"]).json_lines().pop());
    assert_eq!(letter["reason"], "the event violates the CHECK constraint 'usage_cost_check'");
    assert_eq!(letter["path"], "/cost");
    for sql in [
        "UPDATE credits SET balance = -1",
        "UPDATE usage SET cost = -1",
        "INSERT INTO usage VALUES ('c', '2024-01-01', 'acme', -1)",
    ] {
        assert_eq!(code_of(&meter, sql), "23514", "{sql}");
    }
    assert_eq!(
        meter.csv("SELECT id, cost, balance FROM usage, credits AT (SNAPSHOT => 'first')"),
        ["b,1,10"]
    );
    meter.events(&["check"]);
}
