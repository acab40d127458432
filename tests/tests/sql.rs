//! `cortado sql`, in its own process and on a cluster.

use std::fs;

use rustix::process::Signal;
use tempfile::TempDir;
use tests::cluster::{Cluster, Coffee, Cortado, Running, Shape, path_text, wait_for};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        the_coffee_script_gives_the_reports_of_the_plan,
        a_load_begins_again_if_its_table_is_replaced_or_rewritten,
        a_load_that_rejects_too_many_rows_stores_none
    ]
);

const TOTALS: &str = "SELECT zip, sum(paid) AS paid FROM 'sales.csv' GROUP BY ALL";
const EXPECTED: &str = "zip,paid\n007,3.75\n120,4.00\n";

fn sales() -> TempDir {
    let data = tempfile::tempdir().unwrap();
    fs::write(data.path().join("sales.csv"), "zip,paid\n007,1.50\n120,4.00\n007,2.25\n").unwrap();
    data
}

fn sql(data: &TempDir, statements: &str) -> Cortado {
    Cortado::new(&["sql", statements, "--data", &path_text(data.path())])
}

fn a_load_that_rejects_too_many_rows_stores_none(cluster: Cluster) {
    let data = tempfile::tempdir().unwrap();
    fs::write(data.path().join("a.csv"), "k,n\na,1\nb\nc\nd,3\n").unwrap();
    let run = |statement: &str, options: &[&str]| {
        cluster.cortado(&["sql", statement, "--data", &path_text(data.path())]).args(options).run()
    };
    let (insert, create) = ("INSERT INTO few FROM 'a.csv'", "CREATE TABLE few AS FROM 'a.csv'");
    run(create, &["--max-rejects", "1"]).exits(1, &["2 of 4 rows were rejected"]);
    run("CREATE TABLE few (k text, n bigint)", &[]).ok();
    run(insert, &[]).exits(1, &["line 3"]);
    run(insert, &["--max-rejects", "1"]).exits(1, &["2 of 4 rows were rejected"]);
    run("FROM 'a.csv'", &["--max-rejects", "1", "--detach"]).exits(2, &["without --detach"]);
    run(insert, &["--max-rejects", "2"]).ok();
    assert_eq!(run("SELECT sum(n) FROM few", &[]).ok().stdout, "sum\n4\n");
}

#[test]
fn mistakes_show_before_anything_runs() {
    let data = sales();
    for (statements, options, told) in [
        ("SELECT 1;\nSELECT (1", &[][..], "line 2"),
        ("MERGE INTO t", &[], "expected USING"),
        ("-- nothing here", &[], "there is no statement"),
        ("report.sql", &[], "cortado sql -f report.sql"),
        ("SHOW STREAMS", &[], "streams and their views need a cluster"),
        ("DROP TABLE t", &[], "there is no table 't'"),
        ("SELECT 1", &["--format", "parquet"], "--out FILE"),
        ("SELECT 1; SELECT 2", &["--out", "/dev/null"], "2 statements have rows"),
        ("SELECT 1", &["--spreadsheet", "--format", "ndjson"], "--spreadsheet is for CSV"),
    ] {
        assert_eq!(sql(&data, statements).args(options).run().exits(2, &[told]).stdout, "");
    }
}

#[test]
fn a_query_needs_no_cluster() {
    let data = sales();
    assert_eq!(sql(&data, TOTALS).run().exits(0, &["no cluster", "3 rows"]).stdout, EXPECTED);
    sql(&data, TOTALS).args(&["--types", "zp=text"]).run().exits(2, &["did you mean zip"]);
    let stored = "CREATE TABLE t (a text); INSERT INTO t VALUES (''), (NULL); SELECT * FROM t";
    let rows = sql(&data, stored).args(&["--format", "ndjson"]).run().ok().stdout;
    assert_eq!(rows, "{\"a\":\"\"}\n{\"a\":null}\n");
}

