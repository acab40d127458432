//! Grants outlast moves, restarts and restores, and `cortado_changes` tells of them.

use tests::cluster::{Cluster, path_text, wait_for};

use super::{Door, Who};

const BILL: &str = "SELECT cents FROM billing.bills WHERE subject = 'acme'";

#[test]
fn a_restored_cluster_has_the_schemas_the_roles_the_grants_and_their_record() {
    let cluster = Cluster::up(3);
    let (gateway, boss) = (Who::gateway(&cluster), Who::new(&cluster, "boss", "admin"));
    boss.sql("CREATE ROLE analysts; GRANT analysts TO dashboard; ALTER TABLE billing.prices OWNER TO finance");
    boss.sql("GRANT SELECT ON billing.prices TO gateway; GRANT USAGE ON SCHEMA billing TO finance");
    gateway.sql("GRANT USAGE ON SCHEMA billing TO analysts; GRANT SELECT ON billing.bills, billing.totals TO analysts");
    cluster.kill("node-3");
    let changes = "SELECT who, action, object FROM cortado_changes ORDER BY version, action";
    let recorded = boss.sql(changes);
    for change in [
        "gateway,CREATE STREAM,billing.usage",
        "boss,CREATE ROLE,analysts",
        "boss,GRANT,billing.prices",
        ",CREATE TOKEN,boss",
    ] {
        assert_eq!(recorded.matches(change).count(), 1, "{change} in {recorded}");
    }
    gateway.refused(Door::Http, changes, "permission denied");
    let (grants, target) = (boss.sql("SHOW GRANTS"), path_text(&cluster.path("backups")));
    cluster.cortado(&["backup", "create", &target]).run().ok();
    assert_eq!(boss.sql(changes), recorded);

    let other = Cluster::up(1);
    other.cortado(&["backup", "restore", &target]).run().ok();
    let [boss, dashboard, finance] =
        [("boss", "admin"), ("dashboard", "member"), ("finance", "member")]
            .map(|(name, role)| Who::new(&other, name, role));
    assert_eq!(boss.sql("SHOW GRANTS"), grants);
    assert_eq!(boss.sql(changes).matches("boss,CREATE ROLE,analysts").count(), 1);
    finance.sql("UPDATE billing.prices SET cents = 10");
    other.kill("node-1");
    other.start("node-1");
    assert_eq!(
        wait_for("the node to answer", 30, || dashboard.ask(Door::Command, BILL).ok()),
        "70"
    );
    assert_eq!(dashboard.sql("SELECT count(*) FROM billing.totals"), "2");
    dashboard.refused(Door::Port, "FROM billing.prices", "42501");

    boss.sql("DROP STREAM billing.usage CASCADE");
    boss.sql(
        "DROP SCHEMA billing CASCADE; DROP ROLE analysts; CREATE SCHEMA billing AUTHORIZATION eve",
    );
    other
        .cortado(&["backup", "restore", &target, "--only", "billing.prices"])
        .run()
        .exits(0, &["belongs to 'eve' now"]);
    assert_eq!(boss.sql("SELECT count(*) FROM pg_auth_members"), "0");
}

#[test]
fn a_meter_of_one_client_moves_into_a_schema_and_goes_on_counting() {
    let cluster = Cluster::up(1);
    let [gateway, dashboard] = [("gateway", "client"), ("dashboard", "member")]
        .map(|(name, role)| Who::new(&cluster, name, role));
    for statement in &super::METER[1..] {
        gateway.sql(&statement.replace("billing.", ""));
    }
    gateway.sql("GRANT SELECT ON bills, totals TO dashboard; CREATE SCHEMA billing; GRANT USAGE ON SCHEMA billing TO dashboard");
    gateway.sql("CREATE MATERIALIZED VIEW cost WITH (tables = 'frozen') AS SELECT sum(tokens * cents) AS cents FROM usage JOIN prices USING (subject)");
    let notices = gateway.connect().unwrap().query("ALTER TABLE prices SET SCHEMA billing").notices;
    assert!(notices.concat().contains("'cost' keeps its copy of 'prices'"), "{notices:?}");
    for moved in ["STREAM usage", "MATERIALIZED VIEW totals", "VIEW bills"] {
        gateway.ask(Door::Command, &format!("ALTER {moved} SET SCHEMA billing")).unwrap();
    }
    let event = r#"{"id": "b", "time": "2025-10-07T09:17:00Z", "subject": "acme", "tokens": 1}"#;
    let _ = gateway.send("POST", "/api/v1/streams/billing.usage/events", event).json();
    assert_eq!(
        (dashboard.sql(BILL), dashboard.sql("SELECT sum(tokens) FROM billing.totals")),
        ("16".into(), "4250".into())
    );

    gateway.refused(Door::Port, "DROP SCHEMA billing", "2BP01");
    gateway.sql("DROP STREAM billing.usage CASCADE");
    gateway.sql("DROP SCHEMA billing CASCADE");
    assert_eq!(
        ["TABLES", "VIEWS", "GRANTS"].map(|what| gateway.sql(&format!("SHOW {what}"))),
        ["", "", ""]
    );
}

#[test]
fn no_change_is_lost_when_the_notes_move_into_their_table() {
    let cluster = Cluster::up(1);
    let boss = Who::new(&cluster, "boss", "admin");
    let mut open = boss.connect().unwrap();
    for count in 1..=300 {
        assert_eq!(open.query(&format!("CREATE ROLE r{count}")).error, None);
        let seen = open.query("SELECT count(*), count(DISTINCT object) FROM cortado_changes WHERE action = 'CREATE ROLE'");
        assert_eq!((seen.rows, seen.error), (vec![format!("{count}|{count}")], None));
    }
    open.query("BEGIN; DROP ROLE r1; ROLLBACK");
    assert_eq!(boss.sql("SELECT count(*) FROM cortado_changes WHERE action = 'DROP ROLE'"), "0");
    boss.refused(Door::Port, "DELETE FROM cortado_changes", "cortado_changes");
}

#[test]
fn a_stream_that_is_given_away_takes_no_table_of_its_new_owner() {
    let cluster = Cluster::up(1);
    let [boss, old, new] = [("boss", "admin"), ("old", "client"), ("new", "client")]
        .map(|(name, role)| Who::new(&cluster, name, role));
    boss.sql("CREATE SCHEMA billing; GRANT ALL ON SCHEMA billing TO PUBLIC");
    old.sql(super::METER[1]);
    old.sql("CREATE TABLE rate AS SELECT 2 AS cents");
    new.sql("CREATE TABLE rate AS SELECT 100 AS cents");
    old.sql("CREATE MATERIALIZED VIEW billing.cost WITH (tables = 'frozen') AS SELECT sum(tokens * cents) AS n FROM billing.usage JOIN rate ON tokens > -cents");
    boss.sql("ALTER STREAM billing.usage OWNER TO new");
    for statement in ["DROP MATERIALIZED VIEW billing.cost", "DROP STREAM billing.usage CASCADE"] {
        super::DOORS.into_iter().for_each(|door| old.refused(door, statement, "must be owner"));
    }
    new.refused(
        Door::Port,
        "REFRESH MATERIALIZED VIEW billing.cost",
        "joins the table 'rate' of 'old'",
    );
    cluster
        .cortado(&["events", "status", "--stream", "billing.usage"])
        .run()
        .exits(3, &["--stream old:billing.usage"]);
}
