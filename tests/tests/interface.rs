//! Programs that were written against a release keep working.
//!
//! Each *probe* describes one part of the interface as lines of text. `tests/releases/RELEASE/interface/`
//! has what the probes found in a release, and the tests compare it with what they find today.
//! [`record_a_release`] makes such a record.

mod build;
mod commands;
mod http;
mod library;
mod outputs;
mod plans;
mod postgres;
#[path = "../releases/10ae1ea/program.rs"]
mod program_of_10ae1ea;
#[path = "../releases/302e073/program.rs"]
mod program_of_302e073;
#[path = "../releases/6ca0030/program.rs"]
mod program_of_6ca0030;
#[path = "../releases/e6832cd/program.rs"]
mod program_of_e6832cd;
mod record;
mod sample;
mod settings;
mod shape;
mod statements;

use std::fs;
use std::path::{Path, PathBuf};

use tests::cluster::{Cluster, Cortado};

use self::build::Build;
use self::record::{Lines, Release, entries, releases_folder};

/// Fails if today's lines of a part break the record of one of the releases.
fn assert_kept(releases: &[Release], part: &str, today: &Lines) {
    let breaks: Vec<_> = releases.iter().flat_map(|release| release.breaks(part, today)).collect();
    assert!(
        breaks.is_empty(),
        "this breaks programs that were written against a release (see docs/reference/compatibility.md):\n{}",
        breaks.join("\n")
    );
}

#[test]
fn commands_and_flags_are_kept() {
    assert_kept(&Release::all(), "commands", &commands::probe(&Build::today()));
}

#[test]
fn configuration_keys_and_environment_are_kept() {
    assert_kept(&Release::all(), "settings", &settings::probe(&Build::today()));
}

#[test]
fn json_fields_and_exit_codes_are_kept() {
    assert_kept(&Release::all(), "outputs", &outputs::probe(&Build::today()));
}

#[test]
fn http_routes_and_metrics_are_kept() {
    assert_kept(&Release::all(), "http", &http::probe(&Build::today()));
}

#[test]
fn released_plans_give_their_results() {
    let build = Build::today();
    for release in Release::all() {
        let today = plans::probe(&build, &release.0.join("plans"));
        assert_kept(&[release], "plans", &today);
    }
}

/// Probes today's programs with the scripts that releases have in the folder of a part.
fn assert_scripts_kept(part: &str, probe: fn(&Build, &Path) -> Lines) {
    let mut releases = Release::all();
    releases.retain(|release| release.0.join(part).is_dir());
    assert!(!releases.is_empty());
    for release in releases {
        let today = probe(&Build::today(), &release.0.join(part));
        assert_kept(&[release], part, &today);
    }
}

#[test]
fn released_statements_give_their_results() {
    assert_scripts_kept("sql", statements::probe);
}

#[test]
fn the_postgres_port_gives_its_released_answers() {
    assert_scripts_kept("postgres", postgres::probe);
}

