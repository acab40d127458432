//! Programs that follow the manual of the last release keep working.
//!
//! Each *probe* describes one part of the interface as lines of text. `tests/releases/RELEASE/interface/`
//! has what the probes found in that release, and the tests compare it with what they find today.
//! [`record_a_release`] makes the record.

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
fn public_items_of_the_library_are_kept() {
    assert_kept("library", &library::probe(&Build::today().sources));
}

/// The probe and the comparison together, on sources that are changed on purpose.
#[test]
fn planted_changes_of_a_library_are_found_and_harmless_ones_pass() {
    let folder = tempfile::tempdir().unwrap();
    let probe = |client: &str, protocol: &str| {
        let manifest = "cortado = { path = \"client\" }\nwire = { path = \"wire\" }\n";
        fs::write(folder.path().join("Cargo.toml"), manifest).unwrap();
        for (name, text) in [("client", client), ("wire", protocol)] {
            fs::create_dir_all(folder.path().join(name).join("src")).unwrap();
            fs::write(folder.path().join(name).join("src/lib.rs"), text).unwrap();
        }
        library::probe(folder.path())
    };
    let client = "pub use wire::Status; pub struct Options { pub nodes: u16 } \
                  pub fn up(options: &Options) -> Status {}";
    let wire = "pub struct Status { pub home: String } pub struct Internal;";
    let release = Release(folder.path().join("r"));
    release.write("library", &probe(client, wire));
    let breaks = |client: &str, wire: &str| release.breaks("library", &probe(client, wire));

    let moved = format!(
        "mod inner {{ {client} }} pub use inner::{{Options, Status, up}}; pub fn down() {{}}"
    );
    assert_eq!(
        breaks(&moved, "pub struct Status { pub home: String, pub owner: String }"),
        [""; 0]
    );
    assert_eq!(
        breaks(client, &wire.replace("home", "coordinator")),
        ["r, library: gone or changed: cortado::Status.home: String"]
    );
    assert_eq!(
        breaks(&client.replace("u16", "u8, pub more: bool"), wire),
        [
            "r, library: gone or changed: cortado::Options.nodes: u16",
            "r, library: newly required: cortado::Options: literal requires more",
        ]
    );
    let private = breaks(&client.replace("pub fn", "fn"), wire).join("\n");
    assert!(private.contains("gone or changed: cortado::up: fn(&cortado::Options)"), "{private}");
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
    release.write("library", &library::promised(library::probe(&build.sources)));
    release.write("plans", &plans::probe(&build, &plans));
    release.write("outputs", &outputs::probe(&build));
    release.write("http", &http::probe(&build));
}
