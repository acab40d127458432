//! A rolling upgrade under an upload and a stream. The older release is today's program, held to its protocol.

use std::io::Write;

use cortado::generate::events::EventOptions;
use cortado_protocol::{OLDEST_PROTOCOL, PROTOCOL_VERSION, Rules};
use serde_json::{Value, json};
use tests::cluster::{
    Cluster, Coffee, Shape, job_id, path_text, plain_events, short_windows, uploaded_percent,
    wait_for,
};

use super::model::{compare, compare_days, model};

/// Events that are published in each step: before the first node, with each node, and with the new protocol.
const PER_STEP: u64 = 500;

/// A low rate, in bytes a second, and small batches keep batches in flight all the time.
const UPLOAD_RATE: u64 = 120_000;
const SMALL_BATCHES: [&str; 2] = ["--batch-bytes", "16384"];

fn rules(cluster: &Cluster, job: &str) -> Value {
    cluster.json(&["rules", job])["rules"].clone()
}

#[test]
fn five_nodes_are_upgraded_one_by_one_under_an_upload_and_a_stream() {
    let coffee = Coffee::new(Shape::MIDDLE);
    let cluster = Cluster::up_held(5, OLDEST_PROTOCOL);
    let stream = cluster.start_stream(&short_windows());
    let options = EventOptions { duplicates: 0.05, invalid: 0.05, ..plain_events("north", 0) };
    let publish = ["events", "publish", "--publisher", "north", "--from", "-"];
    let (publisher, mut pipe) = cluster.cortado(&publish).piped();
    let mut sent = 0;
    let mut publish_more = || {
        for event in (sent..sent + PER_STEP).map(|n| options.event(n)) {
            writeln!(pipe, "{}", event.line).unwrap();
        }
        sent += PER_STEP;
        sent
    };
    let await_events = |sent: u64| {
        wait_for("the events to arrive", 30, || {
            let status = cluster.cortado(&["events", "status", "--json"]).run();
            (status.code == Some(0) && status.json()["events"]["received"] == sent).then_some(())
        });
    };
    await_events(publish_more());
    let job = job_id(1);
    let upload = cluster.run_coffee(coffee.dir(), &job, &job).args(&SMALL_BATCHES);
    let upload = upload.upload_rate(UPLOAD_RATE).gate(coffee.dir(), 95).spawn();
    let mut percent = 0;
    let mut await_batches = || {
        // On a slow machine, the upload comes to its gate before the upgrade ends.
        percent = uploaded_percent(&cluster.await_upload(&job, (percent + 1).min(60)));
    };

    for node in cluster.nodes() {
        await_batches();
        assert_eq!(
            cluster.json(&["nodes"])["protocol"],
            OLDEST_PROTOCOL,
            "a member has not promised more"
        );
        let sent = publish_more();
        cluster.kill(node.name().as_str());
        cluster.start(node.name().as_str());
        cluster.await_members();
        await_events(sent);
    }
    wait_for("the newest protocol", 30, || {
        (cluster.json(&["nodes"])["protocol"] == PROTOCOL_VERSION).then_some(())
    });
    let upgraded = cluster.json(&["events", "upgrade"]);
    assert_eq!(
        upgraded,
        json!({ "stream": "events", "rules": Rules::NEWEST.0, "new_schema_set": null })
    );
    let sent = publish_more();
    drop(pipe);
    publisher.wait().ok();
    let last: Vec<_> = (sent..sent + PER_STEP).map(|n| options.event(n).line).collect();
    cluster.publish_lines("south", &last);

    await_batches();
    upload.kill();
    let (data, out) = (path_text(coffee.dir()), path_text(&cluster.path(&job)));
    cluster
        .cortado(&["resume", &job, "--data", &data, "--out", &out])
        .args(&SMALL_BATCHES)
        .run()
        .ok();
    coffee.check(&cluster, &job, &job);
    assert_eq!([rules(&cluster, &job), rules(&cluster, &stream)], [Rules::NEWEST.0; 2]);
    cluster.cortado(&["events", "stop"]).run().ok();
    wait_for("the stream to end", 30, || (super::status(&cluster)["ended"] == true).then_some(()));
    let events = (0..sent + PER_STEP).map(|n| options.event(n));
    let (windows, dead) = model(events.map(|event| (event.line, event.is_valid)));
    let rows = cluster.rows("analytics.window");
    compare(&rows, &windows);
    compare_days(&rows, &cluster.rows("metrics.daily"), &windows);
    let letters = cluster.rows("deadletter.validation");
    assert_eq!(letters.len(), dead);
    assert!(
        letters
            .iter()
            .all(|letter| letter["reason"].as_str().is_some_and(|reason| reason.len() > 9))
    );
    cluster.cortado(&["events", "check"]).run().ok();
}
