//! The container engine is restarted during uploads. The reports equal the oracle's byte for byte.
//!
//! Each test has its own engine. It needs root, `dockerd` and namespaces; otherwise it prints that
//! it was skipped.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use rustix::process::{Signal, kill_process, test_kill_process};
use serde_json::Value;
use tests::cluster::{Coffee, Running, Shape, job_id, wait_for};
use tests::containers::{Containers, Hit, OwnEngine};

/// Seconds for which a client keeps trying, and the time limit of the call.
const PATIENCE: [u64; 2] = [60, 120];

/// Uploads, causes a fault during the upload, and checks the result.
fn during_upload(cluster: &Containers, data: &Coffee, job: &str, fault: impl FnOnce(&Running)) {
    let [patience, limit] = PATIENCE;
    let run = cluster.run_coffee(data.dir(), job, job).args(&["--timeout", &patience.to_string()]);
    data.upload_through(cluster, job, run.within(limit), fault);
}

/// The events about nodes that ended, by kind.
fn troubles(cluster: &Containers) -> BTreeMap<String, Vec<Value>> {
    let mut troubles = BTreeMap::<_, Vec<_>>::new();
    for seen in cluster.events() {
        if let Some(kind @ ("member_down" | "reviving")) = seen["event"].as_str() {
            troubles.entry(kind.to_owned()).or_default().push(seen);
        }
    }
    troubles
}

#[test]
fn containers_live_on_while_the_engine_is_restarted() {
    let test = "outside::engine_restart::containers_live_on_while_the_engine_is_restarted";
    // The lookup of a name without an answer takes longer than a container may take to stop.
    let patient = ["timeout:30", "attempts:2"].as_slice();
    let settings = [("live-restore", true.into()), ("dns-opts", patient.into())];
    let Some(mut engine) = OwnEngine::inside(test, &settings) else { return };
    let cluster = Containers::up(3).expect("there is an engine");
    let data = Coffee::new(Shape::MIDDLE);
    // Processes of the engine serve the published ports, so new clients have to wait.
    during_upload(&cluster, &data, &job_id(1), |_| {
        let hit = Hit::now(&cluster, "the engine is restarted");
        engine.restart(|| ());
        engine.crash(|| ());
        hit.expect_others_untouched(&cluster, &[]);
    });
    // A node that is asked to stop meanwhile stays down.
    let process = cluster.process("node-3");
    engine.restart(|| {
        kill_process(process, Signal::TERM).expect("it runs");
        wait_for("node-3 to end", 30, || test_kill_process(process).err());
    });
    let state = cluster.state("node-3");
    assert_eq!((&*state.status, state.exit_code), ("exited", 0));
    cluster.await_whole();
    assert_eq!(troubles(&cluster), BTreeMap::new());
    // The other nodes look up the name of a node that is down, from a resolver that does not
    // answer. A node that stops must not wait for the lookup, or it would be killed first.
    let down = Instant::now();
    let asking = Duration::from_secs(5);
    wait_for("names to be looked up in vain", 10, || (down.elapsed() > asking).then_some(()));
    let asked = Instant::now();
    cluster.stop("node-2");
    println!(
        "a node that looks up names in vain has stopped after {:.2} s",
        asked.elapsed().as_secs_f32()
    );
    assert_eq!(cluster.state("node-2").exit_code, 0);
}

#[test]
fn a_node_that_is_killed_while_the_engine_is_away_is_brought_back() {
    let test =
        "outside::engine_restart::a_node_that_is_killed_while_the_engine_is_away_is_brought_back";
    // The kernel serves the published ports, so clients notice nothing.
    let settings = [("live-restore", true.into()), ("userland-proxy", false.into())];
    let Some(mut engine) = OwnEngine::inside(test, &settings) else { return };
    let cluster = Containers::up(3).expect("there is an engine");
    let data = Coffee::new(Shape::MIDDLE);
    during_upload(&cluster, &data, &job_id(1), |upload| {
        let killed = cluster.supervisor(60);
        let names = cluster.names();
        let others: Vec<_> = names.iter().map(String::as_str).filter(|n| *n != killed).collect();
        let process = cluster.process(&killed);
        let hit = Hit::now(&cluster, "the engine is away, the supervisor is killed");
        engine.restart(|| {
            kill_process(process, Signal::KILL).expect("it runs");
            cluster.await_parts(&[&others]);
            upload.allow(100);
            cluster.await_state(&job_id(1), "done");
        });
        let back = Instant::now();
        hit.await_back(&cluster, &[&killed]);
        println!("… {:.2} s after the engine answered", back.elapsed().as_secs_f32());
    });
    let troubles = troubles(&cluster);
    assert!(troubles.keys().eq(["member_down", "reviving"]), "{troubles:?}");
    // The engine brings back the service that brings back the nodes.
    let processes = ["reviver", "node-1"].map(|name| cluster.process(name));
    let hit = Hit::now(&cluster, "the reviver and a node are killed");
    for process in processes {
        kill_process(process, Signal::KILL).expect("it runs");
    }
    hit.await_back(&cluster, &["node-1"]);
}

#[test]
fn a_cluster_that_was_stopped_with_the_engine_goes_on_where_it_was() {
    let test =
        "outside::engine_restart::a_cluster_that_was_stopped_with_the_engine_goes_on_where_it_was";
    let Some(mut engine) = OwnEngine::inside(test, &[]) else { return };
    let cluster = Containers::up(3).expect("there is an engine");
    let data = Coffee::new(Shape::MIDDLE);
    during_upload(&cluster, &data, &job_id(1), |_| ());
    during_upload(&cluster, &data, &job_id(2), |_| {
        engine.restart(|| ());
        for (name, state) in cluster.states() {
            assert_eq!((&*state.status, state.exit_code), ("exited", 0), "{name}");
        }
        let back = Instant::now();
        cluster.start_all();
        println!("whole {:.2} s after `docker compose up`", back.elapsed().as_secs_f32());
    });
    for name in cluster.names() {
        cluster.check_result(&data, &job_id(1), &name);
    }
    assert_eq!(troubles(&cluster).get("reviving"), None);
}
