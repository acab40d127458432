//! Jobs keep their states, results, receipts and rejected rows, and uploads go on.

use serde_json::Value;
use tests::cluster::{Released, path_text};

use super::answers::{self, also_after_a_restart, assert_keeps, await_keeps};

/// The job with rows that the releases read differently.
const CHANGED: &str = "changed";

/// The id of the job that has this name in the archive.
pub(super) fn id_of(cluster: &Released, name: &str) -> String {
    answers::text(cluster, &format!("jobs/{name}/id"))
}

/// The ids of the jobs in a list.
pub(super) fn ids(jobs: &Value) -> Value {
    jobs.as_array().unwrap().iter().map(|job| job["job"].clone()).collect()
}

fn dataset_of(cluster: &Released, name: &str) -> String {
    path_text(&cluster.path(&answers::text(cluster, &format!("jobs/{name}/data"))))
}

/// The names of the jobs that have a result.
fn finished(cluster: &Released) -> Vec<String> {
    let folder = cluster.path("answers/jobs");
    let mut names = answers::names(&folder);
    names.retain(|name| folder.join(name).join("result").is_dir());
    assert!(names.len() >= 4, "the archive has only {names:?}");
    names
}

/// Checks that a job has the reports, the receipt and the rejected rows that the old program gave for the
/// job `name`.
pub(super) fn assert_result(cluster: &Released, job: &str, name: &str) {
    let out = tempfile::tempdir().unwrap();
    cluster.cortado(&["result", job, "--out", &path_text(out.path())]).run().ok();
    let old = answers::files(&cluster.path(&format!("answers/jobs/{name}/result")));
    let now = answers::files(out.path());
    assert!(old.contains_key("receipt.json"));
    assert_eq!(now.keys().collect::<Vec<_>>(), old.keys().collect::<Vec<_>>(), "{name}");
    for (file, bytes) in &old {
        let (old, now) = (String::from_utf8_lossy(bytes), String::from_utf8_lossy(&now[file]));
        let first = old.lines().zip(now.lines()).find(|(old, now)| old != now);
        assert!(old == now, "{file} of {name} has changed; old and new line: {first:?}");
    }
    let old = answers::lines(cluster, &format!("jobs/{name}/rejects.ndjson"));
    let now = cluster.cortado(&["rejects", job, "--json"]).run().ok().json_lines();
    assert_keeps(&format!("rejects of {name}"), &old.into(), &now.into(), &[]);
    let old = answers::json(cluster, &format!("jobs/{name}/verify.json"));
    let now = cluster.json(&["verify", job]);
    assert_keeps(&format!("verify of {name}"), &old, &now, &["job", "compared"]);
}

fn assert_recomputed(cluster: &Released, job: &str, name: &str) {
    let old = answers::json(cluster, &format!("jobs/{name}/verify.json"));
    let now = cluster.json(&["verify", job, "--recompute", &dataset_of(cluster, name)]);
    assert_keeps(&format!("verify --recompute of {name}"), &old, &now, &["job"]);
}

fn assert_members(cluster: &Released) {
    let of_this_run =
        ["answered_by", "supervisor", "client_addr", "http_addr", "pg_addr", "generation", "jobs"];
    // Copied folders begin a new epoch of the catalog.
    let of_catalog = ["epoch", "leader"];
    let of_release = ["protocol", "version", "oldest_protocol", "newest_protocol"];
    let ignored = [&of_this_run[..], &of_catalog, &of_release].concat();
    let old = answers::json(cluster, "nodes.json");
    await_keeps("nodes", &old, &ignored, || cluster.json(&["nodes"]));
}

fn assert_jobs(cluster: &Released) {
    let old = answers::json(cluster, "jobs.json");
    await_keeps("jobs", &ids(&old), &[], || ids(&cluster.json(&["jobs"])));
    // Jobs of log format 1, which have no owner, may lose their batches unless they are done.
    let keeps_batches = |job: &Value| job.get("owner").is_some() || job["state"] == "done";
    for job in old.as_array().unwrap() {
        let id = job["job"].as_str().unwrap();
        let mut ignored = vec!["home", "coordinator", "stages", "waits_for"];
        if !keeps_batches(job) {
            ignored.extend(["batches", "declared", "rows", "bytes", "missing"]);
        }
        await_keeps(&format!("job {id}"), job, &ignored, || cluster.status(id));
    }
}

pub(super) fn members_and_jobs_are_as_they_were(cluster: &Released) {
    cluster.start_all();
    also_after_a_restart(cluster, || {
        assert_members(cluster);
        assert_jobs(cluster);
        for name in finished(cluster) {
            assert_result(cluster, &id_of(cluster, &name), &name);
        }
        let cancelled = id_of(cluster, "cancelled");
        let resume = ["resume", &cancelled, "--data", &dataset_of(cluster, "cancelled")];
        cluster.cortado(&resume).run().exits(1, &["cancelled"]);
    });
}

pub(super) fn finished_jobs_are_computed_again_to_the_same_bytes(cluster: &Released) {
    cluster.start_all();
    also_after_a_restart(cluster, || {
        for name in finished(cluster).iter().filter(|name| *name != CHANGED) {
            assert_recomputed(cluster, &id_of(cluster, name), name);
        }
    });
}

/// Resumes the interrupted upload of the dataset that the job `name` has read to its end.
fn resume(cluster: &Released, name: &str) {
    let job = id_of(cluster, &format!("{name}-upload"));
    let (data, out) = (dataset_of(cluster, name), path_text(&cluster.path("resumed")));
    cluster
        .cortado(&["resume", &job, "--data", &data, "--out", &out, "--max-rejects", "100%"])
        .run()
        .ok();
    also_after_a_restart(cluster, || {
        assert_result(cluster, &job, name);
        assert_recomputed(cluster, &job, name);
    });
}

pub(super) fn an_upload_goes_on(cluster: &Released) {
    cluster.start_all();
    cluster.restart();
    resume(cluster, "orders");
}

/// Exponents, offsets and the like stand in batches that were acknowledged and in batches that were not.
pub(super) fn rows_that_releases_read_differently_keep_their_rules(cluster: &Released) {
    cluster.start_all();
    assert_recomputed(cluster, &id_of(cluster, CHANGED), CHANGED);
    resume(cluster, CHANGED);
}

pub(super) fn a_deleted_job_stays_deleted(cluster: &Released) {
    cluster.start_all();
    let (job, data) = (id_of(cluster, "deleted"), dataset_of(cluster, "deleted"));
    let plan = path_text(&cluster.path("inputs/rides.toml"));
    also_after_a_restart(cluster, || {
        cluster.cortado(&["status", &job]).run().exits(3, &["deleted"]);
        cluster
            .cortado(&["run", &plan, "--data", &data, "--job", &job])
            .run()
            .exits(3, &["deleted"]);
    });
}
