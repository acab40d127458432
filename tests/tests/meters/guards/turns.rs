//! One name can't take the threads, the turns or the files of the others.

use serde_json::json;

use super::{CANCELLED, Team, prompt};

/// Each match makes it read the rest of its text.
const QUADRATIC: &str = "'.*[^A-Z]|[A-Z]'";

fn code(error: Option<(String, String)>) -> String {
    error.expect("the statement fails").0
}

#[test]
fn posts_views_and_other_owners_go_on_beside_costly_tasks_which_end_with_their_jobs() {
    let team = Team::up();
    let (meter, cluster) = (&team.meter, &team.meter.cluster);
    let line = format!("{}\n", "A".repeat(900_000));
    meter.write("long.csv", &format!("s\n{}", line.repeat(8)));
    let upload =
        meter.sql(&format!("SELECT sum(regexp_count(s, {QUADRATIC})) FROM 'long.csv'")).spawn();
    let mut eve = team.connect("eve", "client");
    assert_eq!(
        eve.query(
            "CREATE TABLE t AS SELECT repeat('A', 900000) || x AS s FROM generate_series(1, 9) x"
        )
        .error,
        None
    );
    eve.begin(&format!("SELECT sum(regexp_count(s, {QUADRATIC})) FROM t"));
    team.await_busy();

    meter.post(&[prompt(1, "11-30T21:05", "acme", 5)]);
    assert_eq!(meter.rows("SELECT tokens FROM hourly"), json!([[5]]));
    let mut bob = team.connect("bob", "client");
    bob.query("CREATE TABLE u AS SELECT x, md5(x::text) AS s FROM generate_series(1, 200000) x");
    assert_eq!(bob.query("SELECT count(DISTINCT s) FROM u").rows, ["200000"]);

    drop((eve, upload.kill()));
    for job in cluster.http("node-1").get("/api/v1/jobs").json().as_array().unwrap() {
        if job["state"] != "done" && job["job"] != meter.job() {
            cluster.cortado(&["cancel", job["job"].as_str().unwrap()]).run().ok();
        }
    }
    team.await_idle();
}

#[test]
fn a_timeout_stops_the_work_on_one_value() {
    let team = Team::up();
    let mut rita = team.connect("rita", "reader");
    rita.query("SET statement_timeout = 200");
    for call in [
        format!("regexp_count(repeat('A', 1000000), {QUADRATIC})"),
        "repeat('A', 3000000) ~ '(A{1,99}){1,99}[^A]'".to_owned(),
        "trim(repeat('A', 3000000), repeat('B', 3000000) || 'A')".to_owned(),
    ] {
        assert_eq!(code(rita.query(&format!("SELECT {call}")).error), CANCELLED, "{call}");
    }
    team.await_idle();
}

#[test]
fn connections_that_wait_for_their_clients_hold_no_turn() {
    let team = Team::up();
    let mut waiting = Vec::new();
    for name in ["ann", "bob", "eve"] {
        let token = team.meter.cluster.token(name, "client");
        team.log_in(name, &token).query("CREATE TABLE t (n bigint, s text)");
        for _ in 0..12 {
            let mut copying = team.log_in(name, &token);
            copying.begin("COPY t FROM STDIN");
            copying.skip_to(b'G');
            waiting.push(copying);
        }
    }
    let values = Vec::from_iter(
        (0..20_000).map(|n| format!("({n}, 'some text that makes the row longer')")),
    );
    let insert = format!("INSERT INTO t VALUES {}", values.join(","));
    let [mut reading, mut writing] = ["ann"; 2].map(|name| team.connect(name, "client"));
    reading.begin(&format!("{insert}; SELECT repeat('x', 1000) FROM generate_series(1, 50000)"));
    reading.skip_to(b'D');
    writing.query("CREATE TABLE u (n bigint, s text)");
    assert_eq!(writing.query(&insert.replacen(" t ", " u ", 1)).tags, ["INSERT 0 20000"]);
    assert_eq!(reading.answer("").rows.len(), 49_999);
    for mut copying in waiting {
        assert_eq!(copying.end_copy("1\ta\n").tags, ["COPY 1"]);
    }
}

#[test]
fn more_large_inserts_than_a_name_has_turns_all_end() {
    let team = Team::up();
    let token = team.meter.cluster.token("ann", "client");
    let mut ports = [(); 12].map(|()| team.log_in("ann", &token));
    ports[0].query("CREATE TABLE t (n bigint, s text)");
    let values = Vec::from_iter((0..3000).map(|n| format!("({n}, '{}')", "z".repeat(300))));
    let insert = format!("INSERT INTO t VALUES {}", values.join(","));
    std::thread::scope(|scope| {
        for port in &mut ports {
            scope.spawn(|| assert_eq!(port.query(&insert).tags, ["INSERT 0 3000"]));
        }
    });
    assert_eq!(ports[0].query("SELECT count(*) FROM t").rows, ["36000"]);
}

#[test]
fn prepared_statements_and_cursors_count_against_the_share_of_their_name() {
    let team = Team::up();
    let token = team.meter.cluster.token("rita", "reader");
    let wide =
        format!("SELECT {} FROM (SELECT 1 AS {}) s", ["*"; 100].join(","), "a".repeat(30_000));
    let (mut full, mut refusal) = (Vec::new(), String::new());
    while !refusal.contains("share of this node's memory") {
        assert!(full.len() < 20, "{refusal}");
        let mut port = team.log_in("rita", &token);
        refusal = (0..).find_map(|name| port.prepare(&format!("s{name}"), &wide).error).unwrap().1;
        full.push(port);
    }
    let mut cursors = team.log_in("rita", &token);
    assert_eq!(cursors.execute("SELECT $1::bigint", &["1"]).rows, ["1"]);
    assert_eq!(team.connect("bob", "reader").prepare("s", &wide).error, None);
    full.iter_mut().for_each(|port| drop(port.query("DEALLOCATE ALL")));
    assert_eq!(cursors.prepare("s", &wide).error, None);
    team.assert_peak_below(512);
}
