//! Commands tell a newcomer where things are, and what has gone wrong.

use std::path::Path;

use tests::cluster::{Cluster, Coffee, Cortado, Postgres, Shape, path_text, program};

use crate::terminal::on_a_terminal;

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        run_says_where_its_reports_are,
        streams_are_named_where_users_look_for_them,
        the_prompt_lists_and_describes_like_psql
    ]
);

fn sql(cluster: &Cluster, statements: &str) -> Cortado {
    cluster.cortado(&["sql", statements])
}

const OBJECTS: &str =
    "CREATE STREAM usage (id text PRIMARY KEY, time timestamp, tokens bigint) WITH (time = 'time');
    CREATE MATERIALIZED VIEW total AS SELECT sum(tokens) AS tokens FROM usage;
    CREATE TABLE prices (cents bigint); CREATE VIEW dear AS SELECT * FROM prices WHERE cents > 9";

#[test]
fn local_up_ends_with_a_page_and_a_line_for_psql_that_work() {
    let cluster = Cluster::empty();
    let up = cluster.local("up").args(&["--nodes", "2"]).run().ok();
    let said = Vec::from_iter(up.stderr.lines());
    let [.., page, psql] = said[..] else { panic!("{said:?}") };
    let address = |port: &str| cluster.cortado(&["nodes", "--address", port]).run().ok().stdout;
    let http = cluster.http("node-1");
    assert_eq!(
        (page.split_once("#token=cortado_").unwrap().0, address("http")),
        (&*format!("page: http://{}/", http.addr()), format!("{}\n", http.addr()))
    );
    assert_eq!(http.get("/").status, 200);

    // The function stands in for psql, which the tests of drivers run.
    let script =
        format!("psql() {{ echo \"$PGPASSWORD $1\"; }}; {}", psql.strip_prefix("psql: ").unwrap());
    let path =
        format!("{}:{}", program().parent().unwrap().display(), std::env::var("PATH").unwrap());
    sql(&cluster, "CREATE TABLE t AS SELECT 7 AS n").run().ok();
    for _again in 0..2 {
        let given =
            Cortado::of(Path::new("bash"), &["-c", &script]).env("PATH", &path).run().ok().stdout;
        let ((token, url), port) = (given.trim().split_once(' ').unwrap(), address("postgres"));
        assert_eq!(url, format!("postgresql://local@{}/cortado", port.trim()));
        let mut session = Postgres::log_in(port.trim().parse().unwrap(), "local", token).unwrap();
        assert_eq!(session.query("SELECT n FROM t").rows, ["7"]);
    }
}

#[test]
fn a_drained_node_gives_no_address_and_stays_down_when_others_are_added() {
    let cluster = Cluster::up(4);
    cluster.cortado(&["drain", "node-1"]).run().ok();
    cluster.await_end("node-1");
    let added = cluster.local("add").args(&["--json"]).run().ok().json();
    assert_eq!(
        (&added["started"], &added["durability"]["nodes"]),
        (&serde_json::json!(["node-5"]), &4.into())
    );
    assert!(!cluster.is_running("node-1"));
    let ports =
        Vec::from_iter(cluster.nodes()[1..].iter().map(|node| node.pg_addr().unwrap().to_string()));
    let all = ["nodes", "--address", "postgres", "--all"];
    assert_eq!(cluster.cortado(&all).run().ok().stdout, ports.join(",") + "\n");
    assert_eq!(cluster.json(&all[..3]), serde_json::json!({ "addresses": [ports[0]] }));
}

fn run_says_where_its_reports_are(cluster: Cluster) {
    let (data, job) = (Coffee::new(Shape::TINY), cluster.job_id(1));
    let run = cluster.cortado(&["run", "coffee", "--data", &path_text(data.dir()), "--job", &job]);
    run.run().exits(0, &[&format!("`cortado result {job} --out DIR`")]);
    let out = path_text(&cluster.path("out"));
    let fetched = cluster
        .cortado(&["result", &job, "--out", &out])
        .run()
        .exits(0, &[&format!("written to {out}")]);
    assert!(!fetched.stderr.contains("--out DIR"), "{}", fetched.stderr);
}

fn streams_are_named_where_users_look_for_them(cluster: Cluster) {
    sql(&cluster, OBJECTS).run().ok();
    let status = || cluster.cortado(&["events", "status"]).run();
    let only = status().ok().stdout;
    assert!(only.starts_with("the stream usage runs\nevents: "), "{only}");
    let tables =
        sql(&cluster, "SHOW TABLES").run().exits(0, &["SHOW STREAMS lists the streams: usage"]);
    assert_eq!(tables.stdout.lines().count(), 2, "{}", tables.stdout);
    sql(&cluster, "CREATE STREAM calls (id text PRIMARY KEY, time timestamp DEFAULT now())")
        .run()
        .ok();
    status().exits(3, &["there is no stream 'events'", "--stream: calls, usage"]);
}

fn the_prompt_lists_and_describes_like_psql(cluster: Cluster) {
    sql(&cluster, OBJECTS).run().ok();
    let [prices, dear, total, usage] =
        ["prices,table", "dear,view", "total,materialized view", "usage,stream"]
            .map(|row| format!("public,{row},local\n"));
    for (command, rows) in [
        ("\\d", [&*dear, &prices, &total, &usage].concat()),
        ("\\dt", prices + &usage),
        ("\\dv", dear),
        ("\\dm", total),
        ("\\d public.us*", usage),
    ] {
        assert_eq!(
            sql(&cluster, command).run().ok().stdout,
            format!("schema,name,type,owner\n{rows}"),
            "{command}"
        );
    }
    let Some(typed) = on_a_terminal(&cluster, "sql", "\\dm\n\\d prices\n\\q\n") else { return };
    let shown = typed.ok().stdout;
    assert!(shown.contains("materialized view") && shown.contains("cents"), "{shown}");
}

#[test]
fn a_failing_expression_is_blamed_on_its_own_cause() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(
        folder.path().join("a.csv"),
        "day,n,big\n2025-01-31,1,1\nsoon,0,9223372036854775807\n",
    )
    .unwrap();
    let causes = [
        ("day::date", "no valid date or time"),
        ("10.0 / n", "divides by zero"),
        ("big * 2", "too large"),
        ("(CASE n WHEN 0 THEN day END)::bigint", "can't be converted"),
    ];
    for (expression, cause) in causes {
        // A file's rows are computed while it is read, and groups afterwards.
        for rows in
            ["'a.csv'", "(SELECT max(day) AS day, min(n) AS n, max(big) AS big FROM 'a.csv')"]
        {
            let query = Cortado::new(&["sql", &format!("SELECT {expression} FROM {rows}")]);
            let said = query
                .args(&["--data", &path_text(folder.path()), "--types", "day=text"])
                .run()
                .stderr;
            let blamed = Vec::from_iter(
                causes.iter().map(|(_, cause)| *cause).filter(|cause| said.contains(cause)),
            );
            assert!(
                blamed == [cause] && said.contains("zero") == cause.contains("zero"),
                "{expression}: {said}"
            );
        }
    }
}
