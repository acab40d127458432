//! Runs the scripts of `tests/sql/` and `tests/sql/cluster/` on a cluster.

#[path = "../../crates/session/tests/session/runner.rs"]
mod runner;

use std::path::Path;
use std::sync::Arc;

use cortado::sql::Session;
use tests::cluster::Cluster;

#[test]
fn scripts_pass_on_a_cluster() {
    let cluster = Cluster::up(3);
    runner::run_scripts(
        &Path::new(env!("CARGO_MANIFEST_DIR")).join("sql"),
        &[".", "cluster"],
        |options| {
            let mut session = Session::new(
                Arc::new(cortado::Cluster::from_folder(&cluster.dir()).unwrap()),
                options,
            );
            async move |sql: &str| session.run(sql).await.map_err(|error| error.to_string())
        },
    );
}
