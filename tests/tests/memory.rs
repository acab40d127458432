//! Jobs that need more memory than there is fail with the number of bytes; other jobs are not
//! affected.

#![expect(clippy::unwrap_used, reason = "helpers of tests may panic")]

use std::fmt::Write;
use std::time::Instant;

use tests::cluster::{Cluster, Coffee, Limit, Running, Shape, job_id, path_text, wait_for};

/// A table of keys and numbers.
const TABLE: &str = "name = \"big\"\n[tables.x]\nfiles = \"x.csv\"\n[tables.x.columns]\n\
                     k = \"text\"\nn = \"int\"\n";
/// Outputs all rows unchanged: more than a coordinator's limit.
const ALL_ROWS: &str = "[[queries]]\noutput = \"all.csv\"\nfrom = \"x\"\nselect = [\"k\", \"n\"]\n";
/// Makes a group for each row and outputs three of them: more than the limit of a fold, with almost
/// no output.
const MANY_GROUPS: &str = "[[queries]]\noutput = \"top.csv\"\nfrom = \"x\"\ngroup_by = { k = \"k\" }\n\
                           aggregates = { s = \"sum(n)\" }\ntop = { n = 3, by = \"s desc\" }\n";
/// One group and one number, for which all different values are kept.
const MANY_VALUES: &str = "[[queries]]\noutput = \"values.csv\"\nfrom = \"x\"\n\
                           aggregates = { keys = \"count(distinct k)\" }\n";

#[test]
fn a_job_that_needs_more_memory_than_there_is_fails_alone_and_says_so() {
    let cluster = Cluster::up_with(3, "memory_mib = 32");
    let small = Coffee::new(Shape::TINY);
    let before = cluster.processes();
    let cases = [
        (ALL_ROWS, "query 'all.csv' has a result that does not fit"),
        (MANY_GROUPS, "query 'top.csv' has more groups, rows or different values than fit"),
        (MANY_VALUES, "query 'values.csv' has more groups, rows or different values than fit"),
    ];
    let data = dataset(&cluster, 1_200_000);
    for (at, (query, says)) in cases.into_iter().enumerate() {
        let (plan, job) = (plan(&cluster, query), job_id(at as u64 + 1));
        let big = cluster.cortado(&["run", &plan, "--data", &data, "--job", &job]).spawn();
        // Small jobs are not affected.
        for turn in 0..3 {
            let name = format!("small-{at}-{turn}");
            let job = job_id(10 * (at as u64 + 1) + turn);
            cluster.run_coffee(small.dir(), &job, &name).run().ok();
            small.check_reports(&cluster.path(&name));
        }
        let failed = big.wait().exits(1, &[says, "memory_mib"]);
        assert!(failed.stderr.contains(" MiB"), "{}", failed.stderr);
        assert_eq!(cluster.status(&job)["state"], "failed");
    }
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
fn in_groups_of_300_mb_a_job_of_ten_times_the_budget_fails_and_small_ones_go_on() {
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
    // Half of the group's memory is for jobs, and a sixteenth of that for results: 9.4 MiB.
    let (plan, data) = (plan(&cluster, ALL_ROWS), dataset(&cluster, 6_000_000));
    let alone = (10..15).map(timed).max().unwrap();
    let big = cluster.cortado(&["run", &plan, "--data", &data, "--job", &job_id(1)]).within(150);
    let mut big = big.spawn();
    let mut beside = Vec::new();
    while big.is_running() {
        beside.push(timed(20 + beside.len() as u64));
    }
    let failed = big.wait().exits(1, &["query 'all.csv' has", "memory_mib", " MiB"]);
    eprintln!("small jobs: {alone:?} alone, {beside:?} beside; {}", failed.stderr);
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
            for node in ["node-1", "node-2", "node-3"] {
                if !cluster.is_running(node) {
                    died += 1;
                    cluster.start(node);
                }
            }
            (!client.is_running()).then_some(())
        });
    };
    revive_during(&mut big);
    big.wait().exits(1, &["ran out of memory in 'fold'", "It is not tried again"]);
    // Nodes that were in the middle of it may still die of it; others have their results all the same.
    let small = Coffee::new(Shape::TINY);
    let mut other = cluster.run_coffee(small.dir(), &job_id(2), "small").spawn();
    revive_during(&mut other);
    other.wait().ok();
    small.check_reports(&cluster.path("small"));
    assert!(died >= 2, "{died}");
}
