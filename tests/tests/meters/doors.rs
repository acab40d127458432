//! A declared column gets the same value from the same characters at every door of a stream.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use tests::cluster::{Cluster, Cortado, path_text};

use super::conflicts::connect;
use super::meter::Meter;

tests::share_cluster!(
    cases_on_three_nodes,
    3,
    [
        rows_are_the_same_at_all_doors_and_back_from_all_exports,
        a_published_table_keeps_what_fits_no_column,
        copy_checks_its_header_and_reads_other_encodings
    ]
);

const BILL: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../crates/dataset/tests/data/parquet/bill.parquet");

/// Each column, the name under which it arrives, and ways to write its values.
const COLUMNS: [(&str, &str, &[&str]); 9] = [
    (
        "time timestamp ZONE 'Europe/Berlin'",
        "time",
        &["2025-03-01 00:30:00", "2025-07-01T12:00:00", "2025-03-01T10:00:00.25+05:00"],
    ),
    ("code text", "code", &["7.1", "7.10", "1e3", "+4", "12345678901234567890"]),
    ("note text", "note", &["TRUE", "true", "a, \"b\"\nc", " é ", "2025-01-02", "NULL"]),
    ("tokens bigint AS (data.tokens) NULL", "data.tokens", &["0", "-7", "007", "9007199254740993"]),
    ("cost numeric NULL", "cost", &["4.7E-9", "9876543.2109876543", "-1.50", "0.1"]),
    ("price decimal(18, 6) NULL", "price", &["0.000001", "1.5", "123456789012.123456", "2"]),
    ("seen timestamp FORMAT 'unix'", "seen", &["1740787200", "1740787200.5", "0"]),
    ("day date FORMAT '%m/%d/%Y'", "day", &["08/17/2022", "01/02/2022", "3/4/2022"]),
    ("paid boolean", "paid", &["true", "FALSE"]),
];

fn create(meter: &Meter, name: &str) {
    let columns = COLUMNS.map(|(definition, ..)| definition).join(", ");
    meter.csv(&format!(
        "CREATE STREAM {name} (id text PRIMARY KEY, {columns}) WITH (time = 'time')"
    ));
}

fn publish(meter: &Meter, stream: &str, file: &str) -> Cortado {
    let file = path_text(&meter.cluster.path(file));
    meter.cluster.cortado(&["events", "publish", "--stream", stream, "--from", &file])
}

