//! Compressed deltas.

use cortado_protocol::wide_hash;
use cortado_stream::{delta_identity, slots_of_stream, stored_events, time_text};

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
    let mut stream = usage(slots_of_stream(3, 64));
    let lines = Vec::from_iter((0..1_000).map(cloud_event)).join("\n");
    let (batch, dead) = stream.send("p", &lines);
    let stored: usize = stream.batches[&batch].iter().map(|(_, delta)| delta.len()).sum();
    assert!(dead.is_empty() && 100 * stored <= 22 * lines.len(), "{stored} of {}", lines.len());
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
