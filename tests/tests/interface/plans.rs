//! The results of a release's plans over the datasets and events in `tests/releases/inputs/`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use tests::cluster::path_text;

use super::build::{Build, Probed, values};
use super::record::{Lines, entries, releases_folder};
use super::shape;

/// Fields of a stream's rows that depend on when and how the events arrived, and sentences.
const OF_ONE_RUN: [&str; 7] =
    ["cursor", "cut", "revision", "input_event_ids", "sent_at", "dead_id", "reason"];

/// Runs each plan of a folder over the input of its name.
pub(super) fn probe(build: &Build, plans: &Path) -> Lines {
    let probed = build.up(1);
    let mut lines = Lines::new();
    for plan in entries(plans) {
        let name = plan.file_stem().unwrap().to_str().unwrap();
        let input = releases_folder().join("inputs").join(name);
        if input.join("events.ndjson").exists() {
            lines.extend(stream(&probed, name, &plan, &input.join("events.ndjson")));
        } else if plan.extension().is_some_and(|extension| extension == "sql") {
            // Its receipt describes the stages, which a release may change.
            let name = format!("{name}.sql");
            lines.extend(reports(&name, &run(&probed, &name, &path_text(&plan), &input)));
        } else {
            lines.extend(job(&probed, name, &path_text(&plan), &input));
        }
    }
    lines.extend(job(&probed, "built-in", "coffee", &releases_folder().join("inputs/coffee")));
    lines
}

/// Runs a plan, and returns the folder of its reports.
fn run(probed: &Probed<'_>, name: &str, plan: &str, input: &Path) -> PathBuf {
    let out = probed.cluster.path(name);
    probed.json("run", &[plan, "--data", &path_text(input), "--out", &path_text(&out)]);
    out
}

fn job(probed: &Probed<'_>, name: &str, plan: &str, input: &Path) -> Lines {
    let out = run(probed, name, plan, input);
    let mut lines = reports(name, &out);
    let receipt = fs::read_to_string(out.join("receipt.json")).unwrap();
    shape::contents(&mut lines, &format!("{name} receipt.json "), &values(&receipt)[0]);
    lines
}

/// The numbered lines of the reports in a folder, and the size of each report.
pub(super) fn reports(name: &str, folder: &Path) -> Lines {
    let mut lines = Lines::new();
    for file in entries(folder).iter().filter(|file| !file.ends_with("receipt.json")) {
        let report = format!("{name} {}", file.file_name().unwrap().display());
        let text = fs::read_to_string(file).unwrap();
        lines.insert(format!("{report} has {} bytes", text.len()));
        lines.extend((1..).zip(text.lines()).map(|(at, row)| format!("{report} {at:03} |{row}|")));
    }
    lines
}

/// The last revision of each row of each output, once the stream has ended.
fn stream(probed: &Probed<'_>, name: &str, plan: &Path, events: &Path) -> Lines {
    let (plan, events) = (path_text(plan), path_text(events));
    let schemas = releases_folder().join("inputs").join(name).join("schemas");
    let mut start = probed.cortado("events start --stream", &[name, &plan]);
    if schemas.exists() {
        start = start.args(&["--schemas", &path_text(&schemas)]);
    }
    let started = start.run().ok().json();
    probed.json(
        "events publish --publisher recorded --backfill --max-rejects 100% --stream",
        &[name, "--from", &events],
    );
    probed.json("events stop --stream", &[name]);
    let mut lines = Lines::new();
    for output in started["outputs"].as_array().unwrap().iter().map(|it| it.as_str().unwrap()) {
        let mut rows = BTreeMap::new();
        for mut row in probed.json("events tail --stream", &[name, output]) {
            let id = ["metric_id", "alert_id", "window_start", "position"].map(|key| row.get(key));
            let id = id.into_iter().flatten().next().unwrap().to_string();
            row.as_object_mut().unwrap().retain(|key, _| !OF_ONE_RUN.contains(&key.as_str()));
            rows.insert(id, row);
        }
        shape::contents(&mut lines, &format!("{name} {output} "), &rows.into_values().collect());
    }
    lines
}
