//! Commands that end or drop a stream.

use std::io::Write;
use std::net::TcpListener;

use serde_json::json;
use tests::cluster::{Cluster, Webhook, wait_for};

use super::meter::{HOURLY, Meter, TOTALS, prompt, usage};
use crate::terminal::on_a_terminal;

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        cancel_delivers_the_final_rows_to_a_webhook_that_has_failed_before,
        the_views_of_an_ended_stream_stay_when_another_stream_takes_its_name,
        a_person_at_a_terminal_is_asked_before_views_are_lost
    ]
);

#[test]
fn cancel_keeps_the_views_and_waits_for_no_publisher_or_failing_webhook() {
    let webhook = Webhook::start();
    webhook.refuse(true);
    let options = format!("webhook = '{}', attempts = 20", webhook.url());
    let meter =
        Meter::up(3, &[&usage("idle = '1h'"), &HOURLY.replace("retention = '400d'", &options)]);
    let publish = ["events", "publish", "--stream", "usage", "--from", "-"];
    let (_publisher, mut pipe) = meter.cluster.cortado(&publish).piped();
    writeln!(pipe, "{}", prompt(1, "11-05T10:00", "acme", 7)).unwrap();
    let total = || meter.rows("SELECT sum(tokens) FROM hourly");
    wait_for("the piped event", 30, || (total() == json!([[7]])).then_some(()));
    meter.post(&[prompt(2, "11-05T10:01", "acme", 5)]);

    let job = meter.job();
    assert_eq!(meter.cluster.json(&["cancel", &job])["state"], "done");
    assert_eq!(meter.try_post(&[prompt(3, "11-05T10:02", "acme", 1)]).status, 409);
    assert_eq!(total(), json!([[12]]));
    meter.events(&["check"]);
    meter.cluster.cortado(&["delete", &job]).run().exits(2, &["DROP STREAM \"usage\""]);
    assert_eq!(total(), json!([[12]]));
    meter.csv("DROP STREAM usage CASCADE");
    assert_eq!(meter.rows("SHOW VIEWS"), json!([]));
}

fn cancel_delivers_the_final_rows_to_a_webhook_that_has_failed_before(cluster: Cluster) {
    let webhook = Webhook::start();
    webhook.refuse(true);
    let options = format!("webhook = '{}', attempts = 1", webhook.url());
    let meter = Meter::on(
        cluster,
        &[&usage("idle = '1h'"), &HOURLY.replace("retention = '400d'", &options)],
    );
    meter.post(&[prompt(1, "11-05T10:00", "acme", 7)]);
    wait_for("the failed row", 30, || meter.events(&["dead", "--json"]).json_lines().pop());
    webhook.refuse(false);
    meter.cluster.cortado(&["cancel", &meter.job()]).run().ok();
    assert!(webhook.taken().iter().any(|(_, row)| row["state"] == "final" && row["tokens"] == 7));
}

#[test]
fn a_cancelled_stream_whose_publisher_has_died_can_be_read_and_dropped() {
    let meter = Meter::up(1, &[&usage("idle = '1h'"), TOTALS]);
    let publish = ["events", "publish", "--stream", "usage", "--from", "-"];
    let (publisher, mut pipe) = meter.cluster.cortado(&publish).piped();
    writeln!(pipe, "{}", prompt(1, "11-05T10:00", "acme", 7)).unwrap();
    let has_total = || meter.rows("SELECT tokens FROM totals") == json!([[7]]);
    wait_for("the piped event", 30, || has_total().then_some(()));
    let _ = publisher.kill();

    let job = meter.job();
    assert_eq!(meter.send("POST", &format!("jobs/{job}/cancel"), "").json()["state"], "done");
    assert!(has_total());
    assert_eq!(meter.send("DELETE", &format!("jobs/{job}"), "").status, 409);
    assert!(has_total());
    meter.csv(&format!("DROP STREAM \"{job}\" CASCADE"));
    assert_eq!(meter.rows("SHOW STREAMS"), json!([]));
}

#[test]
fn a_cancelled_stream_that_has_not_ended_can_be_read_and_dropped() {
    // This webhook never answers. The stream waits for four attempts of 30 s, and a cancellation for 8 s.
    let webhook = TcpListener::bind("127.0.0.1:0").unwrap();
    let options = format!("WITH (webhook = 'http://{}/rows') AS\n", webhook.local_addr().unwrap());
    let meter = Meter::up(1, &[&usage("idle = '1h'"), &TOTALS.replace("AS\n", &options)]);
    meter.post(&[prompt(1, "11-05T10:00", "acme", 7)]);

    let job = meter.job();
    assert_eq!(meter.send("POST", &format!("jobs/{job}/cancel"), "").json()["state"], "running");
    assert_eq!(meter.rows("SELECT tokens FROM totals"), json!([[7]]));
    assert_eq!(meter.cluster.status(&job)["state"], "running");
    // It does not wait for the end of the stream.
    meter.sql("DROP STREAM usage CASCADE").within(20).run().ok();
    assert_eq!(meter.rows("SHOW STREAMS"), json!([]));
}

fn the_views_of_an_ended_stream_stay_when_another_stream_takes_its_name(cluster: Cluster) {
    let meter = Meter::on(cluster, &[&usage("idle = '1h'"), TOTALS]);
    meter.post(&[prompt(1, "11-05T10:00", "acme", 7)]);
    meter.cluster.cortado(&["cancel", &meter.job()]).run().ok();
    meter.events(&["start"]);
    let _ = meter.sql("DROP STREAM usage").run().exits(2, &["has views: totals"]);
    assert_eq!(meter.rows("SELECT tokens FROM totals"), json!([[7]]));
}

fn a_person_at_a_terminal_is_asked_before_views_are_lost(cluster: Cluster) {
    let scripted = TOTALS.replace("totals", "scripted");
    let meter = Meter::on(
        cluster,
        &[&usage("retention = '2d', horizon = '1h'"), HOURLY, TOTALS, &scripted],
    );
    let run = |arguments: &str, typed| on_a_terminal(&meter.cluster, arguments, typed);
    meter.post(&[prompt(1, "11-01T10:00", "acme", 7)]);
    let Some(unasked) = run("sql 'DROP MATERIALIZED VIEW totals'", "") else { return };
    unasked.ok();
    meter.post(&[prompt(2, "11-20T10:00", "acme", 5)]);
    meter.await_retirement(1);
    let script = meter.write("drop.sql", "DROP MATERIALIZED VIEW scripted");
    run(&format!("sql -f '{script}'"), "").unwrap().ok();

    let declines = |arguments: &str, loss: &str| {
        let shown = run(arguments, "\n").unwrap().exits(2, &[]).stdout;
        assert!(shown.contains(loss) && shown.contains("[y/N]"), "{shown}");
    };
    let job = meter.job();
    declines("sql 'DROP MATERIALIZED VIEW hourly'", "are retired");
    declines("sql 'DROP STREAM usage CASCADE'", "all rows of its views (hourly)");
    declines("events stop --stream usage", "ends the stream 'usage'");
    declines(&format!("cancel {job}"), "ends the stream 'usage'");
    assert_eq!(meter.events(&["status", "--json"]).json()["stopping"], false);

    run(&format!("cancel {job}"), "y\n").unwrap().ok();
    assert_eq!(meter.rows("SELECT sum(tokens) FROM hourly"), json!([[12]]));
    run(&format!("delete {job} --yes"), "").unwrap().exits(2, &[]);
    run("sql 'DROP STREAM usage CASCADE' --yes", "").unwrap().ok();
}
