//! Faults while a job finishes. To hit that moment, a test uploads everything without declaring the
//! tables, pauses all owners of a batch, and only then declares the ends of the tables. The job
//! can't scan that batch until an owner is back.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cortado::job::{PlanSource, new_job_id, submit};
use cortado::{Cluster as Client, Observer, Progress, Target, dataset};
use cortado_client::upload;
use cortado_dataset::TableWork;
use cortado_membership::ring;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::{Coverage, JobId, META_SLOT, NodeId, home_slot};
use cortado_sdk::Requests;
use serde_json::Value;
use tests::cluster::{Cluster, Coffee, Shape, job_id, path_text, wait_for};

/// A new job whose first batch belongs to the last `replicas` nodes, and whose meta slot begins with the others.
/// Clients ask the first node first, so that one must go on answering.
fn job_with_a_batch_at_the_last(nodes: &[NodeId], replicas: usize, slots: u8) -> JobId {
    let (others, last) = nodes.split_at(nodes.len() - replicas);
    let fits = |job: &JobId| {
        let owners = |slot| ring::owners(ring::slot_key(*job, slot), nodes);
        let home = owners(home_slot(*job, 0, 0, slots));
        owners(META_SLOT).starts_with(others)
            && home[..replicas].iter().all(|owner| last.contains(owner))
    };
    std::iter::repeat_with(new_job_id).find(fits).unwrap()
}

/// Counts batches. A status may have fewer, because an acknowledgement does not wait for the coordinator's disk.
#[derive(Default)]
struct Acknowledged(AtomicU64);

