//! A plan that is made once for all values gives what the stages give for each of them.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::json;

use super::conflicts::{connect, rows};
use super::meter::Meter;

/// It is too large to be read whole.
const TABLE: &str = "
    CREATE TABLE t (k bigint, name text, n numeric CHECK (n < 1000), price numeric(8, 2), at timestamptz, day date,
        tags jsonb, PRIMARY KEY (name, k));
    INSERT INTO t (k, name, n) SELECT i / 2.0, chr(97 + i % 2), i % 7 FROM generate_series(0, 2999) AS numbers (i)";

const KEYS: &[&str] = &["1", "2", "3", "-4", "1400"];
const NAMES: &[&str] = &["a", "b", "", "7"];
const NUMBERS: &[&str] = &["0", "3", "100", "-2.5", "1.005", "999", "1e30"];
const TIMES: &[&str] = &["2024-01-31", "2024-03-31 23:30:00", "2024-06-01T01:00:00+09:00"];
const JSON: &[&str] = &["{\"a\": 1}", "{\"b\": []}", "{"];

/// Each has the values of `$3`. `$1` and `$2` are a key.
const STATEMENTS: [(&str, &[&str]); 15] = [
    ("UPDATE t SET n = n + $3 WHERE k = $1 AND name = $2 RETURNING n * $3, n", NUMBERS),
    ("UPDATE t SET n = k / $3 WHERE k IN ($1, $1 + 1) AND name = $2 RETURNING price / $3", NUMBERS),
    (
        "UPDATE t SET price = greatest(coalesce(price, 0) - $3, 0) WHERE k = $1 AND name = $2 AND n <= $3",
        NUMBERS,
    ),
    ("UPDATE t SET k = $3 WHERE k = $1 AND name = $2", KEYS),
    ("UPDATE t SET at = $3 WHERE k = $1 AND name = $2 RETURNING at, at < now()", TIMES),
    ("UPDATE t SET day = $3::text WHERE k = $1 AND name = $2 RETURNING day", TIMES),
    ("UPDATE t SET tags = coalesce(tags, '{}') || $3 WHERE k = $1 AND name = $2", JSON),
    (
        "UPDATE t SET n = v.n FROM (VALUES ($1::bigint, 1), ($3::bigint, 2)) v (k, n) WHERE t.k = v.k AND name = $2",
        KEYS,
    ),
    (
        "UPDATE t SET n = (SELECT count(*) + $3 FROM t WHERE k = $3 AND name = $2) WHERE k = $1 AND name = $2",
        KEYS,
    ),
    ("DELETE FROM t WHERE (k = $1 OR k = $3) AND name = $2 RETURNING *", KEYS),
    ("INSERT INTO t (k, name, price) VALUES ($1, $2, $3)", NUMBERS),
    (
        "INSERT INTO t (k, name, n) VALUES ($1, $2, 1), ($3, $2, 2) ON CONFLICT DO NOTHING RETURNING k, n",
        KEYS,
    ),
    (
        "INSERT INTO t (k, name, n) VALUES ($1, $2, $3) ON CONFLICT (name, k) DO UPDATE SET n = t.n - excluded.n",
        NUMBERS,
    ),
    (
        "INSERT INTO t (k, name, at) VALUES ($1, $2, $3) ON CONFLICT (name, k) DO UPDATE SET day = excluded.at",
        TIMES,
    ),
    (
        "WITH gone AS (DELETE FROM t WHERE k = $1 AND name = $2 RETURNING k, n)
      SELECT gone.n, t.n FROM gone LEFT JOIN t ON t.k = gone.k AND t.name = $3",
        NAMES,
    ),
];

#[test]
fn changes_by_key_equal_those_of_a_temporary_table() {
    let (meter, mut random) = (Meter::up(3, &["SELECT 1"]), StdRng::seed_from_u64(1));
    // A session with a temporary table makes no brief plans.
    let mut both = ["CREATE", "CREATE TEMP"].map(|create| {
        let mut connection = connect(&meter, 0);
        rows(&mut connection, &TABLE.replace("CREATE", create));
        rows(&mut connection, "SET TimeZone = 'Europe/Berlin'");
        connection
    });
    let mut has_worked = [false; STATEMENTS.len()];
    for (at, (statement, third)) in
        STATEMENTS.iter().enumerate().cycle().take(20 * STATEMENTS.len())
    {
        let values = [KEYS, NAMES, third].map(|values| *values.choose(&mut random).unwrap());
        let [brief, staged] = both.each_mut().map(|connection| {
            let answer = connection.execute(statement, &values);
            (answer.rows, answer.tags, answer.error.map(|(code, _)| code))
        });
        assert_eq!(brief, staged, "{statement} with {values:?}");
        has_worked[at] |= brief.1.iter().any(|tag| !tag.ends_with(" 0"));
    }
    assert_eq!(has_worked, [true; STATEMENTS.len()]);
    let [brief, staged] =
        both.each_mut().map(|connection| rows(connection, "SELECT * FROM t ORDER BY name, k"));
    assert_eq!(brief, staged);
}

