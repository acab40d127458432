//! The batches of `INSERT`, `UPDATE` and `DELETE` on a stream.

use std::sync::LazyLock;

use cortado_engine::Mapped;
use cortado_protocol::stream::Publisher;
use cortado_protocol::stream::StreamHeader;
use cortado_protocol::{Edge, META_SLOT, Rules, Slot};
use cortado_stream::statement::{Record, Target};
use cortado_stream::{SchemaSet, StreamPlan, Summary, map_events};
use golden::{Format, Golden};

use crate::corpus::stream_header;

pub(crate) const PLAN_TEXT: &str = r#"name = "usage"
stream = { id = "id", time = "ts" }
columns = [
  { name = "id", type = "text" },
  { name = "ts", type = "timestamp" },
  { name = "who", type = "text" },
  { name = "fee", type = "decimal(18, 2)" },
]"#;

pub(crate) static PLAN: LazyLock<StreamPlan> =
    LazyLock::new(|| StreamPlan::parse_under(PLAN_TEXT, Rules::V3).expect("it is a plan"));

/// 2024-01-01T00:00:00Z
pub(crate) const MIDNIGHT_MS: i64 = 1_704_067_200_000;

/// The line of an event, so many seconds after that time.
pub(crate) fn event(id: &str, second: i64, fee: &str) -> String {
    format!(
        r#"{{"id":"event-{id}","ts":"2024-01-01T00:00:{second:02}Z","who":"acme","fee":{fee}}}"#
    )
}

/// Updates the event `b`, and deletes `c`.
pub(crate) fn corrections() -> Vec<u8> {
    let mut lines = Vec::new();
    for (id, second, horizon_ms, new) in
        [("b", 2, None, event("b", 2, "20")), ("c", 3, Some(60_000), String::new())]
    {
        Target { at_ms: MIDNIGHT_MS + 1_000 * second, id: format!("event-{id}"), horizon_ms }
            .write(&mut lines);
        lines.extend(new.bytes().chain(*b"\n"));
    }
    lines
}

/// Maps a batch of a publisher to one slot.
pub(crate) fn map(publisher: &str, number: u64, payload: &[u8]) -> Mapped {
    let schemas = SchemaSet::compile(&PLAN, &[], Rules::V3).expect("it needs no schema");
    let header = StreamHeader { publisher: publisher.to_owned(), ..stream_header() };
    map_events(&PLAN, &schemas, 1, &header, number, payload).expect("few events")
}

#[test]
fn statements_have_their_released_batches() {
    let mut golden = Golden::new(Format::Payloads, "statements");
    let publishers = [0, 1].map(Edge::sql_publisher);
    for publisher in &publishers {
        golden.text(publisher, format!("{:016x}", Edge::publisher(publisher, 2).0));
    }
    let (statement, by) = ("UPDATE".to_owned(), "alice".to_owned());
    let record = Record { statement, by, at: "2024-01-02T00:00:00Z".to_owned(), events: 2 };
    for (name, publisher, number, payload) in [
        ("record", &publishers[0], 0, record.encode()),
        ("corrections", &publishers[0], 1, corrections()),
        ("inserted event", &publishers[1], 1, event("a", 1, "1.25").into()),
    ] {
        golden.text(name, payload.escape_ascii());
        let mapped = map(publisher, number, &payload);
        let (_, summary) = mapped.deltas.iter().find(|(slot, _)| *slot == META_SLOT).unwrap();
        golden.bytes(&format!("{name}: summary"), summary);
        assert_eq!(Summary::decode(summary).unwrap().records.len(), usize::from(number == 0));
        if let Some(identity) = mapped.identity(Slot(0)) {
            golden.text(&format!("{name}: identity of the delta"), identity);
        }
    }
    golden.check();
}

#[test]
fn an_outbox_has_its_released_batches() {
    let mut golden = Golden::new(Format::Payloads, "outbox");
    let Publisher { name: publisher, generation, .. } = Publisher::of_outbox(None, 0);
    let header = StreamHeader { publisher, generation, ..stream_header() };
    golden.text("edge", format!("{:016x}", header.edge().0));
    let corrections = String::from_utf8(corrections()).unwrap().trim_end().replace('\n', "\n\n");
    let mut payload = format!("{}\n{corrections}\n", event("a", 1, "1.25"));
    let (statement, by) = ("INSERT, UPDATE".to_owned(), "alice".to_owned());
    let record = Record { statement, by, at: "2024-01-02T00:00:00Z".to_owned(), events: 3 };
    record.write(&mut payload);
    golden.text("payload", payload.as_bytes().escape_ascii());
    let schemas = SchemaSet::compile(&PLAN, &[], Rules::V3).unwrap();
    let mapped = map_events(&PLAN, &schemas, 1, &header, 7, payload.as_bytes()).unwrap();
    let (_, summary) = mapped.deltas.last().unwrap();
    assert_eq!((Summary::decode(summary).unwrap().records, mapped.rejected), (vec![record], 0));
    golden.bytes("summary", summary);
    golden.text("identity of the delta", mapped.identity(Slot(0)).unwrap());
    golden.check();
}