#[test]
fn without_a_cluster_a_table_is_only_a_step_towards_a_result() {
    let (data, load) =
        (sales(), "CREATE TABLE t AS FROM 'sales.csv'; DELETE FROM t WHERE paid > 3");
    sql(&data, load).run().exits(2, &["nothing is stored", "'t'", "CORTADO_CLUSTER"]);
    let shown = sql(&data, &format!("{load}; SELECT sum(paid) AS paid FROM t")).run().ok();
    assert_eq!(shown.stdout, "paid\n3.75\n");
}

#[test]
fn one_inserted_row_is_reported_as_one_row() {
    let statements = "CREATE TEMPORARY TABLE t AS SELECT 1 AS a; FROM t; INSERT INTO t VALUES (2)";
    let told =
        sql(&sales(), statements).run().exits(0, &["complete: 1 row,", "inserted 1 row "]).stderr;
    assert!(!told.contains(" rows"), "{told}");
}

#[test]
fn a_table_belongs_to_its_creator_and_survives_a_node() {
    let (data, cluster) = (sales(), Cluster::up(3));
    let run = |text: &str| sql(&data, text).env("CORTADO_CLUSTER", cluster.dir()).run();
    run("CREATE TABLE sales AS SELECT * FROM 'sales.csv'").exits(0, &["with 3 rows"]);
    run("CREATE TABLE sales AS SELECT 1 AS a").exits(2, &["exists"]);
    let small = run("CREATE TABLE t (a int); INSERT INTO t VALUES (1)").ok().stderr;
    assert_eq!(small, "created the table t with 0 rows\ninserted 1 row into t\n");
    let stranger = cluster.profile("stranger", "client");
    Cortado::at(&stranger, &["sql", "DROP TABLE sales"]).run().exits(2, &["no table"]);
    cluster.kill("node-2");
    assert_eq!(run(&TOTALS.replace("'sales.csv'", "sales")).ok().stdout, EXPECTED);
    run("DROP TABLE sales; SELECT * FROM sales").exits(2, &["dropped", "no table 'sales'"]);
}

fn the_coffee_script_gives_the_reports_of_the_plan(cluster: Cluster) {
    let data = Coffee::new(Shape::TINY);
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../plans/coffee.sql");
    let (folder, out) = (path_text(data.dir()), cluster.path("out"));
    let run = cluster.cortado(&["run", script, "--data", &folder, "--out", &path_text(&out)]);
    let printed = run.run().ok().stdout;
    for (name, expected) in &data.answer().reports {
        assert_eq!(&fs::read_to_string(out.join(name)).unwrap(), expected, "{name}");
    }
    cluster
        .cortado(&["verify", printed.lines().next().unwrap(), "--recompute", &folder])
        .run()
        .ok();
}

#[test]
fn columns_of_one_name_all_reach_formats_with_keys() {
    let (data, twice) = (sales(), "SELECT 1 AS a, 2 AS a, 3 AS a_1");
    let rows = sql(&data, twice).args(&["--format", "ndjson"]).run().ok().stdout;
    assert_eq!(rows, "{\"a\":1,\"a_2\":2,\"a_1\":3}\n");
    sql(&data, twice).args(&["--out", &path_text(&data.path().join("a.parquet"))]).run().ok();
    assert_eq!(sql(&data, "SELECT * FROM 'a.parquet'").run().ok().stdout, "a,a_2,a_1\n1,2,3\n");
}

/// A file so large that finding its types reads only a small part of it.
pub(crate) fn numbers() -> TempDir {
    let data = tempfile::tempdir().unwrap();
    let rows: String = (1..=20_000).map(|n| format!("{n},{}\n", "x".repeat(1_000))).collect();
    fs::write(data.path().join("numbers.csv"), format!("n,filler\n{rows}")).unwrap();
    data
}

/// Waits until a statement over files has printed the id of its job.
pub(crate) fn job_of(running: &Running) -> String {
    wait_for("the job's id", 60, || {
        Some(running.stderr().split_once("\njob ")?.1.split_once('\n')?.0.to_owned())
    })
}

/// Runs a statement until a part of its upload is durable, and returns it with its job.
fn held(cluster: &Cluster, data: &TempDir, statement: &str) -> (Running, String) {
    let running =
        sql(data, statement).env("CORTADO_CLUSTER", cluster.dir()).gate(data.path(), 90).spawn();
    let job = job_of(&running);
    cluster.await_upload(&job, 10);
    (running, job)
}

