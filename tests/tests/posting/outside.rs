//! Events from programs that are not ours.

use std::io::Write;
use std::process::{Child, Command, Stdio};

use serde_json::json;
use tests::cluster::{Cluster, path_text, wait_for};
use tests::packages::Python;

use super::bench::{AT, Bench, PLAIN, event};

/// Whether a program is installed; says so if it is not.
fn is_installed(program: &str) -> bool {
    let is_there = Command::new(program).arg("--version").output().is_ok();
    if !is_there {
        eprintln!("skipped: {program} is not installed");
    }
    is_there
}

#[test]
fn curl_needs_no_content_type() {
    if !is_installed("curl") {
        return;
    }
    let bench = Bench::new(Cluster::up(1));
    let stream = bench.start("curl", PLAIN);
    let curl = |data: &[&str]| {
        let mut curl = Command::new("curl");
        curl.args(["-s", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", &stream.url()]);
        let output =
            curl.args(["-H", &format!("Authorization: {}", bench.token)]).args(data).output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    };
    assert_eq!(curl(&["-d", &event("a", "acme")]), "200");
    // With `-d`, curl drops the line ends of a file.
    let file = bench.file("in.ndjson", [event("b", "acme"), event("c", "acme")].join("\n"));
    assert_eq!(curl(&["-d", &format!("@{file}")]), "200");
    let file = bench.file("large.ndjson", event("d", "acme").repeat(300_000));
    assert_eq!(curl(&["--data-binary", &format!("@{file}")]), "413");
    stream.ends_with(&json!({ "acme": 3 }));
}

const CLOUD_EVENTS: &str = r#"
import datetime, json, urllib.request
from cloudevents.core.bindings.http import to_binary_event, to_structured_event
from cloudevents.core.formats.json import JSONFormat
from cloudevents.core.v1.event import CloudEvent

def event(id, media, data):
    time = datetime.datetime(2026, 1, 1, 10, tzinfo=datetime.timezone.utc)
    attributes = dict(specversion="1.0", id=id, source="gateway/eu", type="tokens", subject='café "100 %"')
    return CloudEvent(dict(attributes, time=time, datacontenttype=media), data)

def post(headers, body):
    request = urllib.request.Request(URL, body, dict(headers, Authorization=TOKEN))
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    print(json.load(opener.open(request))["accepted"], end=" ")

events = [
    event("json", "application/json", {"tokens": 5}),
    event("text", "text/plain", "five"),
    event("bytes", "application/octet-stream", b"\xff\x00"),
]
for mode in to_binary_event, to_structured_event:
    for message in map(mode, events):
        post(message.headers, message.body)
batch = b"[" + b",".join(map(JSONFormat().write, events)) + b"]"
post({"Content-Type": "application/cloudevents-batch+json"}, batch)
"#;

#[test]
fn the_cloud_events_sdk_sends_the_same_event_in_each_mode() {
    let Some(python) = Python::with(&["cloudevents==2.2.0"]) else { return };
    let bench = Bench::new(Cluster::up(1));
    let stream = bench.start("sdk", "id = ['source', 'id']\ntime = 'time'");
    let script = format!("URL, TOKEN = {:?}, {:?}{CLOUD_EVENTS}", stream.url(), bench.token);
    assert_eq!(python.run(&script), "1 1 1 1 1 1 3 ");
    // An event whose content differed from one mode to the next would be a conflict.
    assert_eq!(stream.end(), [3, 6, 0]);
    assert_eq!(stream.windows("w"), json!({ AT: { "café \"100 %\"": 3 } }));
}

/// A process that ends with the test.
struct Daemon(Child);

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn syslog_ng_delivers_batches_as_arrays_and_as_lines() {
    if !is_installed("syslog-ng") {
        return;
    }
    let bench = Bench::new(Cluster::up(1));
    let stream = bench.start("syslog", PLAIN);
    let destination = |subject: &str, framing: &str| {
        let (url, token) = (stream.url(), &bench.token);
        let body = event(&format!("{subject}-${{MESSAGE}}"), subject);
        format!(
            "destination {{ http(url('{url}') method('POST') headers('Authorization: {token}') \
             batch-lines(500) batch-timeout(200) persist-name('{subject}') body('{body}') {framing}); }};"
        )
    };
    let arrays = destination("array", "body-prefix('[') delimiter(',') body-suffix(']')");
    let source = "source { stdin(flags(no-parse) log-iw-size(10000)); };";
    let log =
        format!("log {{ {source} {arrays} {} flags(flow-control); }};", destination("lines", ""));
    let mut command = Command::new("syslog-ng");
    command.args(["--foreground", "--no-caps", "--cfgfile"]);
    command.arg(bench.file("syslog-ng.conf", format!("@version: current\n{log}\n")));
    for option in ["--persist-file", "--pidfile", "--control"] {
        command.args([option, &path_text(&bench.cluster.path(&option[2..]))]);
    }
    let mut daemon = Daemon(command.env("no_proxy", "*").stdin(Stdio::piped()).spawn().unwrap());
    let messages: String = (0..3_000).map(|n| format!("{n}\n")).collect();
    daemon.0.stdin.as_mut().unwrap().write_all(messages.as_bytes()).unwrap();
    let status = wait_for("all messages", 60, || {
        assert_eq!(daemon.0.try_wait().unwrap(), None, "syslog-ng needs its module http");
        Some(stream.status()).filter(|status| status["events"]["received"] == 6_000)
    });
    assert!(status["publishers"][0]["prefix"].as_u64().unwrap() < 1_000, "no batches: {status}");
    stream.ends_with(&json!({ "array": 3_000, "lines": 3_000 }));
}