/// The customer `a` has more rows than a chunk, and the event of the customer `7` fails in the view.
const METER: [&str; 3] = [
    "CREATE STREAM usage (id bigint PRIMARY KEY, time timestamptz, name text, k bigint, n bigint) WITH (time = 'time')",
    "CREATE MATERIALIZED VIEW hourly AS SELECT date_trunc('hour', time) AS hour, name, k, sum(n) AS n, sum(100.0 / n) AS share
     FROM usage GROUP BY ALL",
    "INSERT INTO usage SELECT i, timestamp '2024-03-31' + i % 48 * interval '1 hour', CASE WHEN i = 0 THEN '7' WHEN i % 9 = 0 THEN 'b' ELSE 'a' END,
     i % 1401, i FROM generate_series(0, 9999) AS numbers (i)",
];

/// Each has the values of `$2`. `$1` is a name.
const LOOK_UPS: [(&str, &[&str]); 12] = [
    ("SELECT sum(n), count(*) FROM hourly WHERE name = $1 AND k <> $2", KEYS),
    ("SELECT * FROM hourly WHERE name = $1 AND k = $2", KEYS),
    ("SELECT n FROM hourly WHERE name = $1 AND k >= $2", NUMBERS),
    ("SELECT avg(share) FROM hourly WHERE name = $1 AND hour >= $2", TIMES),
    (
        "SELECT hour, sum(n) FROM hourly WHERE name = $1 AND hour BETWEEN $2 AND '2024-04-01' GROUP BY 1",
        TIMES,
    ),
    (
        "SELECT name, max(n) FROM hourly WHERE name = $1 OR name = $2 GROUP BY 1 ORDER BY 2 LIMIT 1",
        NAMES,
    ),
    ("SELECT DISTINCT hour FROM hourly WHERE name = $1 AND name > $2", NAMES),
    ("SELECT sum(1.0 / (k - 2)) FROM hourly WHERE name = $1 AND k = $2", KEYS),
    (
        "SELECT sum(h.n * p.price) FROM hourly h JOIN prices p USING (name) WHERE name = $1 AND k = $2",
        KEYS,
    ),
    ("SELECT n, k = $2 FROM t WHERE name = $1 AND k = $2", KEYS),
    ("SELECT k FROM t WHERE name = $1 AND k = 1 AND day = $2", TIMES),
    ("SELECT count(*) FROM t WHERE name = $1 AND k = $2", &["1", "1.5", "x", "1e30"]),
];

#[test]
fn look_ups_with_parameters_and_with_literals_equal_those_of_the_stages() {
    let (meter, mut random) = (Meter::up(3, &METER), StdRng::seed_from_u64(1));
    let mut both = [0, 1].map(|node| connect(&meter, node));
    rows(&mut both[0], TABLE);
    rows(&mut both[0], "UPDATE t SET day = '2024-01-31' WHERE k = 1");
    rows(&mut both[0], "CREATE TABLE prices AS SELECT 'a' AS name, 0.25 AS price");
    rows(&mut both[1], "CREATE TEMP TABLE only_stages (n bigint)");
    for settings in ["RESET ALL", "SET TimeZone = 'Europe/Berlin'"] {
        both.iter_mut().for_each(|connection| drop(rows(connection, settings)));
        for (query, second) in LOOK_UPS.iter().cycle().take(5 * LOOK_UPS.len()) {
            let values = [NAMES, second].map(|values| *values.choose(&mut random).unwrap());
            let quote = if values[1].parse::<f64>().is_ok() && random.random() { "" } else { "'" };
            let text = query.replace("$1", &format!("'{}'", values[0]));
            let text = text.replace("$2", &format!("{quote}{}{quote}", values[1]));
            let [brief, staged] =
                both.each_mut().map(|to| [to.execute(query, &values), to.query(&text)]);
            assert_eq!(brief, staged, "{text}");
        }
    }
    assert_eq!(rows(&mut both[0], "SELECT sum(n) FROM hourly WHERE name = 'b'"), ["5559444"]);
}

