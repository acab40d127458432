//! An audit file has the tables and rows that the releases wrote (`tests/golden`).

use std::path::Path;

use cortado_protocol::Edge;
use cortado_protocol::stream::{Cursor, Publisher, Row, StoredEvent};
use cortado_stream::{StreamPlan, time_text};
use golden::{Format, Golden};
use serde_json::{Value, json};

use crate::{AuditFile, query};

const AT_MS: i64 = 1_704_110_398_000;
const PLAN: &str = r#"
name = "p"
stream = { id = "id", time = "at", horizon = "10m" }
windows = [{ output = "counts", every = "10s", group_by = ["region"] }]
audit = { columns = ["region"], payload = "body" }

[[rollups]]
output = "days"
every = "1d"
per = ["region"]
by = "kind"
metrics.case.by_status = "body.status"
"#;

fn event(position: u32, id: &str, at_ms: i64, content: u64) -> StoredEvent {
    let body = json!({ "status": "open" });
    let raw = json!({ "id": id, "at": time_text(at_ms), "region": "north", "kind": "case", "body": body });
    StoredEvent {
        terms: Default::default(),
        batch: 2,
        position,
        at_ms,
        id: id.into(),
        content,
        raw: raw.to_string().into(),
    }
}

/// Adds an event that is pruned, one that counts, its duplicate, and a conflict with it.
fn fill(file: &mut AuditFile, cursor: &Cursor) {
    let publisher = Publisher { name: "p".into(), generation: 1, ..Publisher::default() };
    let events = [
        event(4, "old", AT_MS - 7_200_000, 8),
        event(5, "e", AT_MS, 9),
        event(6, "e", AT_MS, 9),
        event(7, "e", AT_MS + 1, u64::MAX),
    ];
    file.add_events(&publisher, &events, 3).unwrap();
    file.prune(AT_MS - 3_600_000).unwrap();
    let json = json!({
        "metric_id": "m", "date": "2024-01-01", "region": "north", "kind": "case",
        "revision": 2, "cut": "0123456789abcdef", "metrics": { "by_status": { "open": 1 } },
    });
    let row = Row { edge: Edge(1 << 62), batch: 1, row: 0, json: json.to_string() };
    file.add_rows("days", &[row], cursor).unwrap();
}

/// Each row of a table as SQL literals, which show types and blobs.
fn rows_of(path: &Path, table: &str) -> Vec<Vec<Value>> {
    let columns = query(path, &format!("SELECT * FROM {table}")).unwrap().columns;
    let quoted: Vec<_> = columns.iter().map(|column| format!("quote(\"{column}\")")).collect();
    query(path, &format!("SELECT {} FROM {table}", quoted.join(" || ', ' || "))).unwrap().rows
}

#[test]
fn an_audit_file_has_its_released_tables_and_rows() {
    let mut golden = Golden::new(Format::Audit, "tables");
    let (folder, plan) = (tempfile::tempdir().unwrap(), StreamPlan::parse(PLAN).unwrap());
    let path = folder.path().join("audit.db");
    let mut cursor = Cursor::default();
    cursor.advance(Edge(1 << 62), 2, 3);
    fill(&mut AuditFile::open(&path, "stream", &plan).unwrap(), &cursor);
    assert_eq!(AuditFile::open(&path, "stream", &plan).unwrap().cursor("days").unwrap(), cursor);

    let schema = "SELECT type, name, sql FROM sqlite_schema WHERE sql NOT NULL ORDER BY name";
    for row in query(&path, schema).unwrap().rows {
        let [kind, name, sql] = [0, 1, 2].map(|at| row[at].as_str().unwrap());
        golden
            .text(&format!("{kind} {name}"), sql.split_whitespace().collect::<Vec<_>>().join(" "));
        if kind == "table" {
            let rows = rows_of(&path, name);
            assert!(!rows.is_empty(), "add a row to the table {name}");
            for row in rows {
                golden.text(&format!("row of {name}"), row[0].as_str().unwrap());
            }
        }
    }
    golden.check();
}
