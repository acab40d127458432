//! Answers while nodes die: they include every acknowledged event, or there are none.

mod statements;

use serde_json::{Value, json};

use super::meter::{HOURLY, Meter, prompt, usage};

const MONTH: &str = "SELECT sum(tokens) FROM hourly WHERE subject = 'acme' AND hour >= '2024-11-01' AND hour < '2024-12-01'";
const COSTS: &str = "SELECT subject, sum(tokens * price) FROM usage GROUP BY 1";

/// Events all over November, each with as many tokens as its id. Even ids are of `acme`.
fn november(ids: std::ops::Range<u32>) -> Vec<Value> {
    let minute = |id| format!("11-{:02}T{:02}:30", 1 + id % 30, id % 24);
    ids.map(|id| prompt(id, &minute(id), ["acme", "birch"][id as usize % 2], id)).collect()
}

#[test]
fn a_month_is_exact_although_the_coordinator_is_killed() {
    let mut meter = Meter::up(3, &[&usage("retention = '90d'"), HOURLY]);
    let job = meter.rows("SHOW STREAMS")[0][5].take();
    meter.node = meter.cluster.coordinator(job.as_str().unwrap());
    meter.post(&november(0..100));
    assert_eq!(meter.rows(MONTH), json!([[2450]]));
    meter.post(&november(50..200));
    meter.cluster.kill(&meter.node);
    meter.node = meter.cluster.others(&meter.node).remove(0);
    assert_eq!(meter.rows(MONTH), json!([[9900]]));

    meter.post(&november(150..300));
    meter.post(&[prompt(300, "12-01T00:00", "acme", 1000)]);
    let answer = meter.ask(MONTH);
    let result = answer.json();
    assert_eq!(
        [&result["rows"], &result["job"], &result["warnings"]],
        [&json!([[22350]]), &json!(null), &json!([])]
    );
    let cut = result["cuts"][0]["cut"].as_str().unwrap();
    assert_eq!(answer.header("cortado-cut").unwrap(), format!("usage={cut}"));
    let costs = meter.sql(COSTS).run().exits(0, &["stream usage as of cut"]).stdout;
    assert!(costs.ends_with("\nacme,23.350000\nbirch,22.500000\n"), "{costs}");
    meter.events(&["check"]);

    meter.csv("DROP MATERIALIZED VIEW hourly; DROP STREAM usage");
    assert!(meter.ask(MONTH).json_error().contains("there is no table 'hourly'"));
    assert_eq!(meter.try_post(&november(0..1)).status, 404);
}

#[test]
fn one_node_of_three_gives_no_answer_and_a_restart_loses_nothing() {
    let meter = Meter::up(3, &[&usage("retention = '90d'"), HOURLY]);
    let restart = || {
        meter.cluster.kill_all();
        meter.cluster.local("up").run().ok();
    };
    meter.post(&november(0..100));
    let coordinator = meter.cluster.coordinator(meter.rows("SHOW STREAMS")[0][5].as_str().unwrap());
    // The node of this session knows the view, so it asks for nothing but the snapshot.
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let target = cortado::Target {
        profile: Some(meter.cluster.dir()),
        addresses: vec![meter.cluster.address(&coordinator)],
        patience: Some(std::time::Duration::from_secs(6)),
        ..Default::default()
    };
    let client = cortado::Cluster::new(&target).unwrap().into();
    let mut session = cortado::sql::Session::new(client, cortado::sql::Options::default());
    runtime.block_on(session.run(MONTH)).unwrap();
    meter.cluster.others(&coordinator).iter().for_each(|node| meter.cluster.kill(node));
    let error = runtime.block_on(session.run(MONTH)).unwrap_err();
    assert!(
        error.exit_code() == 5 && error.to_string().contains("might lack acknowledged events"),
        "{error}"
    );
    assert_eq!(meter.sql(COSTS).args(&["--timeout", "2"]).run().exits(5, &[]).stdout, "");

    restart();
    assert_eq!(meter.csv(MONTH), ["2450"]);
    meter.post(&november(0..200));
    assert_eq!(meter.rows(MONTH), json!([[9900]]));

    meter.events(&["stop", "--wait"]);
    assert_eq!(meter.rows(MONTH), json!([[9900]]));
    restart();
    assert_eq!(meter.rows(MONTH), json!([[9900]]));
    assert_eq!(meter.csv(COSTS), ["acme,9.900000", "birch,10.000000"]);
    meter.sql("ALTER STREAM usage ADD COLUMN region text").run().exits(2, &["has ended"]);
    meter.sql(&usage("retention = '1d'")).run().exits(2, &["the stream 'usage' exists"]);
}

#[test]
fn every_node_follows_a_name_to_its_new_stream_and_its_new_view() {
    let create = format!("{}; {HOURLY}", usage("retention = '90d'"));
    let mut meter = Meter::up(3, &[&create]);
    for tokens in [1, 100] {
        for node in 1..=3 {
            meter.node = format!("node-{node}");
            meter.post(&[prompt(node, "11-05T10:00", "acme", tokens)]);
            assert_eq!(meter.rows(MONTH), json!([[node * tokens]]));
        }
        meter.rows(&format!("DROP STREAM usage CASCADE; {create}"));
    }
    meter.post(&[prompt(1, "11-05T10:00", "acme", 7)]);
    assert_eq!(meter.rows(MONTH), json!([[7]]));
    for (value, column, expected) in [("sum(2 * tokens)", "tokens", 14), ("count(*)", "events", 1)]
    {
        meter.csv(&format!(
            "DROP MATERIALIZED VIEW hourly; CREATE MATERIALIZED VIEW hourly AS SELECT {value} AS {column} FROM usage"
        ));
        assert_eq!(meter.rows(&format!("SELECT {column} FROM hourly")), json!([[expected]]));
    }
}
