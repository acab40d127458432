//! Holds new jobs in the queue of a cluster with `max_running_jobs = 1`.

use super::{Cluster, Coffee, Running, Shape, job_id, wait_for};

impl Cluster {
    /// Takes the place with an upload that waits at a gate.
    #[must_use]
    pub fn occupy(&self) -> (Running, Coffee) {
        let (coffee, job) = (Coffee::new(Shape::TINY), job_id(1));
        let upload = self.run_coffee(coffee.dir(), &job, "out").gate(coffee.dir(), 0).spawn();
        self.await_state(&job, "uploading");
        (upload, coffee)
    }

    /// Waits until a job is queued, and returns its id.
    #[must_use]
    pub fn await_queued(&self) -> String {
        wait_for("a queued job", 30, || {
            let jobs = self.json(&["jobs"]);
            let queued = jobs.as_array()?.iter().find(|job| job["state"] == "queued")?;
            queued["job"].as_str().map(str::to_owned)
        })
    }
}
