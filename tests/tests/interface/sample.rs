//! A job and a stream that give every output something to show.

use std::fs;

use serde_json::Value;
use tests::cluster::{Webhook, case_line, path_text, wait_for};

use super::build::Probed;
use super::record::{Release, releases_folder};

/// The plan and the dataset of a job that rejects a row.
pub(super) fn rides() -> (String, String) {
    let (plan, data) =
        (Release::last().0.join("plans/rides.toml"), releases_folder().join("inputs/rides"));
    (path_text(&plan), path_text(&data))
}

/// Starts the stream `events` with a webhook, and publishes steady events, a burst, a copy and a
/// line that is no event. Waits until all windows are published and delivered. Returns what
/// `events start` and `events publish` print.
pub(super) fn stream(probed: &Probed<'_>, webhook: &Webhook) -> [Value; 2] {
    let plan = fs::read_to_string(Release::last().0.join("plans/events.toml")).unwrap();
    let hook = format!("[[webhooks]]\noutput = 'alerts.anomaly'\nwebhook = '{}'\n", webhook.url());
    let (plan_file, events_file) = (probed.path("events.toml"), probed.path("events.ndjson"));
    fs::write(&plan_file, plan + &hook).unwrap();
    let schemas = path_text(&releases_folder().join("inputs/events/schemas"));
    let started = probed.json("events start", &[&plan_file, "--schemas", &schemas]).remove(0);

    let steady = (0..40).map(|n| case_line(n, n * 5_000, "norte"));
    let burst = (40..100).map(|n| case_line(n, 200_000, "norte"));
    let odd = [case_line(99, 200_000, "norte"), case_line(100, 200_000, "nowhere")];
    fs::write(&events_file, steady.chain(burst).chain(odd).collect::<Vec<_>>().join("\n")).unwrap();
    let published = probed
        .json("events publish --publisher first --max-rejects 1 --from", &[&events_file])
        .remove(0);
    wait_for("the last window and its alert", 30, || {
        let status = probed.json("events status", &[]).remove(0);
        let metrics = probed.json("events metrics", &[]).remove(0);
        let is_done = status["events"]["counted"] == 100 && status["webhooks"][0]["delivered"] == 1;
        (is_done && metrics[0]["metrics"]["migration.case"]["count"] == 100).then_some(())
    });
    [started, published]
}
