//! `POST /api/v1/sql`.

mod serving;

use std::fs;
use std::io::Write;
use std::net::TcpStream;

use serde_json::{Value, json};
use tests::cluster::{Answer, Cluster, Http, path_text, wait_for};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        a_query_over_a_dataset_has_three_formats_and_a_receipt,
        parameters_and_results_keep_their_values,
        a_caller_reads_only_its_own_files_and_tables,
        a_result_of_many_chunks_arrives_whole_or_says_that_it_is_a_part,
        an_error_has_its_place_its_statement_and_its_job,
        only_an_error_about_files_has_the_hint_for_their_options
    ]
);

const SALES: &str = "zip,paid\n007,1.50\n120,4.00\n007,2.25\n";

/// The holder of a token, at `node-1`.
struct Caller {
    http: Http,
    token: String,
}

impl Caller {
    fn new(cluster: &Cluster, name: &str, role: &str) -> Self {
        Self { http: cluster.http("node-1"), token: cluster.token(name, role) }
    }

    /// Sends a file, and returns the status.
    fn put(&self, path: &str, text: &str) -> Option<u16> {
        let (path, headers) =
            (format!("/api/v1/datasets/{path}"), [("Authorization", &*self.token)]);
        Some(self.http.try_send("PUT", &path, &headers, text.as_bytes())?.status)
    }

    /// Posts a body as `curl -d` does.
    fn post(&self, query: &str, accept: &str, body: &str) -> Answer {
        let form = ("Content-Type", "application/x-www-form-urlencoded");
        let headers = [("Authorization", &*self.token), ("Accept", accept), form];
        self.http.send("POST", &format!("/api/v1/sql{query}"), &headers, body.as_bytes())
    }

    fn rows(&self, body: &str) -> Value {
        self.post("", "*/*", body).json()["rows"].take()
    }

    fn refused(&self, body: &str, status: u16, told: &str) -> Value {
        let answer = self.post("", "*/*", body);
        assert!(
            answer.status == status && answer.json_error().contains(told),
            "{body:.80}: {answer:?}"
        );
        serde_json::from_str(&answer.body).unwrap()
    }

    /// Sends a statement, and does not wait for its response.
    fn begin(&self, sql: &str) -> TcpStream {
        let (mut stream, token, length) =
            (TcpStream::connect(self.http.addr()).unwrap(), &self.token, sql.len());
        let head = format!("Host: localhost\r\nAuthorization: {token}\r\nContent-Length: {length}");
        write!(stream, "POST /api/v1/sql HTTP/1.1\r\n{head}\r\n\r\n{sql}").unwrap();
        stream
    }
}

/// A client with the dataset `may`, whose only file is `sales.csv`.
fn alice(cluster: &Cluster) -> Caller {
    let alice = Caller::new(cluster, "alice", "client");
    let _ =
        alice.http.send("DELETE", "/api/v1/datasets/may", &[("Authorization", &alice.token)], b"");
    assert_eq!(alice.put("may/sales.csv", SALES), Some(204));
    alice
}

fn a_query_over_a_dataset_has_three_formats_and_a_receipt(cluster: Cluster) {
    let (alice, totals) =
        (alice(&cluster), "SELECT zip, sum(paid) AS paid FROM 'sales.csv' GROUP BY ALL");
    let broken = format!("{SALES}broken\n");
    assert_eq!(alice.put("may/sales.csv", &broken), Some(204));
    let refused = alice.refused("FROM 'may/sales.csv'", 409, "line 5: the row is malformed");
    assert!(refused["hint"].to_string().contains("max_rejects"), "{refused}");
    let body = json!({ "sql": totals, "max_rejects": 1 }).to_string();
    let post = |accept| alice.post("?dataset=may", accept, &body);
    let result = post("*/*").json();
    assert_eq!(result["rows"], json!([["007", 3.75], ["120", 4.0]]));
    assert_eq!(result["columns"][1], json!({ "name": "paid", "type": "decimal(38, 2)" }));
    assert!(result["warnings"].to_string().contains("1 × expected 2 columns"), "{result}");
    let csv = post("text/csv");
    assert_eq!(csv.body, "zip,paid\n007,3.75\n120,4.00\n");
    assert_eq!(
        ["cortado-rows", "cortado-rejected-rows"].map(|name| csv.header(name).unwrap()),
        ["2", "1"]
    );
    assert_eq!(
        post("application/x-ndjson").body,
        "{\"zip\":\"007\",\"paid\":3.75}\n{\"zip\":\"120\",\"paid\":4.00}\n"
    );
    assert_eq!(post("text/html").status, 406);

    let data = tempfile::tempdir().unwrap();
    fs::write(data.path().join("sales.csv"), broken).unwrap();
    let job = result["job"].as_str().unwrap();
    cluster.cortado(&["verify", job, "--recompute", &path_text(data.path())]).run().ok();

    let (types, read) = (json!({ "zip": "bigint" }), json!({ "null": ["120"] }));
    let sql = "SELECT sum(zip) FROM 'may/*.csv'";
    let said = json!({ "sql": sql, "types": types, "read": read, "max_rejects": 1 });
    assert_eq!(alice.rows(&said.to_string()), json!([[14]]));
    assert_eq!(alice.put("may/sales.csv", SALES), Some(204), "no job holds the dataset");
}

