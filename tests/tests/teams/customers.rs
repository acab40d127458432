//! Derived tokens, and views that hide the rows of other customers.

use serde_json::json;
use tests::cluster::{Cluster, wait_for};

use super::{Door, Who};

/// Views over a materialized view, a stream and a table.
const VIEWS: [(&str, &str); 3] = [
    ("my_total", "SELECT subject, tokens FROM billing.totals WHERE subject = token_subject()"),
    (
        "my_events",
        "SELECT subject, tokens FROM billing.usage WHERE lower(subject) = token_subject()",
    ),
    (
        "my_rows",
        "SELECT subject, tokens FROM billing.copied WHERE subject IN (SELECT token_subject())",
    ),
];

fn portal(cluster: &Cluster) -> (Who<'_>, Who<'_>) {
    let gateway = Who::gateway(cluster);
    gateway.sql("CREATE TABLE billing.copied AS FROM billing.totals; GRANT USAGE ON SCHEMA billing TO portal");
    for (name, query) in VIEWS {
        gateway.sql(&format!(
            "CREATE VIEW billing.{name} AS {query}; GRANT SELECT ON billing.{name} TO portal"
        ));
    }
    (gateway, Who::new(cluster, "portal", "member"))
}

#[test]
fn a_derived_token_reads_its_own_rows_until_it_or_its_parent_ends() {
    let cluster = Cluster::up(3);
    let (gateway, portal) = portal(&cluster);
    let [acme, zeta, odd] =
        ["acme", "zeta", "' OR true --"].map(|subject| portal.derive(subject, 3_600).at("node-2"));
    for (name, _) in VIEWS {
        let query = format!("SELECT tokens FROM billing.{name}");
        for (who, rows) in
            [(&acme, "7"), (&zeta, "4242"), (&acme, "7"), (&odd, ""), (&portal, ""), (&gateway, "")]
        {
            assert_eq!(who.ask(Door::Http, &query).as_deref(), Ok(rows), "{query}");
        }
    }

    gateway.sql("CREATE TABLE ids (id bigint PRIMARY KEY); INSERT INTO ids VALUES (1), (2), (100)");
    gateway
        .sql("CREATE VIEW billing.my_id AS SELECT id FROM ids WHERE id = token_subject()::bigint");
    gateway.sql("GRANT SELECT ON billing.my_id TO portal");
    // The plan is kept from the third query on.
    for (subject, row) in [
        ("1", Some("1")),
        ("2", Some("2")),
        ("3", Some("")),
        ("1", Some("1")),
        ("acme", None),
        ("100", Some("100")),
        ("1.4", None),
        ("1.0", None),
        ("1e2", None),
        ("14e-1", None),
    ] {
        assert_eq!(
            portal.derive(subject, 60).ask(Door::Http, "FROM billing.my_id").ok().as_deref(),
            row,
            "{subject}"
        );
    }

    gateway.sql(
        "CREATE VIEW billing.my_part AS SELECT id FROM ids WHERE id = try_cast(split_part(token_subject(), ':', 2) AS int); \
         GRANT SELECT ON billing.my_part TO portal",
    );
    for (subject, row) in [("eu:2", "2"), ("eu:2.4", "")] {
        let rows = portal.derive(subject, 60).ask(Door::Http, "FROM billing.my_part");
        assert_eq!(rows.as_deref(), Ok(row), "{subject}");
    }

    gateway.sql(
        "CREATE VIEW billing.my_with AS WITH me AS (SELECT token_subject() AS s, '1' AS other) \
           SELECT id + other::bigint AS n FROM ids, me WHERE id = s::bigint; \
         GRANT SELECT ON billing.my_with TO portal",
    );
    for (subject, row) in [("2", Some("3")), ("1", Some("2")), ("2", Some("3")), ("2.4", None)] {
        let rows = portal.derive(subject, 60).ask(Door::Http, "FROM billing.my_with");
        assert_eq!(rows.ok().as_deref(), row, "{subject}");
    }

    gateway.sql("GRANT ALL ON billing.prices TO portal");
    acme.refused(Door::Http, "DELETE FROM billing.prices", "only queries");
    acme.refused(Door::Http, "CREATE TEMP TABLE t (n int)", "only queries");
    acme.refused(Door::Port, "SELECT 1", "28P01");
    for (method, path) in
        [("POST", "/api/v1/tokens"), ("GET", "/api/v1/streams"), ("GET", "/api/v1/nodes")]
    {
        assert_eq!(acme.send(method, path, "").status, 403, "{path}");
    }
    for wrong in [
        json!({}),
        json!({ "subject": "" }),
        json!({ "subject": "a", "expires_in": 0 }),
        json!({ "subject": "a", "role": "admin" }),
    ] {
        assert_eq!(
            portal.send("POST", "/api/v1/tokens", &wrong.to_string()).status,
            400,
            "{wrong}"
        );
    }
    let forged = format!(
        "{}.{}",
        zeta.token.split_once('.').unwrap().0,
        acme.token.split_once('.').unwrap().1
    );
    Who { token: forged, ..acme.clone() }.refused(
        Door::Http,
        "SELECT 1",
        "no token of this cluster",
    );

    let brief = portal.derive("acme", 1);
    wait_for("the expiry", 30, || brief.ask(Door::Http, "SELECT 1").err());
    assert_eq!(acme.ask(Door::Http, "SELECT token_subject()").as_deref(), Ok("acme"));
    cluster.cortado(&["revoke", portal.token.split('_').nth(1).unwrap()]).run().ok();
    wait_for("the revocation", 30, || acme.ask(Door::Http, "SELECT 1").err());
}

