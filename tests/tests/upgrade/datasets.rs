//! Datasets that were sent over HTTP stay on their node.

use tests::cluster::{Answer, Released, job_id};

use super::access::bearer;
use super::answers::{self, also_after_a_restart, assert_keeps};
use super::jobs::assert_result;

/// A request of the client that has sent the datasets, to the node that has them.
fn ask(
    cluster: &Released,
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &[u8],
) -> Answer {
    let token = bearer(cluster, "alice");
    let headers = [headers, &[("Authorization", &token), ("Tus-Resumable", "1.0.0")]].concat();
    cluster.http("node-2").send(method, path, &headers, body)
}

pub(super) fn datasets_run_jobs_and_a_file_goes_on_by_tus(cluster: &Released) {
    cluster.start_all();
    let old = answers::json(cluster, "datasets.json");
    also_after_a_restart(cluster, || {
        let now = ask(cluster, "GET", "/api/v1/datasets", &[], b"").json();
        assert_keeps("datasets", &old, &now, &["expires"]);
    });

    let file = std::fs::read(cluster.path("inputs/rides/rides/all.csv")).unwrap();
    let (location, half) = (answers::text(cluster, "tus-location"), file.len() / 2);
    let offset = half.to_string();
    assert_eq!(ask(cluster, "HEAD", &location, &[], b"").header("upload-offset"), Some(&*offset));
    let headers = [("Content-Type", "application/offset+octet-stream"), ("Upload-Offset", &offset)];
    let sent = ask(cluster, "PATCH", &location, &headers, &file[half..]);
    assert_eq!(sent.status, 204, "{sent:?}");

    let plan = std::fs::read(cluster.path("inputs/rides.toml")).unwrap();
    for (dataset, job) in [("whole", job_id(1)), ("half", job_id(2))] {
        let path = format!("/api/v1/jobs?dataset={dataset}&job={job}");
        let submitted = ask(cluster, "POST", &path, &[], &plan);
        assert_eq!(submitted.status, 201, "{submitted:?}");
        let done = cluster.await_state(&job, "done");
        assert_eq!(done["owner"], "alice");
        assert_result(cluster, &job, "over-http");
    }
}
