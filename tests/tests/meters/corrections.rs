//! `INSERT`, `UPDATE` and `DELETE` on a stream.

use serde_json::json;
use tests::cluster::Cluster;

use super::meter::{Meter, TOTALS, prompt, usage};

tests::share_cluster!(
    cases_on_three_nodes,
    3,
    [
        updates_of_one_event_at_the_same_time_lose_none,
        an_import_is_all_or_nothing_and_a_copy_is_faithful
    ]
);

const EXTREMES: &str = "CREATE MATERIALIZED VIEW extremes AS
    SELECT subject, max(tokens) AS most, count(DISTINCT tokens) AS kinds FROM usage GROUP BY ALL";

#[test]
fn corrections_show_in_every_view_and_retries_do_not_undo_them() {
    let meter = Meter::up(3, &[&usage("horizon = '1d'"), TOTALS, EXTREMES]);
    let events = [(1, "acme", 10), (2, "acme", 500), (3, "birch", 7)]
        .map(|(id, who, tokens)| prompt(id, "11-05T10:00", who, tokens));
    meter.post(&events);
    meter.sql("DELETE FROM usage WHERE tokens > 100").run().exits(0, &["deleted 1 row"]);
    assert_eq!(
        meter.ask("UPDATE usage SET tokens = tokens + 1, subject = 'cedar' WHERE id = '3'").status,
        200
    );
    for step in ["SELECT 1", "VACUUM usage", "SELECT 2"] {
        meter.csv(step);
        meter.post(&events);
        assert_eq!(meter.csv("SELECT * FROM totals"), ["acme,10", "cedar,8"], "{step}");
        assert_eq!(meter.csv("SELECT * FROM extremes"), ["acme,10,1", "cedar,8,1"]);
        assert_eq!(
            meter.csv("SELECT id, tokens, price FROM usage"),
            ["1,10,0.001000", "3,8,0.001000"]
        );
        assert_eq!(meter.events(&["check", "--json"]).json()["recounted"], 2);
        let counted = "SELECT count(*) AS n FROM events_in WHERE contribution_type = 'counted'";
        assert_eq!(
            meter.events(&["audit", "--json", "--sql", counted]).json(),
            json!([{ "n": 2 }])
        );
        meter.cluster.kill_all();
        meter.cluster.local("up").run().ok();
    }
    let traced = meter.events(&["trace", "totals/cedar", "--json"]).json();
    assert_eq!(
        [&traced["corrections"][1]["statement"], &traced["corrections"][1]["by"]],
        ["UPDATE", "billing"],
        "{traced}"
    );
    meter.sql("UPDATE usage SET id = '9'").run().exits(2, &["belongs to the key or the time"]);
    meter.csv("BEGIN; DELETE FROM usage; ROLLBACK");
    assert_eq!(meter.csv("SELECT * FROM totals"), ["acme,10", "cedar,8"]);
}

fn updates_of_one_event_at_the_same_time_lose_none(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&usage("horizon = '1d'"), TOTALS]);
    meter.post(&[prompt(1, "11-05T10:00", "acme", 0)]);
    let running =
        Vec::from_iter((0..6).map(|_| meter.sql("UPDATE usage SET tokens = tokens + 1").spawn()));
    running.into_iter().for_each(|statement| drop(statement.wait().ok()));
    assert_eq!(meter.csv("SELECT * FROM totals"), ["acme,6"]);
}

fn an_import_is_all_or_nothing_and_a_copy_is_faithful(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&usage("horizon = '1d'"), TOTALS]);
    let history: String = (0..10_000)
        .map(|id| format!("old,{id},2023-{:02}-01 00:00:00,acme,2\n", 12 - id % 12))
        .collect();
    let import = "INSERT INTO usage BY NAME SELECT * FROM 'history.csv'";
    meter.write(
        "history.csv",
        &format!("source,id,time,subject,tokens\n{history}old,10000,,acme,2\n"),
    );
    meter.sql(import).run().exits(2, &["nothing was stored"]);
    assert_eq!(meter.csv("SELECT count(*) FROM usage"), ["0"]);
    meter.write("history.csv", &format!("source,id,time,subject,tokens\n{history}"));
    meter.csv(import);
    meter.sql(import).run().exits(2, &["23505"]);
    meter.sql(&format!("{import} ON CONFLICT DO NOTHING")).run().exits(0, &["inserted 0 rows"]);
    assert_eq!(meter.csv("SELECT * FROM totals"), ["acme,20000"]);

    let mut event = prompt(1, "11-05T10:00", "birch", 5);
    event["region"] = "eu".into();
    meter.post(&[event]);
    meter.csv(&usage("horizon = '1d'").replace("usage", "copy"));
    meter.csv("INSERT INTO copy SELECT u.* FROM usage AS u WHERE EXISTS (FROM usage EXCEPT FROM copy); INSERT INTO copy FROM usage ON CONFLICT DO NOTHING; ALTER STREAM copy ADD region text");
    assert_eq!(
        meter.csv("SELECT count(*), sum(tokens), max(region) FROM copy"),
        ["10001,20005,eu"]
    );

    meter.write("versions.csv", "id,time\n6.1,2024-11-05 10:00:00\n6.10,2024-11-05 10:00:00\n");
    let joined = "INSERT INTO copy (source, id, time, tokens) SELECT 'v', 'x-' || id, time, 0 FROM 'versions.csv'";
    meter.csv(joined);
    assert_eq!(
        meter.csv("SELECT id FROM copy WHERE source = 'v' ORDER BY id"),
        ["x-6.1", "x-6.10"]
    );
}

#[test]
fn statements_say_that_retired_windows_are_beyond_their_reach() {
    let meter = Meter::up(1, &[&usage("retention = '2d', horizon = '1h'"), TOTALS]);
    meter.post(&[prompt(1, "11-01T10:00", "acme", 1)]);
    meter.post(&[prompt(2, "11-20T10:00", "acme", 2)]);
    meter.await_retirement(1);
    let old = "INSERT INTO usage (source, id, time, tokens) VALUES ('api', '1', '2024-11-01 10:00:00', 1)";
    meter
        .sql(old)
        .run()
        .exits(2, &["has retired its events before 2024-11-1", "Leave the older rows out"]);
    meter.sql("DELETE FROM usage").run().exits(0, &["lacks the events before 2024-11-1"]);
    assert_eq!(meter.csv("SELECT * FROM totals"), ["acme,1"]);
    meter.csv("DELETE FROM totals WHERE subject = 'acme'");
    assert_eq!(meter.csv("SELECT count(*) FROM totals"), ["0"]);
}
