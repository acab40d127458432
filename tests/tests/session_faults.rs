//! The node of a session of `cortado sql` or of the library dies, stands still or is cut off.

use std::sync::Arc;

use cortado::sql::{Answer, Options, Session};
use cortado::{Error, SqlState, Target};
use tests::cluster::{Cluster, Cortado, path_text};

use crate::sql::{job_of, numbers};

/// A session that begins at a node.
fn session_at(cluster: &Cluster, node: &str) -> Session {
    let (profile, addresses) = (Some(cluster.dir()), vec![cluster.address(node)]);
    let way = cortado::Cluster::new(&Target { profile, addresses, ..Target::default() }).unwrap();
    Session::new(Arc::new(way), Options::default())
}

async fn csv(session: &mut Session, query: &str) -> String {
    let Answer::Rows(rows) = session.run(query).await.unwrap() else { panic!("no rows") };
    rows.csv().unwrap()
}

#[test]
fn a_statement_over_files_goes_on_with_its_job_and_counts_once() {
    let (data, cluster) = (numbers(), Cluster::up(3));
    let sql = |text: &str| -> Cortado {
        cluster.cortado(&["sql", text, "--data", &path_text(data.path())])
    };
    sql("CREATE TABLE keyed (n bigint PRIMARY KEY); CREATE TABLE plain (n bigint)").run().ok();
    for (statement, stdout, told) in [
        ("SELECT sum(n) AS n FROM 'numbers.csv'", "n\n200010000\n", "20,000 rows"),
        ("CREATE TABLE new AS SELECT n FROM 'numbers.csv'", "", "new with 20,000 rows"),
        ("INSERT INTO plain SELECT n FROM 'numbers.csv'", "", "inserted 20,000 rows into plain"),
        ("INSERT INTO keyed SELECT n FROM 'numbers.csv'", "", "inserted 20,000 rows into keyed"),
    ] {
        let at_first = ["--connect", &cluster.address("node-1")];
        let running = sql(statement).args(&at_first).gate(data.path(), 90).spawn();
        cluster.await_upload(&job_of(&running), 10);
        cluster.kill("node-1");
        running.allow(1_000);
        let said = running.wait().exits(0, &[told]);
        assert_eq!(said.stdout, stdout, "{statement}");
        assert_eq!(said.stderr.matches("\njob ").count(), 1, "{}", said.stderr);
        cluster.start("node-1");
        cluster.await_members();
    }
    let sums = "SELECT (SELECT sum(n) FROM new) AS a, (SELECT sum(n) FROM plain) AS b, (SELECT sum(n) FROM keyed) AS c";
    assert_eq!(sql(sums).run().ok().stdout, "a,b,c\n200010000,200010000,200010000\n");
}

#[test]
fn variables_outlast_the_node_and_a_transaction_ends_with_it() {
    let cluster = Cluster::up(3);
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let [mut plain, mut open, mut temporary] = [0; 3].map(|_| session_at(&cluster, "node-1"));
        let begin = "CREATE TABLE t (id serial, n bigint); INSERT INTO t (n) VALUES (1); SET TIME ZONE 'Asia/Tokyo'";
        plain.run(begin).await.unwrap();
        open.run("BEGIN; INSERT INTO t VALUES (100, 100)").await.unwrap();
        temporary.run("CREATE TEMP TABLE own AS SELECT 1 AS n").await.unwrap();
        cluster.kill("node-1");

        let kept = "SELECT current_setting('timezone') AS zone, lastval() AS id";
        assert_eq!(csv(&mut plain, kept).await, "zone,id\nAsia/Tokyo,1\n");
        let code = |outcome: Result<Answer, Error>| outcome.unwrap_err().code();
        let (lost, gone) = tokio::join!(
            open.run("INSERT INTO t VALUES (200, 200)"),
            temporary.run("INSERT INTO t SELECT 300, n FROM own")
        );
        assert_eq!((code(lost), code(gone)), (SqlState::SERIALIZATION, SqlState::UNREACHABLE));
        assert_eq!(code(open.run("INSERT INTO t VALUES (400, 400)").await), SqlState::FAILED_TRANSACTION);
        assert_eq!(code(open.run("COMMIT").await), SqlState::FAILED_TRANSACTION);
        for session in [&mut open, &mut temporary] {
            assert_eq!(csv(session, "SELECT sum(n) AS n FROM t").await, "n\n1\n");
        }
    });
}

#[test]
fn a_change_leaves_a_node_that_is_cut_off_and_happens_once() {
    let cluster = Cluster::up_for_trouble(3);
    let sql = |text: &str| cluster.cortado(&["sql", text, "--connect", &cluster.address("node-1")]);
    sql("CREATE TABLE t AS SELECT 0 AS n").run().ok();
    cluster.chaos(&["partition", "node-1", "--for", "10m"]);
    sql("UPDATE t SET n = n + 1").run().exits(0, &["updated 1 row"]);
    cluster.chaos(&["heal"]);
    cluster.await_members();
    assert_eq!(sql("FROM t").run().ok().stdout, "n\n1\n");
}

#[test]
fn a_load_with_returning_gives_its_rows_after_the_loss_of_its_node() {
    let (data, cluster) = (numbers(), Cluster::up(3));
    cluster.cortado(&["sql", "CREATE TABLE t (n bigint PRIMARY KEY)"]).run().ok();
    let insert = "INSERT INTO t SELECT n FROM 'numbers.csv' WHERE n = 7 RETURNING n";
    let (folder, first) = (path_text(data.path()), cluster.address("node-1"));
    let command = cluster.cortado(&["sql", insert, "--data", &folder, "--connect", &first]);
    let running = command.gate(data.path(), 90).spawn();
    cluster.await_upload(&job_of(&running), 10);
    cluster.kill("node-1");
    running.allow(1_000);
    assert_eq!(running.wait().ok().stdout, "n\n7\n");
    assert_eq!(cluster.cortado(&["sql", "FROM t"]).run().ok().stdout, "n\n7\n");
}

#[test]
fn a_refused_script_takes_no_variable_with_it() {
    let cluster = Cluster::up(1);
    let way = cortado::Cluster::from_folder(&cluster.profile("finance", "client")).unwrap();
    let mut session = Session::new(Arc::new(way), Options::default());
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        session.run("SET TIME ZONE 'Asia/Tokyo'").await.unwrap();
        let long = format!("SELECT '{}';", "x".repeat(100 << 10)).repeat(30);
        assert_eq!(session.run(&long).await.unwrap_err().code(), SqlState::LIMIT);
        let zone = csv(&mut session, "SELECT current_setting('timezone') AS zone").await;
        assert_eq!(zone, "zone\nAsia/Tokyo\n");
    });
}
