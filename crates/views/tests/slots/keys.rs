//! Keys of each type, before and after an upgrade to rules 3.

use cortado_engine::MemoryScratch;
use cortado_protocol::Rules;

use crate::stream::Stream;

/// A type, two spellings of one value, and another value.
const KEYS: [[&str; 4]; 7] = [
    [
        "uuid",
        "3B9D5C1E77AA4F028C6DE1F0A2B4C6D8",
        "urn:uuid:3b9d5c1e-77aa-4f02-8c6d-e1f0a2b4c6d8",
        "3b9d5c1e77aa4f028c6de1f0a2b4c6d9",
    ],
    ["bigint", "007", "+7", "70"],
    ["decimal(30, 0)", "7.0", "7", "-7"],
    ["date FORMAT '%d/%m/%Y'", "05/06/2024", "5/6/2024", "06/05/2024"],
    [
        "timestamp",
        "2024-05-05T08:00:00.000Z",
        "2024-05-05T10:00:00+02:00",
        "2024-05-05T08:00:00.000001Z",
    ],
    ["timestamp", "2024-05-05 08:00:00", "2024-05-05T08:00:00Z", "2024-05-05T08:00:00+02:00"],
    ["timestamp FORMAT 'unix_ms'", "01714896000000", "1714896000000", "1714896000001"],
];

fn stream(ty: &str) -> Stream {
    let definition =
        format!("(k {ty}, a text, b text, PRIMARY KEY (a, k, b)) WITH (arrival = true)");
    let mut stream = Stream::create(&definition).unwrap();
    stream.slots = 8;
    stream
}

/// Sends events with these keys, and checks how many of all events count.
#[track_caller]
fn send(stream: &mut Stream, keys: &[&str], counted: u32) {
    for key in keys {
        let line = format!(r#"{{"k":"{key}","a":"/%2F%25%/","b":"/%2F"}}"#);
        assert_eq!(stream.send(key, &line).1, []);
    }
    let (view, disk) = (stream.view("SELECT count(*) AS n FROM s"), MemoryScratch::new(0));
    assert_eq!(stream.scan(&view, 0, usize::MAX, &disk), [format!(r#""n":{counted}"#)], "{keys:?}");
}

#[test]
fn a_key_is_compared_by_value_also_after_its_column_is_widened() {
    for [ty, one, same, other] in KEYS {
        let mut stream = stream(ty);
        stream.rules = Rules::V3;
        send(&mut stream, &[one, same], 1);
        send(&mut stream, &[other], 2);
        stream.alter("ALTER COLUMN k TYPE text", &[]).unwrap();
        send(&mut stream, &[one, "a text", "a text"], 3);
    }
}

#[test]
fn a_retry_across_an_upgrade_changes_no_count() {
    for [ty, one, same, other] in KEYS {
        for before in [&[one][..], &[one, same]] {
            let (mut stream, counted) = (stream(ty), before.len() as u32);
            send(&mut stream, before, counted);
            (stream.rules, stream.has_mixed_keys) = (Rules::V3, true);
            send(&mut stream, &[one, same], counted);
            send(&mut stream, &[other], counted + 1);
            // A publisher has not taken up the new set yet.
            stream.rules = Rules::V2;
            send(&mut stream, &[other], counted + 1);
        }
    }
}