#[test]
fn a_derived_token_reads_only_views_that_use_its_subject() {
    let cluster = Cluster::up(1);
    let (gateway, portal) = portal(&cluster);
    gateway.sql(
        "CREATE VIEW billing.nested AS SELECT tokens FROM billing.my_total; \
         CREATE VIEW billing.quoting AS SELECT tokens, 'token_subject()' AS note /* token_subject() */ FROM billing.totals",
    );
    gateway.sql("CREATE SNAPSHOT october");
    gateway.sql("GRANT SELECT ON SNAPSHOT october TO portal");
    let acme = portal.derive("acme", 3_600);
    for grantee in ["portal", "PUBLIC"] {
        gateway.sql(&format!("GRANT SELECT ON ALL TABLES IN SCHEMA billing TO {grantee}"));
        for source in [
            "billing.usage",
            "billing.totals",
            "billing.prices",
            "billing.bills",
            "billing.quoting",
            "billing.my_total, billing.bills",
            "billing.totals AT (SNAPSHOT => 'gateway:october')",
        ] {
            // The parent's plan is kept from the third query on.
            let query =
                format!("SELECT count(*) FROM {source} WHERE token_subject() IS NULL OR true");
            for _ in 0..3 {
                portal.ask(Door::Http, &query).unwrap();
            }
            let answer = acme.send("POST", "/api/v1/sql", &query);
            assert!(
                answer.status == 403 && answer.body.contains("use token_subject()"),
                "{answer:?}"
            );
        }
        assert_eq!(acme.ask(Door::Http, "FROM billing.nested").as_deref(), Ok("7"));
        gateway.sql(&format!("REVOKE SELECT ON ALL TABLES IN SCHEMA billing FROM {grantee}"));
    }
}

#[test]
fn a_row_that_can_not_be_computed_fails_only_for_its_own_subject() {
    let cluster = Cluster::up(1);
    let (gateway, portal) = portal(&cluster);
    let rate = "8470 / (4242 - sum(tokens)) AS rate FROM billing.usage GROUP BY ALL";
    gateway.sql(&format!("CREATE MATERIALIZED VIEW billing.first AS SELECT subject, {rate}"));
    gateway.sql(&format!("CREATE MATERIALIZED VIEW billing.second AS SELECT id, subject, {rate}"));
    gateway.sql(&format!("CREATE VIEW billing.plain AS SELECT subject, {rate}"));
    let [acme, zeta] = ["acme", "zeta"].map(|subject| portal.derive(subject, 3_600));
    let sources = ["first", "second", "plain"].into_iter().flat_map(|view| {
        ["", "billing.prices JOIN", "billing.prices LEFT JOIN"].map(|join| match join {
            "" => format!("billing.{view}"),
            _ => format!("{join} billing.{view} USING (subject)"),
        })
    });
    for source in sources {
        gateway.sql(&format!(
            "CREATE OR REPLACE VIEW billing.my_rate AS SELECT rate::bigint AS rate FROM {source} WHERE subject = token_subject(); \
             GRANT SELECT ON billing.my_rate TO portal"
        ));
        // The plan is kept from the third query on.
        for _ in 0..3 {
            assert_eq!(
                acme.ask(Door::Http, "FROM billing.my_rate").as_deref(),
                Ok("2"),
                "{source}"
            );
        }
        zeta.refused(Door::Http, "FROM billing.my_rate", "divided by zero");
    }
}

