//! A cluster is lost, and another one goes on from its backup.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, Ordering};

use serde_json::{Value, json};
use tempfile::TempDir;
use tests::cluster::{
    Cluster, Cortado, Finished, Webhook, alongside, case_line, path_text, short_windows, wait_for,
};

use super::meter::{HOURLY, Meter, TOTALS, prompt, usage};

/// A folder that outlives clusters.
struct Target(TempDir);

impl Target {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn run(&self, cluster: Option<&Cluster>, arguments: &[&str]) -> Finished {
        let command = cluster
            .map_or_else(|| Cortado::new(&["backup"]), |cluster| cluster.cortado(&["backup"]));
        command.args(arguments).args(&[&path_text(self.0.path()), "--json"]).run()
    }

    fn create(&self, meter: &Meter) -> Value {
        self.run(Some(&meter.cluster), &["create"]).ok().json()
    }

    /// Wipes a cluster, and restores into a new one with so many nodes.
    fn replace(&self, lost: Meter, nodes: usize) -> Meter {
        drop(lost);
        let meter = Meter::up(nodes, &["SHOW TABLES"]);
        self.run(Some(&meter.cluster), &["restore"]).ok();
        meter
    }

    fn files(&self, folder: &str) -> BTreeSet<PathBuf> {
        fs::read_dir(self.0.path().join(folder))
            .unwrap()
            .map(|entry| entry.unwrap().path())
            .collect()
    }
}

#[test]
fn a_backup_under_load_with_a_node_killed_gives_the_independent_sums() {
    let (target, sent) = (Target::new(), AtomicU32::new(0));
    let mut meter = Meter::on(
        Cluster::up_with(5, "memory_mib = 32"),
        &[&usage("horizon = '90d'"), HOURLY, TOTALS],
    );
    let event =
        |id: u32| prompt(id, &format!("11-{:02}T10:00", 1 + id % 30), &format!("c{}", id % 7), id);
    let victim = meter.cluster.coordinator(&meter.job());
    meter.node = if victim == "node-1" { "node-2" } else { "node-1" }.into();
    let await_more = |more| {
        let wanted = sent.load(Ordering::SeqCst) + more;
        wait_for("more events", 90, || {
            Some(sent.load(Ordering::SeqCst)).filter(|sent| *sent >= wanted)
        })
    };
    let load = |is_over: &std::sync::atomic::AtomicBool| {
        while !is_over.load(Ordering::SeqCst) {
            let first = sent.load(Ordering::SeqCst);
            if meter.try_post(&Vec::from_iter((first..first + 10).map(event))).status == 200 {
                sent.fetch_add(10, Ordering::SeqCst);
            }
        }
    };
    let mut acknowledged = 0;
    alongside(load, || {
        await_more(1_000);
        meter.csv("VACUUM usage");
        acknowledged = await_more(1_000);
        alongside(|_| meter.cluster.kill(&victim), || target.create(&meter));
        await_more(200);
    });

    let meter = target.replace(meter, 3);
    assert_eq!(
        meter.rows(&format!("SELECT count(*) FROM usage WHERE tokens < {acknowledged}")),
        json!([[acknowledged]])
    );
    let (ids, mut sums) = (0..sent.into_inner() + 10, BTreeMap::<u32, u64>::new());
    meter.publish(&Vec::from_iter(ids.clone().map(event)), &[]);
    ids.for_each(|id| *sums.entry(id % 7).or_default() += u64::from(id));
    let sums = Vec::from_iter(sums.iter().map(|(customer, sum)| format!("c{customer},{sum}")));
    meter.cluster.kill("node-2");
    for from in ["usage", "hourly", "totals"] {
        assert_eq!(
            meter.csv(&format!("SELECT subject, sum(tokens) FROM {from} GROUP BY 1")),
            sums,
            "{from}"
        );
    }
    meter.events(&["check"]);
}

