//! Programs that follow the manual of the last release keep working.
//!
//! Each *probe* describes one part of the interface as lines of text. `tests/releases/RELEASE/interface/`
//! has what the probes found in that release, and the tests compare it with what they find today.
//! [`record_a_release`] makes the record. The compiler checks the [`library`].

mod build;
mod commands;
mod http;
mod library;
mod outputs;
mod plans;
mod postgres;
#[path = "../releases/ed6a1c2/program.rs"]
mod program;
mod record;
mod sample;
mod settings;
mod shape;
mod statements;

use std::fs;
use std::path::PathBuf;

use self::build::Build;
use self::record::{Lines, Release, entries, releases_folder};

/// Fails if today's lines of a part break the record.
fn assert_kept(part: &str, today: &Lines) {
    let breaks = Release::last().breaks(part, today);
    assert!(
        breaks.is_empty(),
        "this breaks programs that were written against the last release (see docs/reference/compatibility.md):\n{}",
        breaks.join("\n")
    );
}

#[test]
fn commands_and_flags_are_kept() {
    assert_kept("commands", &commands::probe(&Build::today()));
}

#[test]
fn configuration_keys_and_environment_are_kept() {
    assert_kept("settings", &settings::probe(&Build::today()));
}

#[test]
fn json_fields_and_exit_codes_are_kept() {
    assert_kept("outputs", &outputs::probe(&Build::today()));
}

#[test]
fn http_routes_and_metrics_are_kept() {
    assert_kept("http", &http::probe(&Build::today()));
}

#[test]
fn released_plans_give_their_results() {
    assert_kept("plans", &plans::probe(&Build::today(), &Release::last().0.join("plans")));
}

#[test]
fn released_statements_give_their_results() {
    assert_kept("sql", &statements::probe(&Build::today(), &Release::last().0.join("sql")));
}

#[test]
fn the_postgres_port_gives_its_released_answers() {
    assert_kept("postgres", &postgres::probe(&Build::today(), &Release::last().0.join("postgres")));
}

#[test]
fn the_released_program_runs() {
    let (build, data) = (Build::today(), releases_folder().join("inputs/coffee"));
    let probed = build.up(1);
    let (dir, out) = (probed.cluster.dir(), probed.cluster.path("out"));
    let rows = tokio::runtime::Runtime::new().unwrap().block_on(program::run(&dir, &data, &out));

    let tables = ["transactions", "transaction_items", "users", "stores", "menu_items"];
    let files = tables.iter().flat_map(|table| entries(&data.join(table)));
    let lines = files.map(|file| fs::read_to_string(file).unwrap().lines().count() - 1);
    assert_eq!(rows.unwrap(), lines.sum::<usize>() as u64);
    let (reports, recorded) = (plans::reports("coffee", &out), Release::last().read("plans"));
    assert!(reports.len() > 20, "{reports:?}");
    assert_eq!(reports.difference(&recorded).collect::<Vec<_>>(), [""; 0]);
}

/// Writes the record of the last release, from its checkout and the folder of its built programs:
///
/// ```sh
/// RELEASE_SOURCES=/checkout RELEASE_PROGRAMS=/checkout/target/debug \
///     cargo nextest run --workspace --run-ignored only interface::record_a_release
/// ```
/// The release's plans are copied into the record if `tests/releases/inputs/` has a folder of their
/// name. The statements in `tests/releases/RELEASE/sql/` and `postgres/` have to be there before.
#[test]
#[ignore = "writes the record of a release"]
fn record_a_release() {
    let variable =
        |name| PathBuf::from(std::env::var_os(name).unwrap_or_else(|| panic!("set {name}")));
    let build =
        Build { sources: variable("RELEASE_SOURCES"), programs: variable("RELEASE_PROGRAMS") };
    let release = Release::last();
    let plans = release.0.join("plans");
    fs::create_dir_all(&plans).unwrap();
    for plan in entries(&build.sources.join("plans")) {
        if releases_folder().join("inputs").join(plan.file_stem().unwrap()).is_dir() {
            fs::copy(&plan, plans.join(plan.file_name().unwrap())).unwrap();
        }
    }
    release.write("sql", &statements::probe(&build, &release.0.join("sql")));
    release.write("postgres", &postgres::probe(&build, &release.0.join("postgres")));
    release.write("commands", &commands::probe(&build));
    release.write("settings", &settings::probe(&build));
    release.write("plans", &plans::probe(&build, &plans));
    release.write("outputs", &outputs::probe(&build));
    release.write("http", &http::probe(&build));
}
