//! The forms in which producers send events, over HTTP and to `events publish`.

use std::io::{Read, Write};
use std::net::TcpStream;

use flate2::Compression;
use flate2::read::{DeflateEncoder, GzEncoder, ZlibEncoder};
use serde_json::{Value, json};
use tests::cluster::{Cluster, wait_for};

use super::bench::{AT, Bench, PLAIN, event, events};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        every_form_counts_by_http_from_a_file_and_from_a_pipe,
        packed_and_encoded_events_count,
        cloud_events_count_in_each_mode
    ]
);

const JSON: &[(&str, &str)] = &[("Content-Type", "application/json")];
const GZIP: &[(&str, &str)] = &[("Content-Encoding", "gzip")];

fn all(mut reader: impl Read) -> Vec<u8> {
    let mut bytes = Vec::new();
    reader.read_to_end(&mut bytes).unwrap();
    bytes
}

fn gzip(bytes: impl AsRef<[u8]>) -> Vec<u8> {
    all(GzEncoder::new(bytes.as_ref(), Compression::fast()))
}

/// A zstd frame with one raw block, and a window of 2 to the power of `window_log` bytes (RFC 8878).
fn zstd(text: &str, window_log: u8) -> Vec<u8> {
    let block = (((text.len() as u32) << 3) | 1).to_le_bytes();
    [&[0x28, 0xb5, 0x2f, 0xfd, 0, (window_log - 10) << 3], &block[..3], text.as_bytes()].concat()
}

fn lines(count: usize, subject: &str) -> String {
    events(count, subject).join("\n")
}

fn latin1(text: &str) -> Vec<u8> {
    text.chars().map(|letter| u8::try_from(letter).unwrap()).collect()
}

