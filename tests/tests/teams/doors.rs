//! Each role at each door, with each kind of object.

use serde_json::json;
use tests::cluster::Cluster;

use super::{DOORS, Door, Who};

/// Each caller by a letter: the owner, an admin, a reader, a client and a member with grants, and both without.
const CALLERS: [(char, &str, &str); 6] = [
    ('a', "boss", "admin"),
    ('r', "rita", "reader"),
    ('C', "finance", "client"),
    ('M', "dashboard", "member"),
    ('c', "eve", "client"),
    ('m', "mallory", "member"),
];

/// A statement, its rows if it has some, and who may send it.
const STATEMENTS: [(&str, Option<&str>, &str); 22] = [
    ("SELECT sum(cents) FROM billing.prices", Some("5"), "oarCM"),
    ("SELECT sum(tokens) FROM billing.usage", Some("4249"), "oaCM"),
    ("SELECT tokens FROM billing.totals WHERE subject = 'acme'", Some("7"), "oarCM"),
    ("SELECT sum(cents) FROM cortado.billing.bills", Some("12740"), "oarCM"),
    ("SET search_path = billing, public; SELECT count(*) FROM bills", Some("2"), "oarCM"),
    ("SELECT count(*) FROM billing.prices AT (SNAPSHOT => 'gateway:october')", Some("2"), "oarCM"),
    ("SELECT n FROM \"gateway:shared\"", Some("1"), "oarCM"),
    ("SELECT n FROM \"gateway:secret\"", Some("2"), "oar"),
    ("SELECT n FROM billing.private", Some("3"), "oar"),
    (
        "SELECT count(*) FROM hop(billing.usage, time, INTERVAL '1 hour', INTERVAL '2 hours')",
        Some("4"),
        "oaCM",
    ),
    ("BEGIN; SELECT n FROM \"gateway:shared\" FOR UPDATE; COMMIT", None, "oa"),
    ("DESCRIBE billing.private", None, "oar"),
    ("INSERT INTO billing.prices VALUES ('new', 0) ON CONFLICT DO NOTHING", None, "oaCM"),
    ("UPDATE billing.prices SET cents = 0 WHERE subject = 'new'", None, "oaCM"),
    ("DELETE FROM billing.prices WHERE subject = 'new'", None, "oaCM"),
    (
        "INSERT INTO billing.usage VALUES ('a', '2025-10-07 09:15', 'acme', 7) ON CONFLICT DO NOTHING",
        None,
        "oaCM",
    ),
    ("BEGIN; UPDATE billing.private SET n = 3; COMMIT", None, "oa"),
    ("CREATE TABLE billing.own (n int); DROP TABLE billing.own", None, "oaCM"),
    ("CREATE TABLE own (n int); DROP TABLE own", None, "oaCc"),
    (
        "ALTER TABLE billing.prices ADD COLUMN note text; ALTER TABLE billing.prices DROP COLUMN note",
        None,
        "oa",
    ),
    ("GRANT SELECT ON billing.private TO nobody", None, "oa"),
    ("CREATE ROLE passing; DROP ROLE passing", None, "a"),
];

/// A request over HTTP, and who may send it.
const REQUESTS: [(&str, &str, &str); 10] = [
    ("POST", "streams/billing.usage/events", "oaCM"),
    ("GET", "streams/billing.usage/status", "oarCM"),
    ("GET", "streams/billing.usage/billing.totals", "oarCM"),
    ("GET", "streams/billing.usage/billing.hidden", "oar"),
    ("GET", "streams/billing.usage/deadletter.validation", "oarCM"),
    ("GET", "streams/billing.usage/dead/ID", "oarCM"),
    ("GET", "jobs", "oarCc"),
    ("GET", "log", "oarCc"),
    ("GET", "datasets", "oaCc"),
    ("POST", "tokens", "Mm"),
];

