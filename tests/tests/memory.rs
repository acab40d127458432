//! Jobs that need more memory than there is spill to scratch files; other jobs are not affected.

use std::fmt::Write;
use std::time::Instant;

use tests::cluster::{Cluster, Coffee, Limit, Running, Shape, job_id, path_text, wait_for};

/// A table of keys and numbers.
const TABLE: &str = "name = \"big\"\n[tables.x]\nfiles = \"x.csv\"\n[tables.x.columns]\n\
                     k = \"text\"\nn = \"int\"\n";
/// Outputs all rows, sorted.
const ALL_ROWS: &str = "[[queries]]\noutput = \"all.csv\"\nfrom = \"x\"\nselect = [\"k\", \"n\"]\n";
/// Makes a group for each row and outputs three of them.
const MANY_GROUPS: &str = "[[queries]]\noutput = \"top.csv\"\nfrom = \"x\"\ngroup_by = { k = \"k\" }\n\
                           aggregates = { s = \"sum(n)\" }\ntop = { n = 3, by = \"s desc\" }\n";
/// One group and one number, for which all different values are kept.
const MANY_VALUES: &str = "[[queries]]\noutput = \"values.csv\"\nfrom = \"x\"\n\
                           aggregates = { keys = \"count(distinct k)\" }\n";
/// Joins each row with itself.
const MANY_KEYS: &str = "[[queries]]\noutput = \"joined.csv\"\nfrom = \"x\"\ncolumns = [\"k\"]\n\
                         joins = [{ table = \"x\", on = \"k = k\", columns = [\"n\"] }]\n";
const NODES: [&str; 3] = ["node-1", "node-2", "node-3"];

/// The lines of a dataset of so many rows, in the order of their keys.
fn sorted(rows: usize) -> String {
    let mut lines: Vec<_> = (0..rows).map(|n| format!("key-{n},{}\n", n % 1000)).collect();
    lines.sort_unstable();
    format!("k,n\n{}", lines.concat())
}

/// Number of the scratch files of a node: those that are open, and have never had a name.
fn scratch_files(cluster: &Cluster, node: &str) -> usize {
    let pid = cluster.process(node).unwrap().pid;
    let open = std::fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten();
    let targets = open.filter_map(|file| std::fs::read_link(file.ok()?.path()).ok());
    let is_scratch = |name: &str| name.starts_with('#') || name.starts_with(".tmp");
    targets
        .filter(|path| path.file_name().is_some_and(|name| is_scratch(&name.to_string_lossy())))
        .count()
}

#[test]
fn groups_values_joins_and_sorts_beyond_the_memory_are_exact_while_a_node_that_spills_dies() {
    const ROWS: usize = 600_000;
    let cluster = Cluster::up_with(3, "memory_mib = 32");
    let plan = plan(&cluster, &[ALL_ROWS, MANY_GROUPS, MANY_VALUES, MANY_KEYS].concat());
    let (data, out) = (dataset(&cluster, ROWS), path_text(&cluster.path("out")));
    let big = cluster.cortado(&["run", &plan, "--data", &data, "--out", &out]).within(150).spawn();
    let spills = || NODES.into_iter().find(|node| scratch_files(&cluster, node) > 0);
    let killed = wait_for("a node to spill", 100, spills);
    cluster.kill(killed);
    big.wait().ok();
    let report = |name: &str| std::fs::read_to_string(cluster.path("out").join(name)).unwrap();
    let all = sorted(ROWS);
    assert!(report("all.csv") == all && report("joined.csv") == all);
    assert_eq!(report("top.csv"), "k,s\nkey-100999,999\nkey-101999,999\nkey-102999,999\n");
    assert_eq!(report("values.csv"), format!("keys\n{ROWS}\n"));
    for node in NODES.into_iter().filter(|node| *node != killed) {
        wait_for("scratch files to vanish", 30, || {
            (scratch_files(&cluster, node) == 0).then_some(())
        });
    }
}

#[test]
fn a_job_that_finds_no_room_for_scratch_files_fails_alone_and_says_so() {
    // Batches fit beside the reserve. Scratch files leave twice as much free.
    let disk = rustix::fs::statvfs(std::env::temp_dir()).unwrap();
    let reserve_mib = ((disk.f_bavail * disk.f_frsize) >> 20) * 7 / 10;
    let cluster =
        Cluster::up_with(3, &format!("memory_mib = 32\ndisk_reserve_mib = {reserve_mib}"));
    let (small, before) = (Coffee::new(Shape::TINY), cluster.processes());
    let (plan, data, job) = (plan(&cluster, ALL_ROWS), dataset(&cluster, 600_000), job_id(1));
    let big = cluster.cortado(&["run", &plan, "--data", &data, "--job", &job]).spawn();
    big.wait().exits(1, &["is full: scratch files take", " MiB must stay free", "memory_mib"]);
    assert_eq!(cluster.status(&job)["state"], "failed");
    cluster.run_coffee(small.dir(), &job_id(2), "small").run().ok();
    small.check_reports(&cluster.path("small"));
    assert_eq!(cluster.processes(), before, "no node died");
}

