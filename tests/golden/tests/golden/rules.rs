//! What batches are mapped to, under each version of the rules.
//!
//! A node compares a batch that is sent again with the deltas that it has stored. So no fix and no
//! update of a dependency may change a delta under released rules.

use std::collections::BTreeSet;

use cortado_engine::columns::{Columns, Kind};
use cortado_engine::{MapError, Mapped};
use cortado_protocol::Rules;
use cortado_stream::{DeadLetters, Reason};
use golden::{Format, Golden};

use crate::corpus::{Corpus, EVENTS, TABLES, sections, unescape};

/// The limits of released rules, in bytes: they decide what is rejected.
const RECORD_BYTES: usize = 1 << 20;
const EVENT_BYTES: usize = 64 << 10;

fn check(part: &'static str, add: impl Fn(&mut Golden, &Corpus)) {
    for rules in Format::Rules.numbers() {
        let mut golden = Golden::of_version(Format::Rules, rules, part);
        add(&mut golden, &Corpus::under(rules));
        golden.check();
    }
}

#[test]
fn the_newest_rules_are_recorded() {
    let advice = "add a row to tests/golden/src/version.rs";
    assert_eq!(Format::Rules.numbers().last(), Some(Rules::NEWEST.0.into()), "{advice}");
}

/// No stream has rules 0.
fn check_streams(part: &'static str, add: impl Fn(&mut Golden, &Corpus)) {
    check(part, |golden, corpus| {
        if corpus.plan.rules() != Rules::V0 {
            add(golden, corpus);
        }
    });
}

/// The counts of a batch, and the length and hash of each delta.
fn outcome(mapped: Result<Mapped, MapError>) -> String {
    let mapped = mapped.expect("no batch of the corpus is too large");
    let Mapped { deltas, rows, rejected, .. } = &mapped;
    let deltas = deltas.iter().map(|(slot, delta)| match mapped.identity(*slot) {
        Some(identity) => format!("; {}: compressed {identity:016x}", slot.0),
        None => format!("; {}: {}", slot.0, Golden::digest(delta)),
    });
    format!("{rejected} of {rows} rejected{}", deltas.collect::<String>())
}

#[test]
fn rows_map_to_their_released_deltas() {
    check("rows", |golden, corpus| {
        let mut add = |table: &str, case: &str, rows: &[u8]| {
            golden.text(&format!("{table}: {case}"), outcome(corpus.map_rows(table, rows)));
        };
        for (table, _) in TABLES {
            let rows = Corpus::rows(table);
            for row in &rows {
                add(table, &row[..row.len() - 1].escape_ascii().to_string(), row);
            }
            add(table, "all rows", &rows.concat());
        }
        let text = |bytes| "x".repeat(bytes) + "\n";
        add("texts", "no row", b"");
        add("texts", "no last line feed", b"a\nb");
        add("texts", "a quote that is never closed", b"a\n\"b\nc\n");
        add("texts", "the longest record", text(RECORD_BYTES - 1).as_bytes());
        add("texts", "a record that is too long", text(RECORD_BYTES + 1).as_bytes());
        add("texts", "more rejected rows than are kept", "a,b\n".repeat(300).as_bytes());
        add("texts", "more fields than are counted", ("a,".repeat(2_000) + "\n").as_bytes());
    });
}

/// A client that resumes an upload compares its batches with the stored ones.
#[test]
fn columns_have_their_released_bytes() {
    let mut golden = Golden::of_version(Format::Rules, 2, "columns");
    let time = Kind::Timestamp { unit: 1_000, is_utc: true };
    for kind in [Kind::Text, Kind::Decimal(2), Kind::Float, Kind::Bool, Kind::Date, time] {
        let mut columns = Columns::new([kind, Kind::Text]);
        for (number, line) in [(1, &b""[..]), (300, b"{"), (70_000, b"")] {
            columns.values[0].push_null();
            match kind {
                Kind::Text => columns.values[0].push(Some(number.to_string().as_bytes())),
                _ => columns.values[0].push_numbers([number].into_iter()),
            }
            (0..2).for_each(|_| columns.values[1].push(Some(b"ab")));
            columns.count(2, 2 * kind.weight());
            columns.skip(line);
        }
        let (fitting, batch) = (columns.fitting(100, [1; 100]), columns.take_batch());
        golden.bytes(&format!("{kind:?}, with room for {fitting}"), &batch);
        golden.text(
            &format!("{kind:?}, mapped"),
            outcome(Corpus::under(2).map_rows("converted", &batch)),
        );
    }
    golden.check();
}