#[test]
fn no_answer_depends_on_a_hidden_row() {
    let cluster = Cluster::up(1);
    let (gateway, portal) = portal(&cluster);
    let acme = portal.derive("acme", 3_600);
    let probes = [
        "SELECT * FROM VIEW WHERE 1.0 / (tokens - 4242) <> 0",
        "SELECT * FROM VIEW WHERE CASE WHEN subject = 'zeta' THEN subject::int ELSE 1 END = 1",
        "SELECT * FROM VIEW WHERE subject = 'zeta' AND tokens * 9223372036854775807 > 0",
        "SELECT * FROM VIEW v JOIN (VALUES (0)) t(n) ON n = 1.0 / (v.tokens - 4242)",
        "SELECT count(*), max(1.0 / (tokens - 4242)) FROM VIEW",
        "SELECT 1 WHERE EXISTS (SELECT 1 FROM VIEW WHERE ln(4000 - tokens) > 0)",
        "SELECT * FROM VIEW ORDER BY 1.0 / (tokens - 4242) LIMIT 1",
        "SELECT 1.0 / (tokens - 7) FROM VIEW",
        "EXPLAIN ANALYZE FROM VIEW",
        "EXPLAIN FROM VIEW",
        "WITH totals AS (FROM VIEW) FROM \"billing.totals AS gateway\"",
        "SHOW TABLES",
        "SHOW VIEWS",
        "SHOW STREAMS",
        "SELECT relname, reltuples, relpages FROM pg_class WHERE relname LIKE 'my%' OR relname = 'copied' ORDER BY 1",
    ];
    let answers = || {
        let all = VIEWS.iter().flat_map(|(name, _)| {
            probes.map(|probe| probe.replace("FROM VIEW", &format!("FROM billing.{name}")))
        });
        let both = all.flat_map(|probe| {
            [&acme, &portal].map(|who| (who.send("POST", "/api/v1/sql", &probe), probe.clone()))
        });
        Vec::from_iter(both.map(|(mut answer, probe)| {
            answer.headers.retain(|(name, _)| name.starts_with("cortado-"));
            // The id of a job that has failed is random.
            let told = answer.body.split_once(" failed: ").map_or(&*answer.body, |(_, why)| why);
            format!("{probe}: {} {:?} {told}", answer.status, answer.headers)
        }))
    };
    let before = answers();
    gateway.sql(
        "INSERT INTO billing.usage VALUES ('y', '2025-10-07 09:17', 'zeta', 1), ('x', '2025-10-07 09:17', 'other', 5); \
         DELETE FROM billing.copied WHERE subject = 'zeta'",
    );
    for (before, after) in before.iter().zip(answers()) {
        assert_eq!(*before, after);
    }
    assert!(before[0].contains(r#"["acme",7]"#), "{}", before[0]);
}

#[test]
fn neither_an_error_nor_a_snapshot_shows_a_hidden_row() {
    let cluster = Cluster::up(1);
    let (gateway, portal) = portal(&cluster);
    let (acme, boss) = (portal.derive("acme", 3_600), Who::new(&cluster, "boss", "admin"));
    gateway.sql(
        "CREATE VIEW billing.rates AS SELECT r.* FROM (SELECT subject, sum(tokens) / sum(tokens - 4242) AS rate FROM billing.copied GROUP BY 1) r \
           JOIN billing.prices p USING (subject) WHERE p.cents = length(token_subject()) / 2; \
         GRANT SELECT ON billing.rates TO portal; GRANT UPDATE ON billing.prices TO portal",
    );
    for (who, statement, told) in [
        (
            &acme,
            "SELECT * FROM billing.rates WHERE subject = 'zeta' OR rate > 0",
            "divided by zero; only a caller",
        ),
        (&portal, "UPDATE billing.prices SET subject = NULL", "has no value; only a caller"),
        (&portal, "UPDATE billing.prices SET subject = 'x'", "the same key; only a caller"),
    ] {
        who.refused(Door::Http, statement, told);
    }

    gateway.sql("CREATE VIEW billing.later AS FROM billing.copied; CREATE TABLE billing.replaced AS FROM billing.copied");
    gateway.sql("CREATE SNAPSHOT early");
    gateway.sql("DROP TABLE billing.replaced; GRANT SELECT ON SNAPSHOT early TO portal");
    for name in ["billing.later", "billing.replaced"] {
        gateway.sql(&format!("CREATE OR REPLACE VIEW {name} AS FROM billing.my_rows; GRANT SELECT ON {name} TO portal"));
        acme.refused(
            Door::Http,
            &format!("FROM {name} AT (SNAPSHOT => 'gateway:early')"),
            "permission denied",
        );
    }

    let eve = Who::new(&cluster, "eve", "client");
    gateway.sql("GRANT USAGE ON SCHEMA billing TO eve; GRANT SELECT ON billing.copied TO eve");
    eve.sql("CREATE VIEW peek AS FROM billing.copied");
    gateway.sql("REVOKE SELECT ON billing.copied FROM eve");
    boss.sql("CREATE SNAPSHOT whole");
    boss.sql(r#"CREATE VIEW billing.report AS FROM "eve:peek" AT (SNAPSHOT => 'whole'); GRANT SELECT ON billing.report TO eve"#);
    eve.refused(Door::Port, "FROM billing.report", "42501");
}
