//! Full disks of real processes.

use tests::cluster::{Cluster, Coffee, Shape, job_id, path_text, wait_for};

/// Each of three nodes logs about 5 MB of it.
const MANY_USERS: Shape = Shape { transactions_per_month: 30_000, users: 700_000, seed: 3 };

/// About twice as much.
const TOO_MANY_USERS: Shape = Shape { transactions_per_month: 120_000, users: 1_200_000, seed: 4 };

#[test]
fn full_disks_hold_back_clients_and_nothing_else() {
    // The log's first segment takes 4 MiB and the reserve 2. The first upload fits only on the larger
    // disks, and the second one on none.
    let settings = "disk_reserve_mib = 2";
    let Some(cluster) = Cluster::up_on_small_disks(&[6_656, 9_216, 9_216], settings) else {
        return;
    };
    let (data, jobs) = (Coffee::new(MANY_USERS), [job_id(1), job_id(2)]);
    let processes = cluster.processes();

    // With one of three disks full, two copies are still made.
    cluster.run_coffee(data.dir(), &jobs[0], &jobs[0]).run().ok();
    cluster.await_line("node-1", "the log refused records");
    data.check(&cluster, &jobs[0], &jobs[0]);

    // All disks are full: the client says so and waits. Everything else continues.
    let large = Coffee::new(TOO_MANY_USERS);
    let mut second = cluster.run_coffee(large.dir(), &jobs[1], &jobs[1]).within(120).spawn();
    wait_for("the client to be told that disks are full", 60, || {
        second.stderr().contains("disk full: free space on the nodes").then_some(())
    });
    for name in ["node-1", "node-2", "node-3"] {
        let out = format!("meanwhile-{name}");
        let folder = path_text(&cluster.path(&out));
        let address = cluster.address(name);
        cluster.cortado(&["result", &jobs[0], "--out", &folder, "--connect", &address]).run().ok();
        data.check_reports(&cluster.path(&out));
    }
    assert!(second.is_running(), "{}", second.stderr());
    assert_eq!(cluster.status(&jobs[1])["state"], "uploading");

    // Room on two disks lets the upload continue; room on the last disk lets its node catch up.
    cluster.enlarge_disk("node-2", 65_536);
    cluster.enlarge_disk("node-3", 65_536);
    second.wait().ok();
    large.check(&cluster, &jobs[1], &jobs[1]);
    cluster.enlarge_disk("node-1", 65_536);
    assert_eq!(cluster.processes(), processes, "nobody died of a full disk");
    large.check_alone(&cluster, "node-1", &jobs[1..]);
    let (folder, address) = (cluster.path("alone"), cluster.address("node-1"));
    let out = path_text(&folder);
    cluster.cortado(&["result", &jobs[0], "--out", &out, "--connect", &address]).run().ok();
    data.check_reports(&folder);
}