/// Limit of a node's control group.
const GROUP: u64 = 300 << 20;

/// Writes a dataset of so many rows with different keys; returns its path.
fn dataset(cluster: &Cluster, rows: usize) -> String {
    let data = cluster.path("big");
    std::fs::create_dir_all(&data).unwrap();
    let mut text = String::from("k,n\n");
    (0..rows).for_each(|n| writeln!(text, "key-{n},{}", n % 1000).unwrap());
    std::fs::write(data.join("x.csv"), text).unwrap();
    path_text(&data)
}

/// Writes a plan for it; returns its path.
fn plan(cluster: &Cluster, query: &str) -> String {
    let plan = cluster.path("plan.toml");
    std::fs::write(&plan, format!("{TABLE}{query}")).unwrap();
    path_text(&plan)
}

#[test]
fn in_groups_of_300_mb_a_result_of_100_mb_is_exact_and_small_ones_go_on() {
    let Some(cluster) = Cluster::up_in_groups(3, Limit::Memory(GROUP), "workers = 1") else {
        return;
    };
    let (small, before) = (Coffee::new(Shape::TINY), cluster.processes());
    let timed = |number: u64| {
        let (name, began) = (format!("small-{number}"), Instant::now());
        cluster.run_coffee(small.dir(), &job_id(number), &name).run().ok();
        let took = began.elapsed();
        small.check_reports(&cluster.path(&name));
        took
    };
    // Half of the group's memory is for jobs, and a sixteenth of that for outputs: 9.4 MiB.
    let (plan, data) = (plan(&cluster, ALL_ROWS), dataset(&cluster, 6_000_000));
    let alone = (10..15).map(timed).max().unwrap();
    let out = path_text(&cluster.path("out"));
    let big = cluster.cortado(&["run", &plan, "--data", &data, "--out", &out]).within(200);
    let mut big = big.spawn();
    let mut beside = Vec::new();
    while big.is_running() {
        beside.push(timed(20 + beside.len() as u64));
    }
    big.wait().ok();
    assert!(std::fs::read_to_string(cluster.path("out/all.csv")).unwrap() == sorted(6_000_000));
    eprintln!("small jobs: {alone:?} alone, {beside:?} beside");
    assert!(!beside.is_empty());
    assert_eq!(cluster.processes(), before, "no node died");
}

#[test]
fn a_job_that_ends_two_nodes_for_want_of_memory_is_not_tried_a_third_time() {
    // The nodes are configured with more memory than they get.
    let settings = "workers = 1\nmemory_mib = 8192";
    let Some(cluster) = Cluster::up_in_groups(3, Limit::Memory(GROUP / 2), settings) else {
        return;
    };
    let (plan, data) = (plan(&cluster, MANY_VALUES), dataset(&cluster, 4_000_000));
    let job = job_id(1);
    let mut big =
        cluster.cortado(&["run", &plan, "--data", &data, "--job", &job]).within(150).spawn();
    // What a supervisor does.
    let mut died = 0;
    let mut revive_during = |client: &mut Running| {
        wait_for("the client to end", 150, || {
            for node in NODES {
                if !cluster.is_running(node) {
                    died += 1;
                    // The job may end the node again before it has answered.
                    let started = cluster.local("start").args(&[node]).run();
                    let has_died = started.stderr.contains(&format!("{node} has ended"));
                    assert!(started.code == Some(0) || has_died, "{}", started.stderr);
                }
            }
            (!client.is_running()).then_some(())
        });
    };
    revive_during(&mut big);
    big.wait().exits(1, &["ran out of memory in '", "It is not tried again"]);
    // Nodes that were in the middle of it may still die of it; others have their results all the same.
    let small = Coffee::new(Shape::TINY);
    let mut other = cluster.run_coffee(small.dir(), &job_id(2), "small").spawn();
    revive_during(&mut other);
    other.wait().ok();
    small.check_reports(&cluster.path("small"));
    assert!(died >= 2, "{died}");
}
