//! A stream obeys its present owner and its grants at every door, whoever has started it.

use serde_json::json;
use tests::cluster::{Cluster, path_text, wait_for};

use super::{DOORS, Door, Who};

const TOTAL: &str = "SELECT sum(tokens) FROM billing.totals";
const EVENTS: &str = "/api/v1/streams/billing.usage/events";

fn event(id: &str) -> String {
    json!({ "id": id, "time": "2025-10-07T09:20:00Z", "subject": "acme", "tokens": 1 }).to_string()
}

impl Who<'_> {
    /// Whether `cortado events` succeeds with the stream `billing.usage`.
    fn events(&self, arguments: &[&str]) -> bool {
        let command = self.command(&["events"]).args(arguments);
        let said = command.args(&["--stream", "billing.usage"]).run();
        eprintln!("{}: events {arguments:?}: {}", self.name, said.stderr);
        said.code == Some(0)
    }

    /// Whether it reads the status, a view and the events, and whether it publishes and posts.
    fn doors(&self) -> [bool; 5] {
        let [file, audit] =
            ["ndjson", "jsonl"].map(|end| self.cluster.path(&format!("{}.{end}", self.name)));
        std::fs::write(&file, event(&format!("file of {}", self.name))).unwrap();
        let post = self.send("POST", EVENTS, &event(&format!("post of {}", self.name)));
        assert!([200, 403].contains(&post.status), "{post:?}");
        [
            self.send("GET", "/api/v1/streams/billing.usage/status", "").status == 200,
            self.events(&["tail", "billing.totals", "--no-follow"]),
            self.events(&["audit", "--jsonl", &path_text(&audit)]),
            self.events(&["publish", "--from", &path_text(&file)]),
            post.status == 200,
        ]
    }
}

#[test]
fn a_former_owner_keeps_nothing_of_a_stream_and_the_new_one_has_all() {
    let cluster = Cluster::up(1);
    let old = Who::gateway(&cluster);
    let [boss, new] = [("boss", "admin"), ("finance", "client")]
        .map(|(name, role)| Who::new(&cluster, name, role));
    let job = old.send("GET", "/api/v1/streams", "").json()[0]["job"].as_str().unwrap().to_owned();
    let _ = old.send("POST", EVENTS, &event("early")).json();
    let output = "/api/v1/streams/billing.usage/billing.totals";
    let follower = cluster.http("node-1").events_with(output, &[("Authorization", &old.token)]);
    boss.sql(
        "GRANT USAGE ON SCHEMA billing TO finance; ALTER STREAM billing.usage OWNER TO finance",
    );

    assert!(follower.count() <= 4, "the node ends the rows");
    assert_eq!(old.doors(), [false; 5]);
    DOORS.into_iter().for_each(|door| old.refused(door, TOTAL, "lacks SELECT"));
    for verb in ["status", "cancel", "delete"] {
        old.command(&[verb, &job]).run().exits(2, &["belongs to another client"]);
    }
    for (method, end) in [("GET", ""), ("POST", "/cancel"), ("DELETE", "")] {
        assert_eq!(old.send(method, &format!("/api/v1/jobs/{job}{end}"), "").status, 403);
    }
    for path in ["/api/v1/jobs", "/api/v1/ring", "/metrics"] {
        assert!(!old.send("GET", path, "").body.contains("billing.usage"), "{path}");
    }

    assert_eq!(new.doors(), [true; 5]);
    new.sql("INSERT INTO billing.usage VALUES ('n', '2025-10-07 09:17', 'acme', 1)");
    new.ask(Door::Command, "CREATE SNAPSHOT october").unwrap();
    for door in DOORS {
        let then = new.ask(door, &format!("{TOTAL} AT (SNAPSHOT => 'october')"));
        assert_eq!(then.as_deref(), Ok("4253"), "{door:?}");
    }

    new.sql("GRANT INSERT ON billing.usage TO gateway");
    assert_eq!(old.doors(), [false, false, false, true, true]);
    new.sql(
        "REVOKE INSERT ON billing.usage FROM gateway; GRANT SELECT ON billing.totals TO gateway",
    );
    assert_eq!(old.doors(), [false, true, false, false, false]);
    for door in DOORS {
        assert_eq!(old.ask(door, TOTAL).as_deref(), Ok("4255"), "{door:?}");
    }
    assert!(!old.events(&["stop"]) && new.events(&["stop"]));
}

