//! Audit files and exports.

use std::fs;

use rustix::process::Signal;
use tests::cluster::{Cluster, path_text, wait_for};

use super::start;

#[test]
fn an_interrupted_audit_leaves_one_plain_file() {
    let cluster = Cluster::up(1);
    start(&cluster);
    cluster.publish_plain("a", 0, 1);
    let (folder, lag) = (cluster.path("audit"), cluster.path("lag.prom"));
    fs::create_dir(&folder).unwrap();
    let (file, lag_file) = (path_text(&folder.join("a.db")), path_text(&lag));
    let follow = ["events", "audit", "--out", &file, "--follow", "--lag-file", &lag_file];
    let mut audit = cluster.cortado(&follow).spawn();
    wait_for("the audit to run", 20, || lag.exists().then_some(()));
    assert!(folder.join("a.db-wal").exists());
    audit.signal(Signal::INT);
    let _ = audit.wait().exits(130, &["interrupted"]);
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
    assert_eq!(cluster.json(&["events", "audit", "--out", &file])["counted"], 100);
}
