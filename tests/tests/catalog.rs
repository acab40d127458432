//! The catalog on real processes.

use std::fs;

use cortado_protocol::limits::SLOTS;
use serde_json::Value;
use tests::cluster::{Cluster, Cortado, wait_for};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        each_owner_has_names_of_its_own,
        of_two_transactions_that_have_read_what_the_other_changes_one_fails,
        deleting_the_job_of_a_load_is_refused_and_deletes_no_rows,
        explain_tells_a_refused_load_from_one_whose_rows_are_stored
    ]
);

/// The last line that some statements print.
fn sql(cluster: &Cluster, statements: &str) -> String {
    let printed = cluster.cortado(&["sql", statements]).run().ok().stdout;
    printed.lines().last().unwrap_or_default().to_owned()
}

fn with_voters(cluster: &Cluster, count: usize) -> Value {
    wait_for(&format!("a leader and {count} voters"), 60, || {
        let catalog = cluster.json(&["nodes"])["catalog"].take();
        (catalog["leader"].is_string() && catalog["voters"].as_array()?.len() == count)
            .then_some(catalog)
    })
}

#[test]
fn tables_are_created_filled_and_read_while_each_leader_in_turn_is_killed() {
    let cluster = Cluster::up(3);
    sql(&cluster, "CREATE TABLE t AS SELECT 1 AS n");
    for (n, sum) in [(10, "11"), (100, "111")] {
        let leader = with_voters(&cluster, 3)["leader"].as_str().unwrap().to_owned();
        cluster.kill(&leader);
        assert_eq!(
            sql(
                &cluster,
                &format!(
                    "CREATE TABLE u AS SELECT {n} AS n; INSERT INTO t FROM u; DROP TABLE u; SELECT sum(n) FROM t"
                )
            ),
            sum
        );
        cluster.start(&leader);
        cluster.await_members();
    }
    assert_eq!(with_voters(&cluster, 3)["epoch"], 1);
    wait_for("the loads of the dropped tables to go", 60, || {
        cluster.json(&["jobs"]).as_array()?.iter().all(|job| job["plan"] != "u").then_some(())
    });
}

#[test]
fn of_statements_that_create_one_table_at_once_one_gives_its_rows() {
    let cluster = Cluster::up(3);
    let race = |create: &str| {
        [1, 2, 3, 4]
            .map(|n| cluster.cortado(&["sql", &format!("{create} AS SELECT {n} AS n")]).spawn())
            .map(|statement| statement.wait().code)
    };
    let codes = race("CREATE TABLE t");
    let winners = Vec::from_iter(
        (1..).zip(codes).filter(|(_, code)| *code == Some(0)).map(|(n, _)| format!("1,{n}")),
    );
    assert_eq!(winners, [sql(&cluster, "SELECT count(*), sum(n) FROM t")], "{codes:?}");
    assert_eq!(race("CREATE TABLE IF NOT EXISTS u"), [Some(0); 4]);
    assert_eq!(sql(&cluster, "SELECT count(*) FROM u"), "1");
}

