//! SQL in one process. These tests need neither the node nor the client, so they are built soonest after a change.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod answers;
mod bench;
mod changes;
mod doubts;
mod files;
mod leaderless;
mod meaning;
mod runner;
mod system;

use std::path::Path;

use cortado_session::Session;

#[test]
fn scripts_pass_in_one_process() {
    runner::run_scripts(
        &Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/sql"),
        &["."],
        |options| {
            let mut session = Session::in_process(options);
            async move |sql: &str| {
                bench::run(&mut session, sql, &()).await.map_err(|error| error.to_string())
            }
        },
    );
}