/// Three events of each of these subjects, in as many forms.
fn forms() -> [(&'static str, String); 7] {
    let order = |n| {
        let nested = event("nested", "shelf");
        let own = event(&format!("order{n}"), "indented").replace(',', ",\n  ");
        format!("{{\n  \"lines\": [\n    {nested}\n  ],\n  {}\n}}\n", own.trim_matches(['{', '}']))
    };
    [
        ("array", format!("[{}]", events(3, "array").join(", "))),
        ("long", format!("[\r\n{}\r\n]\r\n", events(3, "long").join(",\r\n"))),
        ("row", events(3, "row").concat()),
        ("indented", (0..3).map(order).collect()),
        ("mark", format!("\u{feff}{}\n", lines(3, "mark"))),
        ("returns", events(3, "returns").join("\r")),
        ("sequence", format!("\x1e{}\n", events(3, "sequence").join("\n\x1e"))),
    ]
}

fn every_form_counts_by_http_from_a_file_and_from_a_pipe(cluster: Cluster) {
    let bench = Bench::new(cluster);
    let stream = bench.start("forms", PLAIN);
    let mut counts = json!({});
    for (subject, text) in forms() {
        counts[subject] = json!(3);
        assert_eq!(stream.accepts(JSON, &text), 3, "{subject}");
        assert_eq!(stream.publish(&text).run().ok().json()["events"], 3, "{subject}");
        let (publisher, mut pipe) = stream.cortado(&["publish", "--json", "--from", "-"]).piped();
        pipe.write_all(text.as_bytes()).unwrap();
        drop(pipe);
        assert_eq!(publisher.wait().ok().json()["events"], 3, "{subject}");
    }
    stream.ends_with(&counts);
    assert_eq!(stream.status()["events"]["duplicates"], 2 * 3 * forms().len());

    let stream = bench.start("batch", &format!("{PLAIN}\nevents_at = 'batch'"));
    let wrapped =
        |subject| format!(r#"{{"batch":[{}],"at":"{AT}"}}"#, events(3, subject).join(","));
    assert_eq!(stream.accepts(JSON, wrapped("acme")), 3);
    assert_eq!(stream.accepts(JSON, r#"{"batch": []}"#), 0);
    assert_eq!(stream.accepts(JSON, event("bare", "cedar")), 1);
    stream.publish(wrapped("birch")).run().ok();
    stream.ends_with(&json!({ "acme": 3, "birch": 3, "cedar": 1 }));

    let stream = bench.start("single", &format!("{PLAIN}\nevents_at = 'event'"));
    stream.accepts(JSON, format!(r#"{{"event": {}}}"#, event("b", "birch")));
    stream.ends_with(&json!({ "birch": 1 }));
}

fn packed_and_encoded_events_count(cluster: Cluster) {
    let bench = Bench::new(cluster);
    let stream = bench.start("packed", PLAIN);
    let level = Compression::default();
    for (coding, body) in [
        ("gzip", gzip(lines(3, "gzip"))),
        ("X-Gzip", [gzip(lines(2, "gzip") + "\n"), gzip(event("gzip2", "gzip"))].concat()),
        ("deflate", all(ZlibEncoder::new(lines(3, "zlib").as_bytes(), level))),
        ("deflate", all(DeflateEncoder::new(lines(3, "raw").as_bytes(), level))),
        ("zstd", zstd(&lines(3, "zstd"), 25)),
        ("identity", lines(3, "gzip").into_bytes()),
    ] {
        assert_eq!(stream.accepts(&[("Content-Encoding", coding)], body), 3, "{coding}");
    }
    let charset = [("Content-Type", "text/plain; charset=\"ISO-8859-1\"")];
    stream.accepts(&charset, latin1(&event("posted", "café")));

    stream.publish(gzip(lines(3, "file"))).run().ok();
    let text = format!("\u{feff}{}", event("wide", "café"));
    stream.publish(text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()).run().ok();
    let packed = gzip(latin1(&event("narrow", "café")));
    stream.publish(&packed).args(&["--read", "encoding=latin1"]).run().ok();
    stream.publish(&packed).args(&["--read", "encoding=elvish"]).run().exits(2, &["WHATWG"]);

    // An event counts while its packed pipe is still open.
    let (publisher, pipe) = stream.cortado(&["publish", "--from", "-"]).piped();
    let mut pipe = flate2::write::GzEncoder::new(pipe, level);
    writeln!(pipe, "{}", event("piped", "pipe")).unwrap();
    pipe.flush().unwrap();
    wait_for("the piped event", 30, || (stream.status()["events"]["received"] == 25).then_some(()));
    drop(pipe.finish().unwrap());
    publisher.wait().ok();
    stream.ends_with(
        &json!({ "gzip": 3, "zlib": 3, "raw": 3, "zstd": 3, "file": 3, "café": 3, "pipe": 1 }),
    );
}

fn cloud_events_count_in_each_mode(cluster: Cluster) {
    let bench = Bench::new(cluster);
    let stream = bench.start_by("cloud", PLAIN, "['subject', 'data']");
    let binary = |id, media| {
        [
            ("ce-specversion", "1.0"),
            ("ce-id", id),
            ("ce-source", "gateway/eu"),
            ("ce-type", "tokens"),
            ("ce-subject", "\"caf%C3%A9 \\\"1\\\"\""),
            ("ce-time", AT),
            ("Content-Type", media),
        ]
    };
    assert_eq!(stream.accepts(&binary("json", "application/json"), "[\r\n {\"tokens\": 5}\n]"), 1);
    assert_eq!(stream.accepts(&binary("text", "text/csv"), "{a,b}"), 1);
    assert_eq!(stream.accepts(&binary("bytes", "image/png"), [0xff, 0xfe, 0]), 1);
    assert_eq!(stream.accepts(&binary("empty", "application/json"), ""), 1);
    let refused = stream.post(&binary("x", "application/json")[1..], "{}");
    assert!(
        refused.status == 400 && refused.json_error().contains("ce-specversion"),
        "{refused:?}"
    );
    assert_eq!(stream.post(&binary("x", "application/json"), "{").status, 400);

    let structured = |id: &str| json!({ "specversion": "1.0", "id": id, "source": "s", "type": "t", "subject": "acme", "time": AT, "data": 5 });
    let media = |media| [("Content-Type", media)];
    stream.accepts(
        &media("application/cloudevents+json; charset=utf-8"),
        format!("{:#}", structured("s")),
    );
    let batch = Value::from_iter(["b0", "b1", "b2"].map(structured)).to_string();
    assert_eq!(stream.accepts(&media("application/cloudevents-batch+json"), &batch), 3);
    for empty in ["[]", " [ ]\n", "[\r\n]\r\n"] {
        assert_eq!(stream.accepts(&media("application/cloudevents-batch+json"), empty), 0);
    }
    assert_eq!(stream.post(&media("application/cloudevents+avro"), &batch).status, 415);
    let by_data = json!({ "[{\"tokens\":5}]": 1, "{a,b}": 1, "null": 2 });
    stream.ends_with(&json!({ "café \"1\"": by_data, "acme": { "5": 4 } }));
}

#[test]
fn a_large_request_is_cut_into_batches_and_each_event_is_answered() {
    let bench = Bench::new(Cluster::up(3));
    let stream = bench.start("large", PLAIN);
    let padded = |line: String| line.replacen('{', &format!("{{\"pad\":\"{:0150}\",", 0), 1);
    let first: Vec<_> = events(3_000, "acme").into_iter().map(padded).collect();
    assert_eq!(stream.accepts(&[], first.join("\n")), 3_000);

    let mut elements = events(10_000, "birch");
    elements.insert(9_000, "{\"id\": }".to_owned());
    let receipt = stream.post(GZIP, gzip(format!("\n[\n{}\n]", elements.join(",\n")))).receipt();
    let counts = ["received", "accepted", "dead_count"].map(|count| &receipt[count]);
    assert_eq!(counts, [10_001, 10_000, 1]);
    let dead = &receipt["dead"][0];
    assert_eq!([&dead["event"], &dead["line"]], [9_001, 9_003]);
    let path = format!("/api/v1/streams/large/dead/{}", dead["id"].as_str().unwrap());
    let letter = wait_for("the letter", 30, || {
        Some(bench.http.get(&path)).filter(|answer| answer.status == 200)
    });
    assert_eq!(letter.json()["raw"], elements[9_000]);

    let receipt = stream.post(&[], "{}\n".repeat(5_000)).receipt();
    assert_eq!(receipt["dead_count"], 5_000);
    assert_eq!(receipt["dead"].as_array().unwrap().len(), 4_096);
    assert_eq!(stream.end(), [13_000, 0, 5_001]);
}

#[test]
fn what_can_not_be_read_is_refused_and_nothing_of_it_is_stored() {
    let bench = Bench::new(Cluster::up_with(1, "http_events_mib = 2"));
    let stream = bench.start("refusing", PLAIN);
    let good = lines(3, "acme") + "\n";
    let coding = |coding| vec![("Content-Encoding", coding)];
    let media = |media| vec![("Content-Type", media)];
    let packed = gzip(&good);
    let bomb = [packed.clone(), gzip(vec![b'\n'; 1 << 20]).repeat(300)].concat();
    let cut_off = format!("[{},{{\"a\":[{}", event("a", "acme"), events(2_000, "x").join(","));
    for (headers, body, status, why) in [
        (coding("br"), good.clone().into_bytes(), 415, "'br'"),
        (coding("gzip, gzip"), gzip(&packed), 415, "Content-Encoding"),
        (media("text/csv"), good.clone().into(), 415, "text/csv"),
        (media("application/json; charset=elvish"), good.clone().into(), 415, "elvish"),
        (media("application/json; charset=utf-16le"), vec![b'{', 0, 0, 0xdc], 400, "charset"),
        (vec![], packed.clone(), 400, "no JSON object"),
        (vec![], "a=1&b=2".into(), 400, "no JSON object"),
        (vec![], "[1, 2]".into(), 400, "no JSON object"),
        (vec![], "[".repeat(1 << 20).into(), 400, "no JSON object"),
        (vec![], "{\"a\":".repeat(200_000).into(), 400, "no JSON object"),
        (vec![], cut_off.clone().into(), 400, "line 1 is broken"),
        (coding("gzip"), packed[..packed.len() - 4].to_vec(), 400, "decompressed"),
        (coding("zstd"), zstd(&good, 26), 400, "32 MiB"),
        (coding("gzip"), bomb, 413, "2 MiB"),
        (vec![], good.repeat(200_000).into(), 413, "2 MiB"),
        (vec![], "{}".repeat(32_769).into(), 413, "32768 events"),
    ] {
        let answer = stream.post(&headers, body);
        assert!(answer.status == status && answer.json_error().contains(why), "{why}: {answer:?}");
    }
    // Neither a length that is too large nor chunks without an end are waited for.
    let chunk = format!("300000\r\n{}", " ".repeat(0x30_0000));
    for (header, body) in
        [("Content-Length: 9000000000", ""), ("Transfer-Encoding: chunked", &chunk)]
    {
        let mut socket = TcpStream::connect(bench.http.addr()).unwrap();
        let (path, token) = (stream.path(), &bench.token);
        let head = format!(
            "POST {path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: {token}\r\n{header}"
        );
        socket.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).unwrap();
        let mut answer = [0; 12];
        socket.read_exact(&mut answer).unwrap();
        assert_eq!(&answer, b"HTTP/1.1 413", "{header}");
    }
    for text in ["", "k,v\na,1\n", "[1]\n"] {
        stream.publish(text).run().exits(2, &["no JSON object"]);
    }
    assert_eq!(stream.status()["publishers"], json!([]));
    for (text, code) in [("", 0), ("k,v\na,1\n", 2)] {
        let (publisher, mut pipe) = stream.cortado(&["publish", "--from", "-"]).piped();
        pipe.write_all(text.as_bytes()).unwrap();
        drop(pipe);
        publisher.wait().exits(code, &[]);
    }
    assert_eq!(stream.status()["events"]["received"], 0);

    // Among other events, one that is nested too deeply costs only itself.
    let deep = event("deep", "acme")
        .replace('}', &format!(",\"a\":{}{}}}", "[".repeat(200), "]".repeat(200)));
    assert_eq!(stream.post(&[], format!("{deep}\n{good}")).receipt()["accepted"], 3);
    // The command sends what it can read, and says what it can't.
    stream.publish(cut_off).run().exits(2, &["line 1 is broken"]);
    assert_eq!(stream.end(), [4, 0, 2]);
}