#[test]
fn history_corrections_letters_snapshots_and_owners_come_back_twice() {
    let (target, mut meter) = (
        Target::new(),
        Meter::up(
            1,
            &[
                &usage("retention = '2d', horizon = '1h'").replace("usage", "first"),
                "ALTER STREAM first RENAME TO usage",
                HOURLY,
                TOTALS,
            ],
        ),
    );
    meter.post(&[prompt(1, "10-01T10:00", "acme", 1)]);
    let kept = [prompt(2, "11-20T10:00", "acme", 10), prompt(3, "11-20T10:00", "acme", 100)];
    meter.post(&kept);
    meter.await_retirement(2);
    meter.post(&[prompt(4, "11-20T10:00", "acme", "many")]);
    meter.write("prices.csv", "name,price\na,1.25\nb,2.5\nc,3.125\n");
    meter.csv("CREATE TABLE prices (name varchar(3), price decimal(9, 2)); INSERT INTO prices FROM 'prices.csv'; CREATE SNAPSHOT old;
               DELETE FROM usage WHERE id = '3'; DELETE FROM prices WHERE name = 'a'; CREATE VIEW dear AS SELECT max(price) FROM prices");
    let alice = |meter: &Meter, sql: &str| {
        Cortado::at(&meter.cluster.profile("alice", "client"), &["sql", sql]).run().ok().stdout
    };
    alice(&meter, &format!("CREATE TABLE own AS SELECT 7 AS n; {}", usage("horizon = '1h'")));
    let once = |meter: &Meter| {
        meter.sql("INSERT INTO prices VALUES ('d', 4)").args(&["--idempotency-key", "k"]).run().ok()
    };
    once(&meter);
    let all = "FROM usage; FROM hourly; FROM totals; FROM prices; FROM dear; FROM totals AT (SNAPSHOT => 'old'); FROM prices AT (SNAPSHOT => 'old');
               SHOW CREATE TABLE prices; SHOW CREATE STREAM usage; SHOW VIEWS";
    let before = meter.csv(all);
    for nodes in [4, 2] {
        target.create(&meter);
        meter = target.replace(meter, nodes);
        meter.post(&kept);
        once(&meter);
        assert_eq!(meter.csv(all), before);
        meter.cluster.kill_all();
        meter.cluster.local("up").run().ok();
        meter.csv("VACUUM");
        assert_eq!(meter.csv(all), before);
        assert_eq!(meter.events(&["dead", "--json"]).json_lines().len(), 1);
        assert_eq!(
            alice(&meter, "SELECT n + (SELECT count(*) FROM usage) AS n FROM own"),
            "n\n7\n"
        );
        meter.events(&["check"]);
    }
    meter.post(&[
        prompt(5, "12-20T10:00", "acme", 1_000),
        prompt(6, "12-20T10:00", "acme", 0),
        prompt(1, "10-01T10:00", "acme", 1),
    ]);
    meter.await_retirement(2);
    meter.events(&["stop", "--wait"]);
    target.create(&meter);
    assert_eq!(target.replace(meter, 3).csv("FROM totals"), ["acme,1011"]);
}

#[test]
fn webhooks_wait_and_revisions_pass_the_lost_ones() {
    let (target, webhook) = (Target::new(), Webhook::start());
    let view = TOTALS.replacen(
        " AS",
        &format!(" WITH (refresh = '100ms', webhook = '{}') AS", webhook.url()),
        1,
    );
    let meter = Meter::up(1, &[&usage("horizon = '1h'"), &view]);
    let delivered = |tokens: u32| {
        wait_for("a row", 30, || {
            webhook.taken().iter().find(|(_, row)| row["tokens"] == tokens)?.1["revision"].as_u64()
        })
    };
    let window = |meter: &Meter, total: u32| {
        wait_for("a window", 30, || {
            meter.cluster.rows("analytics.window").iter().find(|row| row["total"] == total)?["revision"].as_u64()
        })
    };
    let case = |meter: &Meter, id: i64| {
        meter.cluster.publish_lines(&format!("p{id}"), &[case_line(id, 0, "norte")])
    };
    meter.cluster.start_stream(&short_windows());
    meter.post(&[prompt(0, "11-01T10:00", "quiet", 500)]);
    delivered(500);
    case(&meter, 0);
    // A checkpoint has the position of the webhook.
    meter.csv("VACUUM usage");
    target.create(&meter);
    for id in 1..=5 {
        meter.post(&[prompt(id, "11-01T10:00", "acme", 1)]);
        case(&meter, id.into());
    }
    let seen = (delivered(5), window(&meter, 6));

    let meter = target.replace(meter, 2);
    let requests = webhook.requests().len();
    meter.post(&[prompt(9, "11-01T10:00", "acme", 70)]);
    let status = wait_for("the row to wait", 30, || {
        meter.events(&["status", "--json"]).json()["webhooks"]
            .get(0)
            .cloned()
            .filter(|hook| hook["waiting"] == 1)
    });
    assert!(status["error"].as_str().unwrap().contains("cortado events resume"), "{status}");
    assert_eq!(webhook.requests().len(), requests);
    meter.events(&["resume"]);
    assert!((seen.0 + 1..1 << 53).contains(&delivered(70)));
    assert_eq!(webhook.requests().len(), requests + 1);
    meter.cluster.publish_lines("again", &[case_line(0, 0, "norte"), case_line(9, 0, "norte")]);
    assert!(window(&meter, 2) > seen.1);
    meter.cluster.cortado(&["events", "check"]).run().ok();
}

#[test]
fn a_backup_writes_what_is_new_and_damage_is_named() {
    let (target, meter) = (
        Target::new(),
        Meter::up(1, &[&usage("horizon = '1h'"), TOTALS, "CREATE TABLE t AS SELECT 1 AS n"]),
    );
    let restore =
        |options: &[&str]| target.run(Some(&meter.cluster), &[&["restore"], options].concat());
    target.run(None, &["list"]).exits(3, &["has no backup"]);
    meter.post(&[prompt(1, "11-01T10:00", "acme", 1)]);
    meter.events(&["stop", "--wait"]);
    target.create(&meter);
    // An interrupted backup has some files, and no index.
    let first = target.files("data");
    let lacking = fs::metadata(first.first().unwrap()).unwrap().len();
    target
        .files("backups")
        .iter()
        .chain(first.first())
        .for_each(|file| fs::remove_file(file).unwrap());
    assert_eq!(target.create(&meter)["written_bytes"], lacking);
    meter.csv("TRUNCATE t; INSERT INTO t VALUES (2)");
    target.create(&meter);
    let [new] = &Vec::from_iter(&target.files("data") - &first)[..] else {
        panic!("one part is new")
    };
    restore(&[]).exits(2, &["overwrites nothing", "the table t", "the stream usage"]);
    restore(&["--only", "totals"]).exits(2, &["goes with its stream"]);

    meter.csv("DROP TABLE t; DROP STREAM usage CASCADE");
    let whole = fs::read(new).unwrap();
    fs::write(new, Vec::from_iter(whole.iter().map(|byte| byte ^ 1))).unwrap();
    let verified =
        target.run(None, &["verify"]).exits(4, &[&format!("{} is damaged", new.display())]).json();
    assert_eq!(verified["whole"].as_array().unwrap().len(), 1);
    restore(&[]).exits(4, &[&path_text(new), "nothing was restored"]);
    target.run(None, &["prune", "--keep", "1"]).exits(4, &[&path_text(new), "nothing was deleted"]);
    fs::remove_file(new).unwrap();
    for command in [&["list"][..], &["verify"], &["prune", "--keep", "1"]] {
        target.run(None, command).exits(4, &[&format!("{} is missing", new.display())]);
    }
    assert_eq!([meter.rows("SHOW TABLES"), meter.rows("SHOW STREAMS")], [json!([]), json!([])]);
    restore(&["--backup", "1", "--only", "t"]).ok();

    fs::write(new, whole).unwrap();
    let lock = File::open(target.0.path().join("lock")).unwrap();
    lock.lock_shared().unwrap();
    target.run(None, &["prune", "--keep", "1"]).exits(5, &["is at work"]);
    lock.unlock().unwrap();
    target.run(None, &["prune", "--keep", "1"]).ok();
    assert_eq!([target.files("backups").len(), target.files("data").len()], [1, first.len()]);
    restore(&["--skip-existing"]).exits(0, &["not restored", "the table t"]);
    assert_eq!(meter.csv("SELECT n, tokens FROM t, totals"), ["1,1"]);
    Cortado::at(
        &meter.cluster.profile("alice", "client"),
        &["backup", "create", &path_text(target.0.path())],
    )
    .run()
    .exits(2, &["admin"]);
}

#[test]
fn a_block_that_is_longer_than_a_frame_comes_back() {
    let (target, meter) = (Target::new(), Meter::up(1, &["SHOW TABLES"]));
    let rows = (0..20_000_u32)
        .map(|row| format!("{:x}\n", cortado_protocol::wide_hash(&row.to_le_bytes())));
    meter.write("wide.csv", &format!("text\n{}", String::from_iter(rows)));
    let columns = Vec::from_iter((0..10).map(|at| format!("text || '{at}' AS c{at}"))).join(", ");
    meter.csv(&format!("CREATE TABLE wide AS SELECT {columns} FROM 'wide.csv'"));
    let before = meter.csv("SELECT c0, c9 FROM wide");
    target.create(&meter);
    assert!(target.files("data").iter().any(|file| file.metadata().unwrap().len() > 5 << 20));
    assert!(target.replace(meter, 3).csv("SELECT c0, c9 FROM wide") == before);
}

#[test]
fn no_empty_partial_or_truncated_backup_displaces_the_last_whole_one() {
    let (target, meter) = (
        Target::new(),
        Meter::up(1, &["CREATE TABLE a AS SELECT 1 AS n; CREATE TABLE b AS SELECT 2 AS n"]),
    );
    let (run, prune) = (
        |arguments: &[&str]| target.run(Some(&meter.cluster), arguments),
        ["prune", "--keep", "1"],
    );
    let (whole, files) = (target.create(&meter)["id"].take(), target.files("data"));
    meter.csv("CREATE TABLE c AS SELECT 3 AS n");
    target.create(&meter);
    (&target.files("data") - &files).iter().for_each(|file| fs::write(file, "").unwrap());
    run(&prune).exits(4, &["is damaged", "nothing was deleted"]);
    fs::remove_file(target.files("backups").last().unwrap()).unwrap();

    let partial = run(&["create", "--only", "c"]).ok().json()["id"].take();
    assert_eq!(run(&prune).ok().json()["kept"], json!([whole, partial]));
    meter.csv("DROP TABLE a, b, c");
    run(&["create"]).exits(2, &["would be empty"]);
    run(&["restore"]).exits(0, &["was made with --only"]);
    run(&["restore", "--backup", "1"]).ok();
    assert_eq!(meter.csv("FROM a, b, c"), ["1,2,3"]);
}
