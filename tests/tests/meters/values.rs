//! Numerics, quotients and guessed types on a cluster.

use cortado_engine::Type;
use cortado_engine::sql::{Catalog, Language, Query, StreamTable};
use cortado_engine::view::{Draft, EventColumn};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::stream::StreamRequest;
use cortado_protocol::view::{ViewRequest, ViewSpec};
use serde_json::{Value, json};
use tests::cluster::Cluster;

use super::meter::Meter;

tests::share_cluster!(
    cases_on_three_nodes,
    3,
    [
        a_meter_keeps_small_prices_and_names_a_row_that_fails,
        a_load_that_begins_again_stores_each_row_once
    ]
);

const COST: &str = "SELECT sum(0.15 / 1000000 * n) AS cost FROM usage";

fn stream(ty: &str) -> String {
    format!(
        "CREATE STREAM usage (id text, n {ty}, at timestamp, PRIMARY KEY (id)) WITH (time = 'at', arrival = true)"
    )
}

fn view(name: &str, query: &str) -> String {
    format!("CREATE MATERIALIZED VIEW {name} AS {query}")
}

fn a_meter_keeps_small_prices_and_names_a_row_that_fails(cluster: Cluster) {
    let totals = view("totals", "SELECT sum(n) AS n FROM usage");
    let shares = view("shares", "SELECT id, 1 / sum(n) AS share FROM usage GROUP BY id");
    let meter = Meter::on(cluster, &[&stream("numeric"), &view("costs", COST), &totals, &shares]);
    meter.post(&[
        json!({ "id": "a", "n": 1_999_980.01 }),
        json!({ "id": "b", "n": 19.99 }),
        json!({ "id": "c", "n": 0 }),
    ]);
    assert_eq!(meter.csv("SELECT n FROM usage"), ["0", "19.99", "1999980.01"]);
    assert_eq!(meter.csv("SELECT n, cost FROM totals, costs"), ["2000000,0.30"]);
    meter.events(&["check"]);
    meter.sql("FROM shares").run().exits(1, &["divides by zero"]);
    for (query, code) in [("FROM shares", "22012"), ("SELECT x FROM totals", "42703")] {
        let answer: Value = serde_json::from_slice(meter.ask(query).body.as_ref()).unwrap();
        assert_eq!(answer["code"], code, "{answer}");
    }
}

#[test]
fn a_view_from_before_an_upgrade_keeps_its_meaning_and_warns() {
    let meter = Meter::with_rules_2(3, &stream("bigint"));
    let columns = vec![EventColumn { name: "n".to_owned(), ty: Type::Int }];
    let streams = [("usage".to_owned(), StreamTable::unplaced("usage", columns, None))].into();
    let catalog = Catalog { language: Language::V1, streams, ..Catalog::default() };
    let draft = Draft::new(&Query::new(COST), &catalog).unwrap();
    let definition = draft.define(Vec::<&[u8]>::new()).unwrap();
    let old =
        ViewSpec { name: "old".to_owned(), definition, refresh_ms: 1_000, ..ViewSpec::default() };
    let create = StreamRequest::View(ViewRequest::Create(old));
    meter.cluster.request(&ClientRequest::Stream(meter.job().parse().unwrap(), create));
    meter.post(&[json!({ "id": "a", "n": 2_000_000 })]);
    assert_eq!(meter.events(&["upgrade", "--json"]).json()["new_schema_set"], 1);
    meter.csv(&view("new", COST));
    assert_eq!(meter.csv("SELECT old.cost, new.cost FROM old, new"), ["0.000000,0.30"]);
    meter.sql("FROM old").run().exits(0, &["rounds each quotient"]);
    assert!(meter.csv("SHOW VIEWS").concat().contains("rounds each quotient"));
}

fn a_load_that_begins_again_stores_each_row_once(cluster: Cluster) {
    let (meter, usual) = (Meter::on(cluster, &["SELECT 1"]), format!("3,{}\n", "x".repeat(1_000)));
    meter
        .write("a.csv", &["v,note\n", &usual.repeat(90), "2.5,x\n", &usual.repeat(4_500)].concat());
    let rows = meter.csv("CREATE TABLE t AS FROM 'a.csv'; SELECT count(*), sum(v) FROM t");
    assert_eq!(rows, ["4591,13772.5"]);
}