fn team(cluster: &Cluster) -> Vec<(char, Who<'_>)> {
    let gateway = Who::gateway(cluster);
    let all =
        Vec::from_iter(CALLERS.map(|(letter, name, role)| (letter, Who::new(cluster, name, role))));
    all[0].1.sql("CREATE ROLE staff; GRANT staff TO dashboard");
    for statement in [
        "CREATE TABLE shared AS SELECT 1 AS n; CREATE TABLE secret AS SELECT 2 AS n",
        "CREATE SNAPSHOT october",
        "GRANT ALL ON SCHEMA billing TO finance, staff; GRANT ALL ON ALL TABLES IN SCHEMA billing TO finance, staff",
        "GRANT SELECT ON shared TO finance, staff; GRANT SELECT ON SNAPSHOT october TO finance, staff",
        "CREATE TABLE billing.private AS SELECT 3 AS n",
        "CREATE MATERIALIZED VIEW billing.hidden AS SELECT count(*) AS n FROM billing.usage",
    ] {
        gateway.sql(statement);
    }
    [('o', gateway)].into_iter().chain(all).collect()
}

/// Each combination that differs from the table.
fn surprises(team: &[(char, Who<'_>)], door: Door) -> Vec<String> {
    let mut found = Vec::new();
    for (statement, rows, allowed) in STATEMENTS {
        for (letter, who) in team {
            let outcome = who.ask(door, statement);
            let refusals = [
                "permission denied",
                "must be owner",
                "takes the role",
                "there is no table",
                "there is no snapshot",
            ];
            let is_right = match &outcome {
                Ok(got) => allowed.contains(*letter) && rows.is_none_or(|rows| rows == got),
                Err(why) => {
                    !allowed.contains(*letter) && refusals.iter().any(|text| why.contains(text))
                }
            };
            found.extend((!is_right).then(|| format!("{}: {statement}: {outcome:?}", who.name)));
        }
    }
    found
}

#[test]
fn each_role_gets_what_it_may_at_each_door() {
    let cluster = Cluster::up(1);
    let team = team(&cluster);
    for door in DOORS {
        let found = surprises(&team, door);
        assert!(found.is_empty(), "by {door:?}: {found:#?}");
    }

    let owner = &team[0].1;
    let _ = owner
        .send("POST", "/api/v1/streams/billing.usage/events", r#"{"id": "bad", "time": "never"}"#)
        .receipt();
    let letter = tests::cluster::wait_for("a dead letter", 30, || {
        let rows =
            owner.send("GET", "/api/v1/streams/billing.usage/deadletter.validation", "").body;
        Some(rows.split_once(r#""dead_id":""#)?.1.split_once('"')?.0.to_owned())
    });
    for (method, path, allowed) in REQUESTS {
        let body = match path {
            "tokens" => json!({ "subject": "acme" }),
            _ => {
                json!({ "id": "a", "time": "2025-10-07T09:15:00Z", "subject": "acme", "tokens": 7 })
            }
        };
        let body = if method == "POST" { body.to_string() } else { String::new() };
        for (initial, who) in &team {
            let answer =
                who.send(method, &format!("/api/v1/{}", path.replace("ID", &letter)), &body);
            let expected = if allowed.contains(*initial) { 200 } else { 403 };
            assert_eq!(answer.status, expected, "{}: {path}: {}", who.name, answer.body);
        }
    }

    let relations = "SELECT string_agg(relname, ' ' ORDER BY relname) FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace \
                     WHERE nspname = 'billing' AND relkind <> 'i'";
    for (letter, who) in &team {
        let (listed, views) = match letter {
            'o' | 'a' | 'r' => (
                "bills hidden prices private totals usage",
                json!([["billing.totals", "billing.hidden"]]),
            ),
            'C' | 'M' => ("bills prices totals usage", json!([["billing.totals"]])),
            _ => ("\\N", json!([])),
        };
        assert_eq!(who.sql(relations), listed, "{}", who.name);
        let streams = who.send("GET", "/api/v1/streams", "").json();
        assert_eq!(
            json!(Vec::from_iter(
                streams.as_array().unwrap().iter().map(|stream| &stream["views"])
            )),
            views,
            "{}",
            who.name
        );
    }

    let token = cluster
        .cortado(&["init", "token", "shop", "--role", "publisher", "--stream", "billing.usage"])
        .run()
        .ok();
    let shop =
        Who { name: "shop", token: format!("Bearer {}", token.stdout.trim()), ..owner.clone() };
    let event =
        json!({ "id": "b", "time": "2025-10-07T09:17:00Z", "subject": "acme", "tokens": 1 })
            .to_string();
    let _ = shop.send("POST", "/api/v1/streams/billing.usage/events", &event).json();
    shop.refused(Door::Http, "SELECT 1", "only posts events");
    assert_eq!(owner.sql("SELECT sum(tokens) FROM billing.totals"), "4250");
}

#[test]
fn a_revocation_holds_for_the_next_statement_at_each_node() {
    let cluster = Cluster::up(3);
    let (gateway, dashboard) = (Who::gateway(&cluster), Who::new(&cluster, "dashboard", "member"));
    gateway.sql("GRANT USAGE ON SCHEMA billing TO dashboard");
    let (query, output) = (
        "SELECT cents FROM billing.bills WHERE subject = 'acme'",
        "/api/v1/streams/billing.usage/billing.totals",
    );
    for node in ["node-2", "node-3"] {
        let dashboard = dashboard.at(node);
        gateway.sql("GRANT SELECT ON billing.bills, billing.totals TO dashboard");
        let mut open = dashboard.connect().unwrap();
        assert_eq!(open.query(&format!("BEGIN; {query}")).rows, ["14"]);
        let mut follower =
            cluster.http(node).events_with(output, &[("Authorization", &dashboard.token)]);
        assert!(follower.next().is_some());
        for door in DOORS {
            assert_eq!(dashboard.ask(door, query).as_deref(), Ok("14"));
        }

        gateway.sql("REVOKE SELECT ON billing.bills, billing.totals FROM dashboard");
        assert_eq!(open.query(query).error.unwrap().0, "42501");
        assert_eq!(dashboard.send("GET", output, "").status, 403);
        for door in DOORS {
            dashboard.refused(door, query, "permission denied for view billing.bills");
        }
        assert!(follower.count() <= 2, "the node ends the rows");
    }
}

#[test]
fn the_command_uses_grants_in_transactions_and_beside_its_files() {
    let cluster = Cluster::up(1);
    let (gateway, finance) = (Who::gateway(&cluster), Who::new(&cluster, "finance", "client"));
    gateway.sql("GRANT USAGE ON SCHEMA billing TO finance; GRANT SELECT, UPDATE ON billing.prices TO finance");
    finance.sql("CREATE TABLE raises (cents bigint)");
    let raise = |end: &str| {
        let script = format!(
            "BEGIN; INSERT INTO raises VALUES (1); UPDATE billing.prices SET cents = cents + (SELECT count(*) FROM raises); {end}"
        );
        finance.ask(Door::Command, &script)
    };
    raise("ROLLBACK").unwrap();
    raise("DELETE FROM billing.prices; COMMIT").unwrap_err();
    raise("COMMIT").unwrap();
    assert_eq!(
        finance.sql("SELECT sum(cents), (SELECT count(*) FROM raises) FROM billing.prices"),
        "7,1"
    );

    let long =
        "SELECT n, repeat('x', 100) FROM generate_series(1, 5000) g(n), billing.prices ORDER BY n";
    assert_eq!(finance.ask(Door::Command, long), finance.ask(Door::Http, long));

    let file = cluster.path("prices.csv");
    std::fs::write(&file, "subject,cents\nacme,10\nnew,20\n").unwrap();
    let with_file = |sql: &str| sql.replace("FILE", &format!("'{}'", file.display()));
    let joined = with_file(
        "SELECT sum(own.cents * f.cents) FROM billing.prices own JOIN FILE f USING (subject)",
    );
    assert_eq!(finance.ask(Door::Command, &joined).unwrap(), "30");
    let insert = with_file("INSERT INTO billing.prices FROM FILE ON CONFLICT DO NOTHING");
    finance.refused(Door::Command, &insert, "permission denied");
    gateway
        .sql("GRANT INSERT ON billing.prices TO finance; GRANT SELECT ON billing.bills TO finance");
    finance.refused(Door::Command, &insert, "a table of another owner");
    gateway.ask(Door::Command, &insert).unwrap();
    assert_eq!(finance.sql("SELECT count(*), sum(cents) FROM billing.prices"), "3,27");

    // The job of such a statement would show the rows behind the view.
    let hidden = "rows that you may not read";
    finance.refused(Door::Command, &with_file("FROM billing.bills, FILE"), hidden);
    finance.command(&["sql", "FROM billing.bills", "--detach"]).run().exits(2, &[hidden]);
    std::fs::write(cluster.path("bills.sql"), "COPY (FROM billing.bills) TO 'bills.csv'").unwrap();
    let [plan, data, out] =
        ["bills.sql", "", "out"].map(|name| cluster.path(name).display().to_string());
    finance.command(&["run", &plan, "--data", &data, "--out", &out]).run().exits(2, &[hidden]);
}

#[test]
fn a_script_that_is_too_long_for_a_node_is_refused_with_its_limit() {
    let cluster = Cluster::up(1);
    let (gateway, finance) = (Who::gateway(&cluster), Who::new(&cluster, "finance", "member"));
    gateway.sql("GRANT USAGE ON SCHEMA billing TO finance; GRANT ALL ON billing.prices TO finance");
    let (file, prices) = (finance.profile.join("long.sql"), "SELECT count(*) FROM billing.prices");
    let (rows, before) = (format!("('{}', 1), ", "x".repeat(1 << 10)), finance.sql(prices));
    let insert = format!("INSERT INTO billing.prices VALUES {}('y', 1);", rows.repeat(10 << 10));
    std::fs::write(&file, insert.repeat(2)).unwrap();
    let said = finance.command(&["sql", "-f", file.to_str().unwrap()]).run();
    assert!(said.stderr.contains("a script has at most 20 MiB"), "{}", said.stderr);
    assert_eq!(finance.sql(prices), before);
}

#[test]
fn the_schema_before_a_column_chooses_among_tables_of_one_name() {
    let cluster = Cluster::up(1);
    let ann = Who::new(&cluster, "ann", "client");
    ann.sql(
        "CREATE SCHEMA a; CREATE SCHEMA b; CREATE TABLE a.t (id int); CREATE TABLE b.t (id int); CREATE TABLE t (id int); \
         INSERT INTO a.t VALUES (1), (2), (3); INSERT INTO b.t VALUES (1); INSERT INTO t VALUES (2)",
    );
    for (statement, rows) in [
        ("SELECT a.t.id, b.t.* FROM a.t JOIN b.t ON a.t.id > b.t.id ORDER BY 1", "2,1 3,1"),
        ("SELECT id FROM a.t WHERE EXISTS (SELECT 1 FROM t WHERE t.id = cortado.a.t.id)", "2"),
        ("SELECT count(*) FROM t WHERE EXISTS (SELECT 1 FROM b.t WHERE b.t.id = public.t.id)", "0"),
        ("SET search_path = b; SELECT b.t.id FROM t", "1"),
        (
            "DELETE FROM a.t WHERE EXISTS (SELECT 1 FROM b.t WHERE b.t.id = a.t.id) RETURNING a.t.id",
            "1",
        ),
        ("DELETE FROM a.t WHERE EXISTS (SELECT 1 FROM t WHERE t.id = a.t.id) RETURNING id", "2"),
    ] {
        assert_eq!(ann.sql(statement), rows, "{statement}");
    }
    ann.refused(Door::Port, "SELECT a.t.id FROM b.t", "42P01");
    ann.refused(
        Door::Port,
        "SET search_path = b; DELETE FROM a.t WHERE EXISTS (SELECT 1 FROM t WHERE t.id = a.t.id)",
        "42702",
    );
}
