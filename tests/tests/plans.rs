//! A user's plan is handled like the built-in one.

use tests::cluster::{Cluster, path_text};

tests::share_cluster!(
    cases_on_three_nodes,
    3,
    [
        the_sample_gives_the_reports_that_stand_beside_it,
        a_second_plan_equals_an_independent_computation,
        a_plan_with_functions_having_and_two_tables_equals_an_independent_computation
    ]
);

/// The dataset and the reports in this repository, which people can read.
fn the_sample_gives_the_reports_that_stand_beside_it(cluster: Cluster) {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let (data, expected) = (path_text(&root.join("data/sample")), root.join("results/sample"));
    let (job, out) = (cluster.job_id(1), cluster.path("out"));
    let arguments = ["run", "coffee", "--data", &data, "--job", &job, "--out", &path_text(&out)];
    cluster.cortado(&arguments).run().ok();
    let names = |folder: &std::path::Path| {
        let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name());
        entries.collect::<std::collections::BTreeSet<_>>()
    };
    assert_eq!(names(&out), names(&expected));
    for name in names(&out) {
        let read = |folder: &std::path::Path| std::fs::read_to_string(folder.join(&name)).unwrap();
        assert_eq!(read(&out), read(&expected), "{}", name.display());
    }
}

#[path = "../../crates/engine/tests/support/mod.rs"]
mod support;

type Made = fn(&mut support::Random, u64) -> support::Dataset;
type Reports = fn(&support::Dataset) -> Vec<(&'static str, String)>;

/// Runs a plan over generated datasets. Its results must equal those of a simple program, and those
/// that one process computes from the same files.
fn equals_an_independent_computation(cluster: &Cluster, text: &str, made: Made, reports: Reports) {
    let plan = cluster.path("plan.toml");
    std::fs::write(&plan, text).unwrap();
    for seed in 1..=3 {
        let data = cluster.path(&format!("data-{seed}"));
        let dataset = made(&mut support::Random(seed), 5_000);
        for (name, bytes) in dataset.iter().flatten() {
            let path = data.join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, bytes).unwrap();
        }
        let (job, out) = (cluster.job_id(seed), cluster.path(&format!("out-{seed}")));
        let (plan, dir, out_dir) = (path_text(&plan), path_text(&data), path_text(&out));
        let arguments = ["run", &plan, "--data", &dir, "--job", &job, "--out", &out_dir];
        cluster.cortado(&arguments).args(&["--max-rejects", "100%"]).run().ok();
        for (name, expected) in reports(&dataset) {
            assert_eq!(std::fs::read_to_string(out.join(name)).unwrap(), expected, "{name}");
        }
        let verified = cluster.json(&["verify", &job, "--recompute", &dir]);
        assert_eq!(verified["ok"], true, "{verified}");
    }
}

fn a_second_plan_equals_an_independent_computation(cluster: Cluster) {
    use support::rides;
    equals_an_independent_computation(&cluster, rides::PLAN, rides::dataset, rides::reports);
}

fn a_plan_with_functions_having_and_two_tables_equals_an_independent_computation(cluster: Cluster) {
    use support::sales;
    equals_an_independent_computation(&cluster, sales::PLAN, sales::dataset, sales::reports);
}