fn rows_are_the_same_at_all_doors_and_back_from_all_exports(cluster: Cluster) {
    let (meter, mut random) = (Meter::on(cluster, &["SELECT 1"]), StdRng::seed_from_u64(1));
    let names = Vec::from_iter(["id"].into_iter().chain(COLUMNS.map(|(_, name, _)| name)));
    let (mut csv, mut events) = (names.join(",") + "\n", Vec::new());
    for number in 0..60 {
        let id = format!("7.{number}");
        let mut value = |(_, name, all): (&str, &str, &[&'static str])| {
            all.choose(&mut random).copied().filter(|_| name == "time" || random.random_bool(0.9))
        };
        let row = Vec::from_iter([Some(&*id)].into_iter().chain(COLUMNS.map(&mut value)));
        let quoted = |value: &Option<&str>| {
            value.map_or(String::new(), |text| format!("\"{}\"", text.replace('"', "\"\"")))
        };
        csv += &(Vec::from_iter(row.iter().map(quoted)).join(",") + "\n");
        events.push(Value::from_iter(
            names.iter().zip(&row).map(|(name, value)| (*name, json!(value))),
        ));
    }
    meter.write("rows.csv", &csv);
    meter.write("rows.ndjson", &String::from_iter(events.iter().map(|event| format!("{event}\n"))));
    create(&meter, "usage");
    assert_eq!(meter.post(&events)["accepted"], 60);
    let all = |stream: &str| meter.sql(&format!("FROM {stream} ORDER BY id")).run().ok().stdout;
    let posted = all("usage");
    let first = "SELECT min(time), max(tokens), min(cost) FILTER (WHERE cost > 0), max(day), max(seen) FROM usage";
    assert_eq!(
        meter.csv(first),
        [
            "2025-02-28 23:30:00+00,9007199254740993,0.0000000047,2022-08-17,2025-03-01 00:00:00.5+00"
        ]
    );

    let check = |door: &str, send: &dyn Fn()| {
        create(&meter, "other");
        send();
        assert_eq!(all("other"), posted, "{door}");
        meter.csv("DROP STREAM other");
    };
    for file in ["out.csv", "out.ndjson", "out.parquet"] {
        meter.csv(&format!("COPY usage TO '{}'", path_text(&meter.cluster.path(file))));
    }
    for file in ["rows.csv", "rows.ndjson", "out.csv", "out.ndjson", "out.parquet"] {
        check(&format!("INSERT of {file}"), &|| {
            drop(meter.csv(&format!("INSERT INTO other BY NAME FROM '{file}'")))
        });
        // Its JSON has other keys and formats than events.
        if file != "out.ndjson" {
            check(&format!("publish of {file}"), &|| {
                drop(publish(&meter, "other", file).run().ok())
            });
        }
    }
    create(&meter, "padded");
    meter.write("padded.csv", "id,time\np, 2025-01-31 10:00:00\n");
    let load = "INSERT INTO padded BY NAME FROM 'padded.csv'; SELECT time FROM padded";
    assert_eq!(meter.csv(load), ["2025-01-31 09:00:00+00"]);
    let copy = |options: &str, rows: &str| {
        assert_eq!(
            connect(&meter, 0).copy(&format!("COPY other FROM STDIN {options}"), rows).error,
            None
        );
    };
    check("COPY", &|| copy("(FORMAT csv, HEADER)", &csv));
    let lines = connect(&meter, 0).query("COPY usage TO STDOUT").rows;
    check("COPY of COPY", &|| {
        copy(
            "",
            &String::from_iter(
                lines.iter().map(|line| format!("{}\n", line.trim_end_matches('\n'))),
            ),
        )
    });
}

fn a_published_table_keeps_what_fits_no_column(cluster: Cluster) {
    let stream = "CREATE STREAM usage (id text PRIMARY KEY, time timestamp, n bigint NULL, hours jsonb) WITH (time = 'time')";
    let meter = Meter::on(cluster, &[stream]);
    meter.write("a.csv", "ID;Time;n;zip\nx;2025-03-02 10:00;1;0.10\ny;2025-03-01 10:00;many;7\n");
    let told =
        ["only the JSON of its events keeps them: zip", "dead letter", "1 of the events are dead"];
    publish(&meter, "usage", "a.csv").run().exits(1, &told);
    assert_eq!(
        meter.csv("ALTER STREAM usage ADD COLUMN zip text; SELECT id, n, zip FROM usage"),
        ["x,1,0.10"]
    );

    meter.write("b.txt", "id,time\nz,2025-03-02\nlonely\n");
    publish(&meter, "usage", "b.txt").run().exits(2, &["--read format=csv"]);
    publish(&meter, "usage", "b.txt")
        .args(&["--read", "format=csv"])
        .run()
        .exits(1, &["line 3: the row is malformed"]);
    assert_eq!(meter.csv("SELECT id FROM usage"), ["x"]);
    publish(&meter, "usage", "b.txt")
        .args(&["--read", "format=csv", "--max-rejects", "1"])
        .run()
        .ok();
    meter.write("d.csv", "id;time;n\nd;2025-03-02;1.250\ne;2025-03-02;2,5\nf;2025-03-02;n/a\n");
    publish(&meter, "usage", "d.csv").run().exits(2, &["column 'n' has [\"n/a\"] among numbers"]);
    meter.write("c.csv", "k,v\na,1\n");
    publish(&meter, "usage", "c.csv").run().exits(2, &["none of the stream's columns"]);

    publish(&meter, "usage", BILL).run().ok();
    let query = "ALTER STREAM usage ADD COLUMN team text AS (tags.team); SELECT team, hours->>1 FROM usage WHERE id = 'a'";
    assert_eq!(meter.csv(query), ["web,9007199254740993"]);
    assert_eq!(meter.csv("SELECT count(*) FROM usage"), ["6"]);
}

fn copy_checks_its_header_and_reads_other_encodings(cluster: Cluster) {
    let meter = Meter::on(cluster, &["SELECT 1"]);
    let mut port = connect(&meter, 0);
    assert_eq!(port.query("CREATE TABLE t (k text, v text)").error, None);
    let (code, message) =
        port.copy("COPY t FROM STDIN (FORMAT csv, HEADER match)", "v,k\n1,2\n").error.unwrap();
    assert!(
        code == "22P04" && message.contains("expects the names k, v, and the header has v, k"),
        "{message}"
    );
    assert_eq!(
        port.copy("COPY t FROM STDIN (FORMAT csv, HEADER match)", "\u{feff}k,v\na,1\n").error,
        None
    );
    assert_eq!(port.copy("COPY t FROM STDIN (FORMAT csv, ENCODING 'LATIN1')", "b,é\n").error, None);
    assert_eq!(port.query("CREATE TABLE days (day date, at timestamp)").error, None);
    assert_eq!(port.copy("COPY days FROM STDIN", "08/17/2022\t1/2/2022 10:30\n").error, None);
    assert_eq!(port.copy("COPY days FROM STDIN", "17/08/2022\t\\N\n").error.unwrap().0, "22007");
    assert_eq!(port.query("SELECT * FROM days").rows, ["2022-08-17|2022-01-02 10:30:00"]);
    assert_eq!(port.query("SELECT * FROM t ORDER BY k").rows, ["a|1", "b|Ã©"]);
    assert_eq!(
        port.query("COPY (SELECT v FROM t WHERE k = 'b') TO STDOUT (ENCODING 'LATIN1')")
            .rows
            .concat()
            .trim(),
        "é"
    );
}

#[test]
fn a_list_of_parquet_is_an_array_in_a_table() {
    let meter = Meter::on(Cluster::up(1), &["SELECT 1"]);
    std::fs::copy(BILL, meter.cluster.path("bill.parquet")).unwrap();
    let query = "CREATE TABLE t AS FROM 'bill.parquet'; SELECT pg_typeof(hours), hours FROM t WHERE id = 'a'";
    assert_eq!(meter.csv(query), ["bigint[],\"{1,9007199254740993}\""]);
}