impl Observer for Acknowledged {
    fn note(&self, progress: Progress<'_>) {
        if let Progress::Durable { .. } = progress {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// Uploads a dataset, pauses the owners of its first batch, and declares the tables. Returns the
/// job, its coordinator and the paused nodes.
fn stuck_in_finish(
    cluster: &Cluster,
    data: &Coffee,
    replicas: usize,
) -> (String, String, Vec<String>) {
    let nodes: Vec<NodeId> = cluster.nodes().iter().map(|node| node.name()).collect();
    let stopped: Vec<_> = nodes[nodes.len() - replicas..].iter().map(NodeId::to_string).collect();
    stopped.iter().for_each(|node| cluster.await_slots(nodes[0].as_str(), node));
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let client = Arc::new(Client::from_folder(&cluster.dir()).unwrap());
        let source = PlanSource::load("coffee").unwrap();
        let files = dataset::scan(data.dir(), &source.plan).unwrap();
        let slots = client.cluster_view().await.unwrap().slots;
        let job = job_with_a_batch_at_the_last(&nodes, replicas, slots);
        let spec = Arc::new(submit(&client, job, &source, files).await.unwrap());
        // A table of which only some batches are sent is not declared.
        let all = |table| TableWork {
            table,
            only: Some(Coverage::range(0, 1 << 32)),
            ..TableWork::default()
        };
        let mut ends = Vec::new();
        for table in 0..spec.tables.len() as u16 {
            let sent = Acknowledged::default();
            upload(&client, data.dir(), &spec, vec![all(table)], &sent).await.unwrap();
            ends.push(ClientRequest::EndTable { job, table, batches: sent.0.into_inner() });
        }
        let job_text = job.to_string();
        let status = cluster.status(&job_text);
        assert_eq!(status["state"], "uploading", "{status}");
        let coordinator = status["coordinator"].as_str().unwrap().to_owned();
        stopped.iter().for_each(|node| cluster.pause(node));
        for end in ends {
            client.ask(end).await.unwrap();
        }
        (job_text, coordinator, stopped)
    })
}

/// Waits until the job is at its finish, with slots left to do.
fn await_finish(cluster: &Cluster, job: &str) -> Value {
    wait_for("the finish to begin", 10, || {
        let status = cluster.try_status(job)?;
        assert_ne!(status["state"], "done", "too late for a fault during the finish");
        let begun = status["stages"].as_array().is_some_and(|stages| !stages.is_empty());
        (status["state"] == "finishing" && begun).then_some(status)
    })
}

fn fetch_and_check(cluster: &Cluster, data: &Coffee, job: &str) {
    let (dir, out) = (path_text(data.dir()), path_text(&cluster.path(job)));
    cluster.cortado(&["resume", job, "--data", &dir, "--out", &out]).run().ok();
    data.check(cluster, job, job);
}

#[test]
fn nodes_are_killed_during_the_finish() {
    let cluster = Cluster::up(5);
    let data = Coffee::new(Shape { transactions_per_month: 5_000, users: 3_000, seed: 4 });

    // An owner that has not scanned its slots is killed.
    let (job, coordinator, stopped) = stuck_in_finish(&cluster, &data, 3);
    let status = await_finish(&cluster, &job);
    cluster.kill(&stopped[0]);
    stopped[1..].iter().for_each(|node| cluster.resume(node));
    assert!(status["stages"][0]["complete"].as_u64() < status["stages"][0]["total"].as_u64());
    fetch_and_check(&cluster, &data, &job);
    assert_eq!(cluster.coordinator(&job), coordinator);
    cluster.start(&stopped[0]);
    cluster.await_members();

    // The job's coordinator is killed.
    let (job, coordinator, stopped) = stuck_in_finish(&cluster, &data, 3);
    await_finish(&cluster, &job);
    cluster.kill(&coordinator);
    stopped.iter().for_each(|node| cluster.resume(node));
    fetch_and_check(&cluster, &data, &job);
    assert_ne!(cluster.coordinator(&job), coordinator);
    cluster.start(&coordinator);
    cluster.await_members();

    // All nodes are killed, the coordinator among them.
    let (job, ..) = stuck_in_finish(&cluster, &data, 3);
    await_finish(&cluster, &job);
    cluster.kill_all();
    cluster.local("up").run().ok();
    fetch_and_check(&cluster, &data, &job);
}

#[test]
fn batches_that_no_node_has_any_more_are_asked_of_the_client() {
    // With only one copy, the loss of a disk loses batches. The job says so until the client sends
    // them again.
    let cluster = Cluster::empty();
    cluster.local("up").args(&["--nodes", "3", "--replicas", "1", "--min-copies", "1"]).run().ok();
    let data = Coffee::new(Shape { transactions_per_month: 5_000, users: 3_000, seed: 5 });
    let (job, coordinator, stopped) = stuck_in_finish(&cluster, &data, 1);
    let lost = &stopped[0];
    await_finish(&cluster, &job);
    cluster.kill(lost);
    cluster.local("wipe-disk").args(&[lost]).run().ok();
    cluster.start(lost);
    let waits = wait_for("the job to say what it misses", 30, || {
        let explained = cluster.json(&["explain", &job])["explanation"].as_str()?.to_owned();
        explained.contains("batches that no live node has").then_some(explained)
    });
    assert!(waits.contains("transactions"), "{waits}");
    let out = path_text(&cluster.path("none"));
    let result = cluster.cortado(&["result", &job, "--out", &out]).run();
    let _ = result.exits(4, &["no result yet"]);
    assert_eq!(cluster.coordinator(&job), coordinator);
    fetch_and_check(&cluster, &data, &job);
}

/// The connection alone shows it only after 10 s, which is longer than the client's patience.
#[test]
fn a_client_that_waits_for_its_job_notices_that_the_node_it_asked_is_gone() {
    let (cluster, data) = (Cluster::up(3), Coffee::new(Shape::TINY));
    let id = job_id(1);
    let _ = cluster.run_coffee(data.dir(), &id, "out").run().ok();
    let patience = Some(Duration::from_secs(8));
    let target = Target { profile: Some(cluster.dir()), patience, ..Target::default() };
    let client = Client::new(&target).unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let (answer, _) = runtime.block_on(async {
        let asked = client.cluster_view().await.unwrap().answered_by;
        cluster.pause(asked.as_str());
        let job = id.parse().unwrap();
        client.ask(ClientRequest::Status { job, wait_ms: 10_000 }).await.unwrap()
    });
    let ClientResponse::Status(status) = answer else { panic!("{answer:?}") };
    assert!(status.state.is_final(), "{status:?}");
}
