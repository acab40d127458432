//! Statements that name events by their keys.

use serde_json::json;

use super::meter::Meter;

const UUID: &str = "0a0b0c0d-0000-4000-8000-00000000000f";

/// The events that the scans of a query have read.
fn scanned(meter: &Meter, query: &str) -> u64 {
    meter.rows(&format!("EXPLAIN ANALYZE {query}"))[0][1].as_u64().unwrap()
}

#[test]
fn a_key_alone_finds_its_event_without_a_scan_of_the_others() {
    let meter = Meter::up(
        3,
        &[
            "CREATE STREAM usage (id text PRIMARY KEY, time timestamp, n bigint) WITH (time = 'time')",
            "INSERT INTO usage SELECT 'e' || n, DATE '2025-01-01' + n * INTERVAL '1 day', n
             FROM generate_series(1, 100) g (n)",
        ],
    );
    let event = |id: &str, day: &str, n: u32| json!({ "id": id, "time": day, "n": n });
    let capitals = UUID.to_uppercase();
    // The second one is a conflict, and is earlier than the event that counts.
    meter.post(&[
        event(&capitals, "2024-06-01T00:00:00Z", 500),
        event("e7", "2024-01-01T00:00:00Z", 9),
    ]);
    meter.csv(
        "DELETE FROM usage WHERE id IN ('e2', 'e3'); INSERT INTO usage VALUES ('e3', '2023-01-01', 33);
         UPDATE usage SET n = -n WHERE id = 'e4';
         INSERT INTO usage VALUES ('e5', '2020-01-01', 55), ('it''s', '2020-01-01', 66)
         ON CONFLICT (id) DO UPDATE SET n = excluded.n",
    );
    let of =
        |condition: &str| meter.csv(&format!("SELECT n FROM usage WHERE {condition} ORDER BY n"));
    for step in ["SELECT 1", "VACUUM usage"] {
        meter.csv(step);
        let ids = ["e1", "e2", "e3", "e4", "e5", "e7", "it''s", &capitals, UUID, "none"];
        let found = ids.map(|id| of(&format!("id = '{id}'")).concat());
        assert_eq!(found, ["1", "", "33", "-4", "55", "7", "66", "500", "", ""], "{step}");
        assert_eq!(of("id = 'e1' OR id = 'e90'"), ["1", "90"]);
        assert_eq!(of("id = 'e1' OR n = 90"), ["1", "90"]);
        assert_eq!(of("id = 'e9' AND time > '2025-03-01'"), [""; 0]);
        assert_eq!(of("n = 1 + (SELECT n FROM usage WHERE id = 'e50')"), ["51"]);
        assert_eq!(scanned(&meter, "SELECT n FROM usage WHERE id = 'e50'"), 1);
    }
    let own = "BEGIN; INSERT INTO usage VALUES ('new', '2019-01-01', 1);
               UPDATE usage SET n = 77 WHERE id = 'new'; COMMIT";
    meter.csv(own);
    assert_eq!(of("id = 'new'"), ["77"]);
}

#[test]
fn each_part_of_a_key_is_compared_by_its_value() {
    let stream = "CREATE STREAM usage (team text, run uuid, step bigint, time timestamp,
                  PRIMARY KEY (team, run, step)) WITH (time = 'time')";
    let meter = Meter::up(1, &[stream]);
    let event = |team: &str, step: &str, year: u32| {
        let time = format!("{year}-01-01T00:00:00Z");
        json!({ "team": team, "run": UUID.to_uppercase(), "step": step, "time": time })
    };
    meter.post(&[event("a/b", "007", 2023), event("a/b", "8", 2024), event("a%2Fb", "7", 2025)]);
    let years = |key: &str| {
        format!(
            "SELECT extract(year FROM time) FROM usage WHERE run = '{UUID}' AND {key} ORDER BY 1"
        )
    };
    assert_eq!(meter.csv(&years("team = 'a/b' AND step = 7")), ["2023"]);
    assert_eq!(meter.csv(&years("team = 'a%2Fb' AND step IN (7, 8)")), ["2025"]);
    assert_eq!(meter.csv(&years("step = 7")), ["2023", "2025"]);
    assert_eq!(scanned(&meter, &years("team = 'a/b' AND step = 8")), 1);
}