#[test]
fn public_items_of_the_library_are_kept() {
    assert_kept(&Release::all(), "library", &library::probe(&Build::today().sources));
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
    let client = "use wire::Status; pub struct Options { pub nodes: u16 } \
                  pub fn up(options: &Options) -> Status {}";
    let wire = "pub struct Status { pub home: String } pub struct Internal;";
    let release = Release(folder.path().join("r"));
    release.write("library", &probe(client, wire));
    let breaks = |client: &str, wire: &str| release.breaks("library", &probe(client, wire));

    let moved =
        format!("mod inner {{ {client} }} pub use inner::{{Options, up}}; pub fn down() {{}}");
    assert_eq!(
        breaks(&moved, "pub struct Status { pub home: String, pub owner: String }"),
        [""; 0]
    );
    assert_eq!(
        breaks(client, &wire.replace("home", "coordinator")),
        ["r, library: gone or changed: wire::Status.home: String"]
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

/// Runs the program of a release, which starts its own cluster and computes the coffee reports. The
/// program finds `cortado-node` by the environment, so the test calls itself in a second process.
fn check_program(program: impl AsyncFnOnce(&Path, &Path, &Path) -> Result<u64, cortado::Error>) {
    let data = releases_folder().join("inputs/coffee");
    if let Some(folder) = std::env::var_os("PROGRAM_FOLDER").map(PathBuf::from) {
        let (dir, out) = (folder.join("cluster"), folder.join("out"));
        let rows = tokio::runtime::Runtime::new().unwrap().block_on(program(&dir, &data, &out));
        return fs::write(folder.join("rows"), rows.unwrap().to_string()).unwrap();
    }
    // It stops the nodes if the program fails.
    let cluster = Cluster::empty();
    let (this, test) = (std::env::current_exe().unwrap(), std::thread::current());
    Cortado::of(&this, &["--exact", test.name().unwrap()])
        .env("PROGRAM_FOLDER", cluster.path(""))
        .env("CORTADO_NODE", Build::today().programs.join("cortado-node"))
        .run()
        .ok();

    let tables = ["transactions", "transaction_items", "users", "stores", "menu_items"];
    let files = tables.iter().flat_map(|table| entries(&data.join(table)));
    let lines = files.map(|file| fs::read_to_string(file).unwrap().lines().count() - 1);
    let rows = fs::read_to_string(cluster.path("rows")).unwrap();
    assert_eq!(rows, lines.sum::<usize>().to_string());
    let reports = plans::reports("coffee", &cluster.path("out"));
    let recorded = Release(releases_folder().join("6ca0030")).read("plans");
    assert!(reports.len() > 20, "{reports:?}");
    assert_eq!(reports.difference(&recorded).collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn the_program_of_6ca0030_runs() {
    check_program(program_of_6ca0030::run);
}

#[test]
fn the_program_of_10ae1ea_runs() {
    check_program(program_of_10ae1ea::run);
}

#[test]
fn the_program_of_302e073_runs() {
    check_program(program_of_302e073::run);
}

#[test]
fn the_program_of_e6832cd_runs() {
    check_program(program_of_e6832cd::run);
}

/// Writes the record of a release, from its checkout and the folder of its built programs:
///
/// ```sh
/// RELEASE=NAME RELEASE_SOURCES=/checkout RELEASE_PROGRAMS=/checkout/target/debug \
///     cargo nextest run --workspace --run-ignored only interface::record_a_release
/// ```
/// The release's plans are copied into the record if `tests/releases/inputs/` has a folder of their
/// name. The statements in `tests/releases/NAME/sql/` and `postgres/` have to be there before.
#[test]
#[ignore = "writes the record of a release"]
fn record_a_release() {
    let variable =
        |name| PathBuf::from(std::env::var_os(name).unwrap_or_else(|| panic!("set {name}")));
    let build =
        Build { sources: variable("RELEASE_SOURCES"), programs: variable("RELEASE_PROGRAMS") };
    let release = Release(releases_folder().join(variable("RELEASE")));
    let plans = release.0.join("plans");
    fs::create_dir_all(&plans).unwrap();
    for plan in entries(&build.sources.join("plans")) {
        if releases_folder().join("inputs").join(plan.file_stem().unwrap()).is_dir() {
            fs::copy(&plan, plans.join(plan.file_name().unwrap())).unwrap();
        }
    }
    if build.has("sql") {
        release.write("sql", &statements::probe(&build, &release.0.join("sql")));
    }
    if release.0.join("postgres").is_dir() {
        release.write("postgres", &postgres::probe(&build, &release.0.join("postgres")));
    }
    release.write("commands", &commands::probe(&build));
    release.write("settings", &settings::probe(&build));
    release.write("library", &library::probe(&build.sources));
    release.write("plans", &plans::probe(&build, &plans));
    release.write("outputs", &outputs::probe(&build));
    release.write("http", &http::probe(&build));
}
