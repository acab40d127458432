//! A plan that is made once for all values gives what the stages give for each of them.

use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

use super::conflicts::{connect, rows};
use super::meter::Meter;

/// It is too large to be read whole.
const TABLE: &str = "
    CREATE TABLE t (k bigint, name text, n numeric CHECK (n < 1000), price numeric(8, 2), at timestamptz, day date,
        tags jsonb, PRIMARY KEY (name, k));
    INSERT INTO t (k, name, n) SELECT i / 2, chr(97 + i % 2), i % 7 FROM generate_series(0, 2999) AS numbers (i)";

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