#[test]
fn a_grant_of_a_stream_shows_nothing_of_its_views() {
    let cluster = Cluster::up(1);
    let (gateway, shop) = (Who::gateway(&cluster), Who::new(&cluster, "shop", "client"));
    gateway.sql("GRANT USAGE ON SCHEMA billing TO shop; GRANT INSERT ON billing.usage TO shop");
    let events = |verb: &str| shop.command(&["events", verb, "--stream", "billing.usage"]).run();
    let status = events("status").ok().stdout;
    assert!(!status.contains("billing.totals"), "{status}");
    shop.ask(
        Door::Command,
        "INSERT INTO billing.usage VALUES ('s', '2025-10-07 09:17', 'acme', 1)",
    )
    .unwrap();
    assert_eq!(gateway.sql(TOTAL), "4250");

    gateway.sql("GRANT SELECT ON billing.usage TO shop");
    events("check").exits(2, &["must be owner of stream billing.usage"]);
    let cursor = wait_for("a row of the view", 30, || {
        let rows = gateway.send("GET", "/api/v1/streams/billing.usage/billing.totals", "").body;
        Some(rows.split_once(r#""cursor":""#)?.1.split_once('"')?.0.to_owned())
    });
    let (edge, _) = cursor.split_once('.').unwrap();
    let path = format!("/api/v1/streams/billing.usage/dead/{edge}-0-0");
    assert_eq!(shop.send("GET", &path, "").status, 403);
    assert_ne!(gateway.send("GET", &path, "").status, 403);
}

#[test]
fn a_view_that_a_node_remembers_is_denied_to_its_former_owner() {
    let cluster = Cluster::up(1);
    let (old, boss) = (Who::new(&cluster, "old", "client"), Who::new(&cluster, "boss", "admin"));
    old.sql("CREATE STREAM calls (id text PRIMARY KEY, time timestamp DEFAULT now())");
    old.sql("CREATE MATERIALIZED VIEW counts AS SELECT count(*) AS n FROM calls");
    assert_eq!([(); 3].map(|()| old.sql("SELECT n FROM counts")), ["0"; 3]);
    boss.sql(r#"ALTER STREAM "old:calls" OWNER TO new"#);
    DOORS.into_iter().for_each(|door| old.refused(door, "SELECT n FROM counts", "lacks SELECT"));
}

#[test]
fn granted_posts_go_on_without_a_majority_of_the_catalog() {
    let cluster = Cluster::up(4);
    let gateway = Who::gateway(&cluster);
    let shop = Who::new(&cluster, "shop", "member");
    gateway.sql("GRANT USAGE ON SCHEMA billing TO shop; GRANT INSERT ON billing.usage TO shop");
    wait_for("four voters", 30, || {
        (cluster.json(&["nodes"])["catalog"]["voters"].as_array()?.len() == 4).then_some(())
    });
    for who in [&gateway, &shop] {
        let _ = who.send("POST", EVENTS, &event(who.name)).json();
    }
    let streams = gateway.send("GET", "/api/v1/streams", "").json();
    let others = cluster.others(&cluster.coordinator(streams[0]["job"].as_str().unwrap()));
    others.iter().filter(|node| *node != "node-1").take(2).for_each(|node| cluster.kill(node));
    cluster.await_members();
    for who in [&gateway, &shop] {
        let answer = who.send("POST", EVENTS, &event(&format!("{} again", who.name)));
        assert_eq!(answer.json()["accepted"], 1);
    }
}

#[test]
fn a_denial_at_a_snapshot_names_what_is_really_missing() {
    let cluster = Cluster::up(1);
    let (gateway, finance) = (Who::gateway(&cluster), Who::new(&cluster, "finance", "member"));
    gateway.sql("CREATE TABLE billing.replaced AS SELECT 1 AS n");
    gateway.sql("CREATE SNAPSHOT october");
    gateway.sql(
        "CREATE VIEW billing.later AS FROM billing.prices; CREATE VIEW billing.secret AS FROM billing.prices; \
         DROP TABLE billing.replaced; CREATE VIEW billing.replaced AS SELECT 2 AS n; \
         GRANT USAGE ON SCHEMA billing TO finance; GRANT SELECT ON SNAPSHOT october TO finance; \
         GRANT SELECT ON billing.later, billing.replaced TO finance",
    );
    for (name, told) in [
        ("later", "the snapshot does not have it"),
        ("replaced", "dropped, replaced or given away"),
        ("secret", "view billing.secret: 'finance' lacks SELECT"),
        ("prices", "table billing.prices: 'finance' lacks SELECT"),
        ("nothing", "covers only what exists now"),
    ] {
        let query = format!("FROM billing.{name} AT (SNAPSHOT => 'gateway:october')");
        finance.refused(Door::Http, &query, told);
    }
}