#[test]
fn ctrl_c_cancels_the_job_and_frees_the_name_of_its_table() {
    let (data, cluster) = (numbers(), Cluster::up(1));
    for start in ["", "CREATE TABLE t AS "] {
        let (mut running, job) =
            held(&cluster, &data, &format!("{start}SELECT n FROM 'numbers.csv'"));
        running.signal(Signal::INT);
        let told = format!("interrupted; job {job} is cancelled");
        assert_eq!(running.wait_at_gate().exits(130, &[&told]).stdout, "");
        assert_eq!(cluster.status(&job)["state"], "cancelled");
    }
    let script = "CREATE TABLE u (n int); INSERT INTO u SELECT n FROM 'numbers.csv'; DROP TABLE u";
    let (mut running, _) = held(&cluster, &data, script);
    running.signal(Signal::INT);
    running.wait_at_gate().exits(130, &["stopped at statement 2 of 3: INSERT INTO u"]);
    cluster.cortado(&["sql", "CREATE TABLE t AS SELECT 1 AS a"]).run().exits(0, &["with 1 row"]);
}

#[test]
fn loads_with_keys_and_joins_are_resumed_and_count_once() {
    let (data, cluster) = (numbers(), Cluster::up(1));
    let run = |text: &str| sql(&data, text).env("CORTADO_CLUSTER", cluster.dir()).run();
    let resume =
        |job: &str| cluster.cortado(&["resume", job, "--data", &path_text(data.path())]).run();
    run("CREATE TABLE t (n bigint PRIMARY KEY, m bigint); INSERT INTO t VALUES (1, 0);
             CREATE TABLE rates AS SELECT 2 AS rate; CREATE TABLE plain (n bigint)")
    .ok();
    for (statement, check, sums) in [
        (
            "INSERT INTO t SELECT n, 1 FROM 'numbers.csv' ON CONFLICT (n) DO UPDATE SET m = 5",
            "SELECT sum(m) AS n FROM t",
            "20004",
        ),
        (
            "INSERT INTO plain SELECT n * rate FROM 'numbers.csv', rates",
            "SELECT sum(n) AS n FROM plain",
            "400020000",
        ),
        (
            "CREATE OR REPLACE TABLE t AS SELECT n FROM 'numbers.csv'",
            "SELECT sum(n) AS n FROM t",
            "200010000",
        ),
    ] {
        let (running, job) = held(&cluster, &data, statement);
        running.kill();
        resume(&job).exits(0, &["resumed", "stored 20,000 rows"]);
        resume(&job).exits(0, &["has stored these rows already"]);
        assert_eq!(run(check).ok().stdout, format!("n\n{sums}\n"));
    }

    let (running, job) =
        held(&cluster, &data, "INSERT INTO plain SELECT n * rate FROM 'numbers.csv', rates");
    running.kill();
    run("UPDATE rates SET rate = 3").ok();
    resume(&job).exits(2, &["40001"]);

    run("CREATE TABLE small (n bigint CHECK (n >= 0))").ok();
    let (running, job) = held(&cluster, &data, "INSERT INTO small SELECT n FROM 'numbers.csv'");
    running.kill();
    run("ALTER TABLE small ADD CHECK (n < 10)").ok();
    resume(&job).exits(2, &["40001"]);

    // The first client comes back after another one has finished its statement.
    let (running, job) =
        held(&cluster, &data, "INSERT INTO plain SELECT n * rate FROM 'numbers.csv', rates");
    resume(&job).exits(0, &["stored 20,000 rows"]);
    running.allow(100);
    running.wait().exits(2, &["another client has resumed"]);
    assert_eq!(run("SELECT count(*) AS n FROM plain").ok().stdout, "n\n40000\n");
}

fn a_load_begins_again_if_its_table_is_replaced_or_rewritten(cluster: Cluster) {
    let data = numbers();
    let run = |text: &str| sql(&data, text).env("CORTADO_CLUSTER", cluster.dir()).run().ok();
    run("CREATE TABLE t (n bigint)");
    for (change, rows) in [
        ("CREATE OR REPLACE TABLE t AS SELECT 0 AS n", 20_001),
        ("ALTER TABLE t ADD COLUMN m bigint DEFAULT 7", 40_001),
    ] {
        let (running, _) = held(&cluster, &data, "INSERT INTO t (n) SELECT n FROM 'numbers.csv'");
        run(change);
        running.allow(1_000);
        running.wait().exits(0, &["inserted 20,000 rows"]);
        assert_eq!(run("SELECT count(*) AS n FROM t").stdout, format!("n\n{rows}\n"));
    }
    assert_eq!(run("SELECT sum(m) AS m FROM t").stdout, "m\n280007\n");
}

#[test]
fn a_killed_load_shows_no_rows_until_it_is_resumed() {
    let (data, cluster) = (numbers(), Cluster::up(1));
    let run = |text: &str| sql(&data, text).env("CORTADO_CLUSTER", cluster.dir()).run();
    let total = || run("SELECT sum(n) AS n FROM t");
    let create = "CREATE TABLE t AS SELECT n FROM 'numbers.csv'";
    let (running, job) = held(&cluster, &data, create);
    running.kill();
    total().exits(2, &[&job, "run the same CREATE TABLE again"]);
    run(create).exits(0, &["resumed", "with 20,000 rows"]);

    let (running, job) = held(&cluster, &data, "INSERT INTO t SELECT n FROM 'numbers.csv'");
    running.kill();
    assert_eq!(total().ok().stdout, "n\n200010000\n");
    cluster
        .cortado(&["resume", &job, "--data", &path_text(data.path())])
        .run()
        .exits(0, &["resumed"]);
    assert_eq!(total().ok().stdout, "n\n400020000\n");

    run("CREATE TABLE short (k varchar(4))").ok();
    let (running, job) = held(&cluster, &data, "INSERT INTO short SELECT n FROM 'numbers.csv'");
    running.kill();
    let resume = ["resume", &job, "--data", &path_text(data.path())];
    cluster.cortado(&resume).run().exits(2, &["too long for the column 'k'"]);
    assert_eq!(run("SELECT count(*) AS n FROM short").ok().stdout, "n\n0\n");
}

#[test]
fn a_cancelled_query_frees_its_worker() {
    let (data, cluster) = (numbers(), Cluster::up_with(1, "workers = 1"));
    let run = |text: &str| sql(&data, text).env("CORTADO_CLUSTER", cluster.dir());
    run("CREATE TABLE t AS SELECT n FROM 'numbers.csv'").run().ok();
    let endless = "SELECT count(*) FROM t a, t b, t c WHERE a.n + b.n + c.n = 7";
    let started = run(endless).args(&["--detach"]).run().ok().stdout;
    let job = started.trim();
    wait_for("the join", 60, || {
        (cluster.status(job)["stages"][0]["complete"].as_u64()? > 0).then_some(())
    });
    cluster.cortado(&["cancel", job]).run().ok();
    assert_eq!(run("SELECT max(n) AS n FROM t").run().ok().stdout, "n\n20000\n");
}

#[test]
fn the_residue_of_quotients_fits_parquet_beside_large_ones() {
    let data = tempfile::tempdir().unwrap();
    let query = "SET dialect = 'cortado'; SELECT x / 3 - 333 - 1 / 3 AS d FROM (VALUES (1000), (3001000)) t(x)";
    sql(&data, query).args(&["--out", &path_text(&data.path().join("a.parquet"))]).run().ok();
    assert_eq!(
        sql(&data, "SELECT d::int AS d FROM 'a.parquet'").run().ok().stdout,
        "d\n0\n1000000\n"
    );
}

#[test]
fn errors_have_their_codes_in_json() {
    for (statement, code) in [("SELECT x", "42703"), ("SELECT (", "42601")] {
        let failed = Cortado::new(&["sql", "--json", statement]).run().exits(2, &["error: "]);
        let told = failed
            .stderr
            .lines()
            .find_map(|line| serde_json::from_str::<serde_json::Value>(line).ok());
        assert_eq!(told.unwrap()["code"], code);
    }
}