fn each_owner_has_names_of_its_own(cluster: Cluster) {
    for (owner, n) in [("ann", 1), ("bob", 2)] {
        let statements = format!("CREATE TABLE t AS SELECT {n} AS n; INSERT INTO t FROM t; FROM t");
        let printed =
            Cortado::at(&cluster.profile(owner, "client"), &["sql", &statements]).run().ok();
        assert_eq!(printed.stdout, format!("n\n{n}\n{n}\n"));
    }
    for statement in ["FROM t", "INSERT INTO t VALUES (3)", "DROP TABLE t"] {
        cluster.cortado(&["sql", statement]).run().exits(2, &[r#""ann:t" or "bob:t""#]);
    }
    assert_eq!(sql(&cluster, r#"SELECT sum(a.n), sum(b.n) FROM "ann:t" a, "bob:t" b"#), "4,8");
    assert_eq!(sql(&cluster, r#"DROP TABLE "ann:t"; SELECT sum(n) FROM t"#), "4");
    assert_eq!(
        sql(
            &cluster,
            r#"CREATE TABLE t AS SELECT 5 AS n; SELECT sum(t.n * b.n) FROM t, "bob:t" b"#
        ),
        "20"
    );
}

#[test]
fn after_the_loss_of_most_voters_jobs_go_on_and_tables_wait_for_a_recovery() {
    let cluster = Cluster::up(3);
    sql(&cluster, "CREATE TABLE t AS SELECT 7 AS n");
    assert_eq!(cluster.json(&["recover"])["recovered"], false);
    cluster.await_moves();
    cluster.kill_together(&["node-1", "node-2"]);
    wait_for("the names of the missing voters", 60, || {
        cluster.json(&["nodes"])["catalog"]["problem"]
            .as_str()?
            .contains("start node-1, node-2")
            .then_some(())
    });
    cluster.cortado(&["recover"]).run().exits(2, &["node-1, node-2 may have changes"]);
    for node in ["node-1", "node-2"] {
        cluster.local("wipe-disk").args(&[node]).run().ok();
        cluster.start(node);
    }
    cluster.await_members();
    assert_eq!(sql(&cluster, "SELECT 6 * 7"), "42");
    cluster
        .cortado(&["sql", "FROM t", "--timeout", "12"])
        .run()
        .exits(5, &["have lost their data folders", "cortado recover"]);
    cluster.await_moves();
    assert_eq!(cluster.json(&["nodes"])["tolerance"]["losses"], 0);
    cluster.cortado(&["recover"]).run().exits(0, &["may be missing"]);
    assert_eq!(sql(&cluster, "INSERT INTO t VALUES (1); SELECT sum(n) FROM t"), "8");
}

#[test]
fn a_recovery_names_the_statements_that_count_without_their_commits() {
    let cluster = Cluster::up(3);
    let insert = |ids| {
        sql(
            &cluster,
            &format!(
                "INSERT INTO s SELECT id, timestamp '2024-05-05 08:00:00' FROM (VALUES {ids}) v(id)"
            ),
        )
    };
    sql(&cluster, "CREATE STREAM s (id text PRIMARY KEY, time timestamp) WITH (time = 'time')");
    insert("('a')");
    cluster.cortado(&["sql", "SHOW TABLES", "--connect", &cluster.address("node-1")]).run().ok();
    cluster.kill("node-1");
    insert("('b'), ('c')");
    cluster.kill_together(&["node-2", "node-3"]);
    for node in &cluster.nodes()[1..] {
        fs::remove_file(node.path().join("data/state-catalog")).unwrap();
    }
    ["node-1", "node-2", "node-3"].into_iter().for_each(|node| cluster.start(node));
    cluster.await_members();
    let named = cluster.json(&["recover"])["statements"].take();
    let [lost] = &named.as_array().unwrap()[..] else { panic!("{named}") };
    assert!(
        lost["stream"] == "s" && lost["statement"] == "INSERT" && lost["events"] == 2,
        "{lost}"
    );
    insert("('d')");
    assert_eq!(cluster.json(&["recover"])["statements"], named);
    assert_eq!(sql(&cluster, "SELECT count(*) FROM s"), "4");
}

#[test]
fn a_lone_node_has_a_second_copy_of_its_catalog() {
    let cluster = Cluster::up(1);
    sql(&cluster, "CREATE TABLE t AS SELECT 7 AS n");
    cluster.kill("node-1");
    fs::write(cluster.nodes()[0].path().join("data/state-catalog"), "damaged").unwrap();
    cluster.start("node-1");
    assert_eq!(sql(&cluster, "INSERT INTO t VALUES (1); SELECT sum(n) FROM t"), "8");
}

#[test]
fn votes_follow_the_nodes_that_are_added_and_drained() {
    let cluster = Cluster::up(3);
    sql(&cluster, "CREATE TABLE t AS SELECT 7 AS n");
    cluster.local("add").args(&["--count", "2"]).run().ok();
    with_voters(&cluster, 5);
    for node in ["node-1", "node-2", "node-3"] {
        cluster.cortado(&["drain", node]).run().ok();
        cluster.await_end(node);
    }
    with_voters(&cluster, 2);
    assert_eq!(sql(&cluster, "INSERT INTO t VALUES (1); SELECT sum(n) FROM t"), "8");
}

#[test]
fn a_recovered_table_that_lacks_a_load_says_so_and_can_go_on_without_it() {
    let cluster = Cluster::up(3);
    fs::write(cluster.path("one.csv"), "n\n1\n").unwrap();
    // The snapshot keeps the first row when the table is dropped.
    sql(
        &cluster,
        &format!(
            "CREATE TABLE t AS SELECT 7 AS n; CREATE SNAPSHOT s; INSERT INTO t FROM '{}'",
            cluster.path("one.csv").display()
        ),
    );
    let load = cluster
        .json(&["jobs"])
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|job| job["job"].as_str())
        .max()
        .unwrap()
        .to_owned();
    let file = |node: usize| cluster.nodes()[node].path().join("data/state-catalog");
    cluster.cortado(&["sql", "SHOW TABLES", "--connect", &cluster.address("node-1")]).run().ok();
    cluster.kill("node-1");
    sql(&cluster, "DROP TABLE t");
    // The status fails as soon as the catalog has dropped the load. A deletion returns once its tombstone is on the disks.
    cluster.cortado(&["delete", &load]).run().ok();
    cluster.kill_together(&["node-2", "node-3"]);
    [1, 2].into_iter().for_each(|node| fs::remove_file(file(node)).unwrap());
    ["node-1", "node-2", "node-3"].into_iter().for_each(|node| cluster.start(node));
    cluster.await_members();
    cluster.await_moves();
    assert_eq!(cluster.json(&["recover"])["recovered"], true);
    wait_for("the tombstone", 60, || cluster.try_status(&load).is_none().then_some(()));
    cluster.cortado(&["sql", "FROM t"]).run().exits(4, &["lacks a load", &load]);
    cluster.cortado(&["sql", "SHOW TABLES"]).run().exits(0, &["'t' lacks a load"]);
    cluster.cortado(&["delete", &load]).run().ok();
    assert_eq!(sql(&cluster, "SELECT sum(n) FROM t"), "7");
}

#[test]
fn a_query_waits_for_batches_that_no_live_node_has_and_names_their_table_and_load() {
    // With one copy of each slot, a node takes batches with it, and leaves a majority of the voters.
    let cluster = Cluster::empty().with(3, &["--replicas", "1", "--min-copies", "1"]);
    // Each file is a batch, and the batches take the slots in turn.
    for n in 1..=SLOTS {
        fs::write(cluster.path(&format!("{n}.csv")), format!("n\n{n}\n")).unwrap();
    }
    sql(&cluster, &format!("CREATE TABLE t AS FROM '{}'", cluster.path("*.csv").display()));
    let load = cluster.json(&["jobs"])[0]["job"].as_str().unwrap().to_owned();
    let victim = cluster.others(&cluster.coordinator(&load)).remove(0);
    cluster.kill(&victim);
    cluster.await_members();

    let query = ["sql", "SELECT count(*) AS rows, sum(n) AS sum FROM t", "--detach"];
    let job = cluster.cortado(&query).run().ok().stdout.trim().to_owned();
    let reason = wait_for("the query to miss batches", 30, || {
        let reason = cluster.status(&job)["waits_for"].as_str()?.to_owned();
        reason.contains("no live node has").then_some(reason)
    });
    assert!(reason.contains("table 't'") && reason.contains(&format!("load {load}")), "{reason}");

    cluster.start(&victim);
    cluster.await_state(&job, "done");
    cluster.cortado(&["result", &job, "--out", cluster.path("out").to_str().unwrap()]).run().ok();
    let result = fs::read_to_string(cluster.path("out/result.csv")).unwrap();
    assert_eq!(result, format!("rows,sum\n{SLOTS},{}\n", (1..=SLOTS).sum::<usize>()));
}

#[test]
fn concurrent_transfers_happen_once_although_the_leader_dies_and_each_is_sent_twice() {
    let cluster = Cluster::up(3);
    sql(
        &cluster,
        "CREATE TABLE a (id int PRIMARY KEY, cents int); INSERT INTO a VALUES (0, 1000), (1, 0), (2, 0)",
    );
    let leader = with_voters(&cluster, 3)["leader"].as_str().unwrap().to_owned();
    for round in 1..=5 {
        let running = [1, 2, 1, 2].map(|to| {
            let transfer = format!(
                "BEGIN; UPDATE a SET cents = cents - {round} WHERE id = 0; \
                 UPDATE a SET cents = cents + {round} WHERE id = {to}; COMMIT"
            );
            cluster
                .cortado(&["sql", &transfer, "--idempotency-key", &format!("{round}-{to}")])
                .spawn()
        });
        if round == 3 {
            cluster.kill(&leader);
        }
        assert_eq!(sql(&cluster, "SELECT sum(cents) FROM a"), "1000");
        for transfer in running {
            transfer.wait().ok();
        }
    }
    assert_eq!(
        cluster.cortado(&["sql", "FROM a"]).run().ok().stdout,
        "id,cents\n0,970\n1,15\n2,15\n"
    );
}

fn of_two_transactions_that_have_read_what_the_other_changes_one_fails(cluster: Cluster) {
    sql(&cluster, "CREATE TABLE duty AS VALUES (1), (2)");
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let way = || cortado::Cluster::from_folder(&cluster.dir()).unwrap().into();
        let mut sessions = [1, 2].map(|_| cortado::sql::Session::new(way(), Default::default()));
        for (n, session) in (1..).zip(&mut sessions) {
            session
                .run(&format!(
                    "BEGIN; SELECT count(*) FROM duty; DELETE FROM duty WHERE column1 = {n}"
                ))
                .await
                .unwrap();
        }
        sessions[0].run("COMMIT").await.unwrap();
        assert!(sessions[1].run("COMMIT").await.unwrap_err().to_string().contains("40001"));
    });
    assert_eq!(sql(&cluster, "SELECT count(*), sum(column1) FROM duty"), "1,2");
}

fn deleting_the_job_of_a_load_is_refused_and_deletes_no_rows(cluster: Cluster) {
    fs::write(cluster.path("two.csv"), "n\n1\n2\n").unwrap();
    let file = cluster.path("two.csv").display().to_string();
    sql(&cluster, &format!("CREATE TABLE t AS FROM '{file}'; INSERT INTO t FROM '{file}'"));
    let loads = cluster.json(&["jobs"]);
    let loads =
        Vec::from_iter(loads.as_array().unwrap().iter().map(|job| job["job"].as_str().unwrap()));
    assert_eq!(loads.len(), 2);
    let token = cluster.token("root", "admin");
    for load in &loads {
        cluster
            .cortado(&["delete", load])
            .run()
            .exits(2, &["DELETE FROM \"t\"", "DROP TABLE \"t\""]);
        let (path, headers) = (format!("/api/v1/jobs/{load}"), [("Authorization", &*token)]);
        assert_eq!(cluster.http("node-1").send("DELETE", &path, &headers, b"").status, 409);
        assert_eq!(cluster.json(&["cancel", load])["state"], "done");
    }
    assert_eq!(sql(&cluster, "SELECT sum(n) FROM t"), "6");
    sql(&cluster, "UPDATE t SET n = 5 WHERE n = 1; INSERT INTO t VALUES (10); VACUUM t");
    for load in &loads {
        cluster.cortado(&["delete", load]).run().exits(2, &["DROP TABLE"]);
    }
    assert_eq!(sql(&cluster, "SELECT sum(n) FROM t"), "24");
}

#[test]
fn the_id_of_a_small_insert_works_like_that_of_a_load() {
    let cluster = Cluster::up(4);
    let token = cluster.token("ann", "client");
    let ask = |sql: &str| {
        cluster
            .http("node-1")
            .send(
                "POST",
                "/api/v1/sql",
                &[("Authorization", &token), ("Idempotency-Key", sql)],
                sql.as_bytes(),
            )
            .json()
    };
    let created = ask("CREATE TABLE t AS SELECT 7 AS n");
    let inserted = ask("INSERT INTO t VALUES (1), (2), (3)");
    assert_eq!(
        inserted["receipt"],
        "complete: 3 rows, 0 rejected, 0 lost, 0 twice, acknowledged by fsync on 2 of 3"
    );
    assert_eq!(ask("INSERT INTO t VALUES (1), (2), (3)")["job"], inserted["job"]);
    let [head, job] = [&created, &inserted].map(|answer| answer["job"].as_str().unwrap());
    let coordinator = cluster.json(&["status", job])["coordinator"].take();
    let all = ["node-1", "node-2", "node-3", "node-4"];
    cluster.kill_together(&all);
    all.into_iter().filter(|node| coordinator != *node).for_each(|node| cluster.start(node));

    assert_eq!(cluster.json(&["status", job])["state"], "done");
    assert_eq!(
        cluster.json(&["result", job, "--out", cluster.path("out").to_str().unwrap()])["receipt"],
        inserted["receipt"]
    );
    cluster.cortado(&["verify", job]).run().ok();
    for command in ["status", "delete"] {
        Cortado::at(&cluster.profile(command, "client"), &[command, job])
            .run()
            .exits(2, &["another client"]);
    }
    for stored in [head, job] {
        cluster.cortado(&["delete", stored]).run().exits(2, &["DELETE FROM", "DROP TABLE"]);
    }
    assert_eq!(sql(&cluster, "SELECT sum(n) FROM t"), "13");
    sql(&cluster, "DELETE FROM t WHERE n < 7");
    cluster.cortado(&["delete", job]).run().ok();
    cluster.cortado(&["status", job]).run().exits(3, &["deleted"]);
    assert_eq!(sql(&cluster, "SELECT sum(n) FROM t"), "7");
}

#[test]
fn the_catalog_outlasts_a_torn_sector_on_every_voter() {
    let cluster = Cluster::up(3);
    sql(&cluster, "CREATE TABLE t AS SELECT 7 AS n; CREATE TABLE later (n int)");
    let all = ["node-1", "node-2", "node-3"];
    cluster.kill_together(&all);
    for file in cluster.nodes().iter().map(|node| node.path().join("data/state-catalog")) {
        let mut bytes = fs::read(&file).unwrap();
        bytes[100] ^= 1;
        fs::write(file, bytes).unwrap();
    }
    all.into_iter().for_each(|node| cluster.start(node));
    assert_eq!(sql(&cluster, "INSERT INTO t VALUES (1); SELECT sum(n) FROM t"), "8");
}

fn explain_tells_a_refused_load_from_one_whose_rows_are_stored(cluster: Cluster) {
    fs::write(cluster.path("two.csv"), "n\n1\n2\n").unwrap();
    sql(&cluster, "CREATE TABLE t (n int PRIMARY KEY)");
    let insert = format!("INSERT INTO t FROM '{}'", cluster.path("two.csv").display());
    let stored = cluster.cortado(&["sql", &insert]).run().ok();
    let refused = cluster.cortado(&["sql", &insert]).run().exits(1, &["stored none", "23505"]);
    sql(&cluster, "INSERT INTO t VALUES (3); VACUUM t");
    for (ran, said) in [(stored, "the table 't' has its rows"), (refused, "no table has rows")] {
        let job = ran.stderr.lines().find_map(|line| line.strip_prefix("job ")).unwrap();
        assert!(cluster.cortado(&["explain", job]).run().ok().stdout.contains(said), "{said}");
    }
}

#[test]
fn added_nodes_wait_for_a_first_node_until_a_recovery_gives_it_up() {
    let cluster = Cluster::up(2);
    cluster.local("add").args(&["--count", "2"]).run().ok();
    cluster.local("down").run().ok();
    for node in ["node-1", "node-3", "node-4"] {
        cluster.local("wipe-disk").args(&[node]).run().ok();
        cluster.start(node);
    }
    cluster.cortado(&["sql", "SHOW TABLES", "--timeout", "15"]).run().exits(5, &["first nodes"]);
    assert_eq!(cluster.json(&["recover"])["recovered"], true);
    assert_eq!(sql(&cluster, "CREATE TABLE t AS SELECT 7; FROM t"), "7");
}