/// An event that is valid if its body fits the schema `kind`.
fn event(kind: &str, body: &str) -> String {
    format!(
        r#"{{"id":"e","at":"2024-01-01T00:00:00Z","kind":"{kind}","key":"k","level":"low","body":{body}}}"#
    )
}

/// Returns the reasons of the batch's dead letters.
fn add_events(golden: &mut Golden, corpus: &Corpus, case: &str, events: &[u8]) -> BTreeSet<Reason> {
    let reasons: BTreeSet<_> =
        Reason::of(&DeadLetters::Explained(corpus.dead_letters(events))).into_iter().collect();
    let names: String = reasons.iter().map(|reason| format!("{}, ", reason.name())).collect();
    golden.text(case, names + &outcome(corpus.map_events(events)));
    reasons
}

#[test]
fn events_map_to_their_released_deltas() {
    check_streams("events", |golden, corpus| {
        let mut all = Vec::new();
        for section in sections(EVENTS) {
            for line in section.lines {
                let event = unescape(&section.argument.replace('@', line));
                add_events(golden, corpus, &format!("{}: {line}", section.name), &event);
                all.push(event);
            }
        }
        for (case, event) in large_events() {
            add_events(golden, corpus, case, event.as_bytes());
            all.push(event.into_bytes());
        }
        let reasons = add_events(golden, corpus, "all events", &all.join(&b'\n'));
        // From rules 2 on, every value is a group.
        let occurs = |reason: &Reason| *reason != Reason::Field || corpus.plan.rules() == Rules::V1;
        let every: BTreeSet<_> = Reason::ALL.into_iter().filter(occurs).collect();
        assert_eq!(reasons, every, "the corpus has every reason of a dead letter");
        add_events(golden, corpus, "blank lines and CRLF", &all[..9].join(&b"\r\n \n"[..]));
        add_events(golden, corpus, "no event", b"");
    });
}

/// Events on both sides of each limit.
fn large_events() -> [(&'static str, String); 11] {
    let text = |bytes| format!("\"{}\"", "x".repeat(bytes));
    let sized = |bytes: usize| event("any", &text(bytes - event("any", &text(0)).len()));
    let with = |field: &str, bytes| event("any", "1").replace(field, &text(bytes));
    let nested = |depth| event("any", &("[".repeat(depth) + &"]".repeat(depth)));
    [
        ("the largest event", sized(EVENT_BYTES)),
        ("an event that is too large", sized(EVENT_BYTES + 1)),
        ("the longest id", with("\"e\"", 256)),
        ("an id that is too long", with("\"e\"", 257)),
        ("the longest key", with("\"k\"", 1_024)),
        ("a key that is too long", with("\"k\"", 1_025)),
        ("127 levels", nested(126)),
        ("128 levels", nested(127)),
        ("129 levels", nested(128)),
        ("a reason that is cut", event("type-integer", &format!("\"{}\"", "é".repeat(400)))),
        ("a schema's name that is cut", event(&"k".repeat(400), "1")),
    ]
}

#[test]
fn schemas_accept_and_refuse_as_they_did_at_their_release() {
    check_streams("schemas", |golden, corpus| {
        for schema in Corpus::schemas() {
            let add = |body: &&str| {
                let (case, event) = (format!("{}: {body}", schema.name), event(schema.name, body));
                add_events(golden, corpus, &case, event.as_bytes())
            };
            let reasons: BTreeSet<_> = schema.lines.iter().flat_map(add).collect();
            assert!(!reasons.contains(&Reason::NotJson), "a value of {} is no JSON", schema.name);
        }
    });
}
