//! Compressed deltas.

use cortado_engine::MemoryScratch;
use cortado_protocol::{Rules, wide_hash};
use cortado_stream::{Decoder, Delta, delta_identity, stored_events, time_text};

use crate::stream::{SENT_MS, Stream};

fn usage(slots: u8) -> Stream {
    let definition =
        "(source text, id text, time timestamp, PRIMARY KEY (source, id)) WITH (time = 'time')";
    let mut stream = Stream::create(definition).unwrap();
    stream.slots = slots.into();
    stream
}

/// A CloudEvent of about 220 bytes, with a random UUID and one of 100,000 customers.
fn cloud_event(number: i64) -> String {
    let random = |what: &str| wide_hash(format!("{what}{number}").as_bytes());
    let mut id = format!("{:032x}", random("id"));
    [20, 16, 12, 8].into_iter().for_each(|at| id.insert(at, '-'));
    let (time, customer) = (time_text(SENT_MS - 60_000 + number), random("customer") % 100_000);
    let (tokens, model) = (random("tokens") % 4_000, random("model") % 4);
    format!(
        r#"{{"specversion":"1.0","id":"{id}","source":"api","type":"prompt","time":"{time}","subject":"customer-{customer}","data":{{"model":"m-{model}","tokens":{tokens},"price":0.00001{model}}}}}"#
    )
}

#[test]
fn a_batch_takes_about_a_fifth_of_its_bytes() {
    // A small batch of a stream from an earlier release, and a bulk batch of a new stream.
    for (slots, events, percent) in [(8, 1_000, 22), (64, 4_000, 23)] {
        let mut stream = usage(slots);
        let lines = Vec::from_iter((0..events).map(cloud_event)).join("\n");
        let (batch, dead) = stream.send("p", &lines);
        let stored: usize = stream.batches[&batch].iter().map(|(_, delta)| delta.len()).sum();
        assert!(
            dead.is_empty() && 100 * stored <= percent * lines.len(),
            "{stored} of {}",
            lines.len()
        );
    }
}

#[test]
fn lines_return_as_they_were_sent_and_no_damage_keeps_the_identity() {
    let ids = [
        r#""a""#,
        "123456789",
        r#""01890A5D-AC96-774B-BCCE-B302099A8057""#,
        r#""a/longer/\u0000\n""#,
        r#""source""#,
    ];
    let lines =
        ids.map(|id| format!(r#" {{"source":"/x","id":{id}, "time":"2026-01-01T00:00:00Z"}}"#));
    let mut stream = usage(1);
    let (batch, _) = stream.send("p", &lines.join("\r\n\n"));
    let delta = &stream.batches[&batch][0].1;
    let (events, identity) = (stored_events(0, delta).unwrap(), delta_identity(delta).unwrap());
    assert_eq!(Vec::from_iter(events.iter().map(|event| event.raw.clone())), lines);
    assert_eq!(Vec::from_iter(events.iter().map(|event| event.position)), [0, 2, 4, 6, 8]);
    for (at, bit) in (0..delta.len()).flat_map(|at| (0..8).map(move |bit| (at, bit))) {
        let mut damaged = delta.to_vec();
        damaged[at] ^= 1 << bit;
        let is_same = stored_events(0, &damaged).as_ref() == Ok(&events);
        assert!(is_same || delta_identity(&damaged) != Some(identity), "byte {at}");
    }
}

const TYPED: &str =
    "(id text PRIMARY KEY, time timestamp, t text, n bigint NULL, d decimal(38, 2) NULL, f double NULL, b boolean,
    u uuid, seen timestamp) WITH (time = 'time')";

/// A stream with one batch, whose events have these further members.
fn typed(carries: bool, members: &[&str]) -> Stream {
    let mut stream = Stream::create(TYPED).unwrap();
    (stream.slots, stream.carries, stream.rules) = (1, carries, Rules::NEWEST);
    ["ADD COLUMN x numeric", "ADD COLUMN j jsonb"]
        .iter()
        .for_each(|add| stream.alter(add, &[]).unwrap());
    let line = |(id, more)| {
        format!(r#"{{"id":"event-{id}","time":"2026-01-01T00:00:00.123456Z",{more}}}"#)
    };
    let (_, dead) =
        stream.send("p", &Vec::from_iter(members.iter().enumerate().map(line)).join("\n"));
    assert_eq!(dead, []);
    stream
}

#[test]
fn carried_values_are_those_of_the_line_under_any_later_columns() {
    let members = [
        r#""t":"plain é","n":-9223372036854775808,"d":1.25,"f":-0.0,"b":true,"x":1.50"#,
        r#""t":"","n":"7","seen":"0001-01-01 00:00:00","x":"1e3","later":5"#,
        r#""t":"an \"escape\"","n":1"#,
        r#""t":{"a": [1]},"j":{"b": null}"#,
        r#""t":12.50,"n":null,"f":1e300"#,
        r#""d":123456789012345678901234567890.12"#,
        r#""u":"01890A5D-AC96-774B-BCCE-B302099A8057""#,
    ];
    let mut both = [true, false].map(|carries| typed(carries, &members));
    let [carrying, plain] =
        both.each_ref().map(|stream| stream.batches.values().next().unwrap()[0].1.clone());
    assert!(carrying.len() > plain.len());
    assert_eq!(delta_identity(&carrying).unwrap(), delta_identity(&plain).unwrap());
    for change in [
        "SET (quota_bytes = 1000000000)",
        "ALTER COLUMN n TYPE text",
        "DROP COLUMN t",
        "ADD COLUMN later bigint",
    ] {
        let [carrying, plain] = both.each_mut().map(|stream| {
            stream.alter(change, &[]).unwrap();
            let texts = Vec::from_iter(
                stream
                    .columns()
                    .iter()
                    .map(|column| format!("max({0}::text) AS of_{0}", column.name())),
            );
            let view = stream.view(&format!("SELECT id, {} FROM s GROUP BY id", texts.join(", ")));
            stream.scan(&view, i64::MIN, 1 << 20, &MemoryScratch::new(0))
        });
        assert_eq!((carrying.len(), carrying), (members.len(), plain), "{change}");
    }
}

#[test]
fn a_line_with_carried_values_is_not_parsed() {
    for carries in [true, false] {
        let stream = typed(carries, &[r#""t":"a","n":1,"d":1.25,"f":0.5,"b":true,"x":2"#]);
        let (columns, delta) = (stream.columns(), &stream.batches.values().next().unwrap()[0].1);
        let mut decoder = Decoder::new(&columns, &columns.typed()).unwrap();
        let without_brace = Delta::open(delta)
            .unwrap()
            .for_each(|fact, line| decoder.push_fact(0, fact, &line[..line.len() - 1]));
        assert_eq!(without_brace.is_ok(), carries);
    }
}
