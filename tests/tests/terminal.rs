//! Text from outside can't control the terminal of whoever reads it.

use std::io::Write;
use std::path::Path;

use serde_json::json;
use tests::cluster::{Cluster, Cortado, Finished, path_text, program, wait_for};

/// Clears the screen in two ways, and reverses the text behind it.
const HOSTILE: &str = "a\u{1b}[2J\u{9b}2J\u{202e}z";
const ESCAPED: &str = r"a\u001b[2J\u009b2J\u202ez";

const PLAN: &str = "name = 'p'\n[stream]\nid = 'i'\ntime = 't'\n\
    [[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['g']\n\
    [[rollups]]\noutput = 'metrics.daily'\nevery = '1d'\nper = ['g']\nby = 'i'\n\
    [audit]\ncolumns = ['g']\n";

fn assert_harmless(text: &str) {
    assert!(!text.contains(['\u{1b}', '\u{9b}', '\u{202e}']), "{text:?}");
    assert!(text.contains(r"\u202ez"), "{text:?}");
}

/// Runs a command on a terminal, which `script` of util-linux provides, and types a text there.
pub(crate) fn on_a_terminal(cluster: &Cluster, arguments: &str, typed: &str) -> Option<Finished> {
    let script = Path::new("/usr/bin/script");
    if !script.exists() {
        eprintln!("skipped: there is no {}", script.display());
        return None;
    }
    let (program, profile) = (path_text(&program()), path_text(&cluster.dir()));
    let command = format!("'{program}' --cluster '{profile}' {arguments}");
    let (running, mut keys) = Cortado::of(script, &["-qec", &command, "/dev/null"]).piped();
    keys.write_all(typed.as_bytes()).expect("the terminal is open");
    Some(running.wait())
}

#[test]
fn errors_escape_what_they_quote() {
    assert_harmless(&Cortado::new(&["--cluster", HOSTILE, "nodes"]).run().stderr);
    assert_harmless(&Cortado::new(&[HOSTILE]).run().stderr);
}

#[test]
fn events_are_escaped_for_people_and_stay_the_same_for_programs() {
    let cluster = Cluster::up(1);
    let plan = cluster.path("plan.toml");
    std::fs::write(&plan, PLAN).unwrap();
    let _ = cluster.json(&["events", "start", &path_text(&plan)]);
    let event = json!({ "i": HOSTILE, "t": "2026-01-01T00:00:00Z", "g": HOSTILE });
    cluster.publish_lines("p", &[event.to_string(), HOSTILE.to_owned()]);
    let _ = cluster.json(&["events", "stop"]);
    let print = |arguments: &[&str]| cluster.cortado(&["events"]).args(arguments).run().ok();
    assert_harmless(&print(&["tail", "w"]).stdout);
    assert_harmless(&print(&["metrics"]).stdout);
    assert_harmless(&print(&["audit", "--sql", "SELECT g FROM events_in"]).stdout);

    let metrics = print(&["metrics", "--json"]);
    assert_harmless(&metrics.stdout);
    assert_eq!(metrics.json()[0]["g"], HOSTILE);
    let metric = metrics.json()[0]["metric_id"].as_str().unwrap().to_owned();
    assert_eq!(print(&["trace", &metric]).stdout, format!("{HOSTILE}\n"));

    let dead = wait_for("the dead letter", 20, || cluster.rows("deadletter.validation").pop());
    let id = dead["dead_id"].as_str().unwrap();
    assert_eq!(print(&["dead", "show", id]).stdout, HOSTILE);
    if let Some(shown) = on_a_terminal(&cluster, &format!("events dead show {id}"), "") {
        let shown = shown.ok().stdout;
        assert!(shown.ends_with(ESCAPED), "{shown:?}");
    }
}

#[test]
fn a_node_escapes_the_lines_of_its_log() {
    let cluster = Cluster::up(1);
    // The node logs the path of a request that is to change something.
    let answer = cluster.http("node-1").send("POST", "/hostile\u{9b}2J\u{202e}z", &[], b"");
    assert_eq!(answer.status, 401);
    assert_harmless(&cluster.await_line("node-1", "/hostile"));
}