#[test]
fn a_look_up_over_http_names_its_columns_and_its_cut_and_follows_a_name_to_another_object() {
    let meter = Meter::up(1, &METER);
    let ask = |name: &str| {
        meter
            .ask(&format!(
                "SET dialect = 'cortado'; SELECT max(name = '{name}') FROM hourly WHERE name = 'b'"
            ))
            .json()
    };
    for name in ["a", "b", "c", "d"] {
        let answer = ask(name);
        assert_eq!(answer["columns"][0]["name"], format!("max(name = '{name}')"));
        assert_eq!(answer["rows"], json!([[name == "b"]]));
        assert_eq!(answer["cuts"].as_array().unwrap().len(), 1);
        assert_eq!(answer["warnings"].as_array().unwrap().len(), 1);
    }
    let total = || meter.rows("SELECT sum(n) FROM hourly WHERE name = 'b'");
    assert_eq!([total(), total(), total()], [0; 3].map(|_| json!([[5_559_444]])));
    meter.rows("DROP MATERIALIZED VIEW hourly");
    meter.rows("CREATE TABLE hourly AS SELECT 'b' AS name, 7 AS n");
    assert_eq!(total(), json!([[7]]));
}

/// Each value has a type of its own.
const EVERY_TYPE: &str = r#"
    SELECT n, n * 1e-7::float8 AS small, n * 1e20::float8 AS large, n * 0.50 AS price, n / 3.0 AS share, n * 10::numeric ^ 20 AS long,
        n > 0 AS flag, name, name || ',"' || chr(10) AS quoted, at, at::timestamp AS local, at::date AS day, at::time AS clock,
        n * interval '1 mon 25 hours 0.5 seconds' AS span, md5(name)::uuid AS id, jsonb_build_object('a', name, 'b', n) AS tags,
        ARRAY[n, NULL] AS numbers, ARRAY[at] AS times, ARRAY[name] AS names, abs(n)::oid AS oid
    FROM kinds WHERE k IN (1, 2, 3, 4)"#;

#[test]
fn typed_rows_have_the_bytes_of_a_result_file_in_every_format() {
    let table = "CREATE TABLE kinds (k bigint PRIMARY KEY, n bigint, name text, at timestamptz);
        INSERT INTO kinds VALUES (1, 7, 'é', '2024-03-31 01:00:00.123456789'), (2, -7, '', '1969-12-31 23:59:59'),
            (3, NULL, NULL, NULL), (4, 0, 'x y', '0001-01-02')";
    let meter = Meter::up(1, &["SELECT 1"]);
    let mut both = [0, 0].map(|node| connect(&meter, node));
    rows(&mut both[0], table);
    rows(&mut both[1], "CREATE TEMP TABLE only_stages (n bigint)");
    for (zone, is_binary) in [("UTC", false), ("Europe/Berlin", false), ("Asia/Tokyo", true)] {
        for (end, count) in [("", 4), ("ORDER BY flag DESC LIMIT 2 OFFSET 1", 2), ("LIMIT 0", 0)] {
            let [typed, filed] = both.each_mut().map(|connection| {
                rows(connection, &format!("SET TimeZone = '{zone}'"));
                connection.is_binary = is_binary;
                connection.execute(&format!("{EVERY_TYPE} {end}"), &[])
            });
            assert_eq!((&typed.error, typed.rows.len()), (&None, count));
            assert_eq!(typed, filed);
        }
    }
    for format in ["text/csv", "application/x-ndjson"] {
        let [typed, filed] = ["sql?keep=false", "sql?keep=true"]
            .map(|path| meter.send_with("POST", path, ("Accept", format), EVERY_TYPE));
        assert_eq!((typed.status, &typed.body), (200, &filed.body));
    }
    let [typed, filed] =
        ["sql?keep=false", "sql?keep=true"].map(|path| meter.send("POST", path, EVERY_TYPE).json());
    assert_eq!([&typed, &filed].map(|answer| answer["receipt"].is_null()), [true, false]);
    assert_eq!(typed["rows"], filed["rows"]);
}