fn only_an_error_about_files_has_the_hint_for_their_options(cluster: Cluster) {
    let alice = alice(&cluster);
    let hint = r#"over HTTP, --types, --read and --max-rejects are "types", "read" and "max_rejects" in a JSON body"#;
    let unused = json!({ "sql": "SELECT 1", "types": { "zip": "text" } }).to_string();
    assert_eq!(alice.refused(&unused, 400, "--types zip")["hint"], hint);
    assert_eq!(alice.refused("SELECT zap FROM 'may/sales.csv'", 400, "zap")["hint"], hint);
    let quoted = alice.refused(r#"SELECT "--types""#, 400, "--types").to_string();
    assert!(!quoted.contains("over HTTP"), "{quoted}");
}

fn parameters_and_results_keep_their_values(cluster: Cluster) {
    let alice = alice(&cluster);
    let body = r#"{"sql": "SELECT $1, $2, $3, $4, 1-$5, $6, $7",
        "parameters": ["'; DROP TABLE t; --\n\"", "", null, true, -2, 9007199254740993, 0.123456789012345678]}"#;
    let row = json!([
        "'; DROP TABLE t; --\n\"",
        "",
        null,
        true,
        3,
        "9007199254740993",
        "0.123456789012345678"
    ]);
    assert_eq!(alice.rows(body), json!([row]));
    assert_eq!(alice.rows("SELECT 1 WHERE false"), json!([]));
    alice.refused(r#"{"sql": "SELECT * FROM $1", "parameters": ["may/sales.csv"]}"#, 400, "line 1");
    alice.refused(r#"{"sql": "SELECT $1", "parameters": [[1]]}"#, 400, "$1 is no text");
    alice.refused("SELECT $1", 400, "$1 has no value");
}

#[test]
fn a_table_is_created_filled_and_dropped_although_a_node_dies() {
    let cluster = Cluster::up(3);
    let (alice, create) = (alice(&cluster), "CREATE TABLE t AS SELECT * FROM 'may/sales.csv'");
    assert_eq!(alice.rows(create), json!([["created", "t", 3]]));
    alice.refused(create, 409, "exists");
    cluster.kill("node-2");
    let insert = r#"{"sql": "INSERT INTO t VALUES ($1, $2)", "parameters": ["", 0.25]}"#;
    assert_eq!(alice.rows(insert), json!([["inserted", "t", 1]]));
    assert_eq!(alice.rows("SELECT count(zip), sum(paid) FROM t"), json!([[4, 8.0]]));
    assert_eq!(alice.rows("DESCRIBE t")[0], json!(["zip", "text"]));
    assert_eq!(alice.rows("EXPLAIN SELECT * FROM t")[0][1], Value::Null);
    assert_eq!(alice.rows("EXPLAIN ANALYZE SELECT * FROM t")[0][1], 4);
    assert_eq!(alice.rows("DROP TABLE t; SHOW TABLES"), json!([]));
}

fn an_error_has_its_place_its_statement_and_its_job(cluster: Cluster) {
    let alice = alice(&cluster);
    let wrong = alice.refused("SELECT 1;\nSELECT zp FROM 'may/sales.csv'", 400, "zip");
    assert_eq!(
        json!(["line", "column", "statement", "job"].map(|field| &wrong[field])),
        json!([2, 8, 2, null])
    );
    let failed = alice.refused("SELECT 1 / (paid - 4) FROM 'may/sales.csv'", 409, "120,4.00");
    assert_eq!(cluster.status(failed["job"].as_str().unwrap())["state"], "failed");
    alice.refused("CREATE TABLE t (a int); COPY (SELECT 1) TO 'a.csv'", 400, "Accept: text/csv");
    assert_eq!(alice.rows("SHOW TABLES"), json!([]));
    alice.refused("-- nothing", 400, "no statement");
    alice.refused(&"SELECT 1;".repeat(20_000), 413, "128 KiB");

    // The name is `b.csv`.
    let upload = [
        ("Authorization", &*alice.token),
        ("Upload-Length", "9"),
        ("Upload-Metadata", "filename Yi5jc3Y="),
    ];
    assert_eq!(alice.http.send("POST", "/api/v1/datasets/may", &upload, b"").status, 201);
    alice.refused("SELECT * FROM 'may/*.csv'", 409, "0 of 9 bytes of b.csv");
}

fn a_caller_reads_only_its_own_files_and_tables(cluster: Cluster) {
    alice(&cluster).rows("CREATE TABLE t AS SELECT * FROM 'may/sales.csv'");
    let eve = Caller::new(&cluster, "eve", "client");
    assert_eq!(eve.put("own/a.csv", "a\n1\n"), Some(204));
    let outside = path_text(&cluster.path("outside.csv"));
    fs::write(&outside, SALES).unwrap();
    for path in [&*outside, "../alice/may/sales.csv", "own/../../alice/may/*", "own/.jobs/*"] {
        eve.refused(&format!("SELECT * FROM '{path}'"), 400, "is no path in a dataset");
    }
    eve.refused("DESCRIBE 'may/sales.csv'", 404, "you have no dataset 'may'");
    assert_eq!(eve.post("?dataset=..%2Falice", "*/*", "DESCRIBE 'may/sales.csv'").status, 400);
    let missing = eve.refused("DESCRIBE 'own/b.csv'", 400, "no file").to_string();
    assert!(!missing.contains(&path_text(&cluster.dir())), "{missing}");
    for statement in ["SELECT * FROM t", "INSERT INTO t VALUES ('', 1)", "DROP TABLE t"] {
        eve.refused(statement, 400, "no table 't'");
    }
    assert_eq!(eve.rows("CREATE TABLE t AS SELECT 7 AS a; FROM t"), json!([[7]]));
    eve.rows("DROP TABLE t");

    let rita = Caller::new(&cluster, "rita", "reader");
    assert_eq!(rita.rows("SELECT count(*) FROM t"), json!([[3]]));
    assert_eq!(rita.refused("DROP TABLE t", 403, "the role client")["code"], "42501");
    assert_eq!(rita.rows("SHOW TABLES")[0][1], "alice");
    let status = |headers: &[_], sql: &str| {
        rita.http.send("POST", "/api/v1/sql", headers, sql.as_bytes()).status
    };
    assert_eq!(status(&[], "SELECT 1"), 401);
    assert_eq!(status(&[], "DESCRIBE 'alice/may/sales.csv'"), 401);
    for (origin, expected) in [("http://node-1:81", 200), ("http://node-1:82", 403)] {
        let headers = [("Host", "node-1:81"), ("Origin", origin), ("Authorization", &rita.token)];
        assert_eq!(status(&headers, "SHOW TABLES"), expected);
    }
}

fn a_result_of_many_chunks_arrives_whole_or_says_that_it_is_a_part(cluster: Cluster) {
    let (alice, all) = (alice(&cluster), "SELECT * FROM 'may/long.csv' ORDER BY n");
    let rows: String = (0..30_000).map(|n| format!("{n},\"a,{n:0100}\"\n")).collect();
    let file = format!("n,t\n{rows}");
    assert_eq!(alice.put("may/long.csv", &file), Some(204));
    assert!(alice.post("", "text/csv", all).body == file);
    assert_eq!(alice.rows(all)[29_999], json!([29_999, format!("a,{:0100}", 29_999)]));
    let part = alice.post("?max_rows=2", "*/*", all).json();
    assert_eq!(part["rows"].as_array().unwrap().len(), 2);
    assert_eq!(json!([part["row_count"], part["truncated"]]), json!([30_000, true]));
    assert_eq!(alice.post("?max_rows=2", "text/csv", all).status, 400);

    let formulas = "SELECT -n - 1 AS \"-\", '=' || t AS t FROM 'may/long.csv' ORDER BY n";
    let rows: String = (0..30_000).map(|n| format!("-{},\"'=a,{n:0100}\"\n", n + 1)).collect();
    assert!(alice.post("?spreadsheet=true", "text/csv", formulas).body == format!("'-,t\n{rows}"));
    assert_eq!(alice.post("?spreadsheet=true", "*/*", formulas).status, 400);
}

#[test]
fn a_job_is_cancelled_when_its_caller_its_node_or_its_token_is_gone() {
    let cluster = Cluster::up_with(1, "max_running_jobs = 1");
    let (alice, _upload) = (alice(&cluster), cluster.occupy());
    let await_put = |status| {
        wait_for("the dataset to be held or freed", 30, || {
            alice.put("may/b.txt", "b").filter(|found| *found == status)
        })
    };
    let begin = || (alice.begin("SELECT * FROM 'may/sales.csv'"), cluster.await_queued());
    let (connection, job) = begin();
    await_put(409);
    drop(connection);
    cluster.await_state(&job, "cancelled");
    await_put(204);

    let (_connection, job) = begin();
    await_put(409);
    cluster.kill("node-1");
    cluster.start("node-1");
    cluster.await_state(&job, "cancelled");
    await_put(204);

    let (_connection, job) = begin();
    cluster.cortado(&["revoke", alice.token.split('_').nth(1).unwrap()]).run().ok();
    cluster.await_state(&job, "cancelled");
}
