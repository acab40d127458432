//! The archive of `scripts/package.sh`, used outside the checkout.

use std::collections::BTreeSet;
use std::path::Path;

use tests::cluster::{Cluster, Cortado, job_id, path_text, program};
use tests::containers::repository;

/// Prepares a command that runs in a folder.
fn inside(folder: &Path, command: &[&str]) -> Cortado {
    Cortado::of(Path::new("env"), &["--chdir", &path_text(folder)]).args(command)
}

fn names(folder: &Path) -> BTreeSet<String> {
    let entries = std::fs::read_dir(folder).unwrap();
    entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

fn package(programs: &Path, out: &Path) -> Cortado {
    let script = repository().join("scripts/package.sh");
    Cortado::of(&script, &[&path_text(out)]).env("PACKAGE_BIN", programs).within(150)
}

#[test]
fn the_unpacked_archive_gives_the_reports_of_the_sample() {
    let temporary = tempfile::tempdir().unwrap();
    let folder = temporary.path().canonicalize().unwrap();
    let made = package(program().parent().unwrap(), &folder).run().ok();
    eprint!("{}", made.stderr);

    let mut packages = names(&folder);
    assert!(packages.remove("SHA256SUMS"), "{packages:?}");
    let checked = inside(&folder, &["LC_ALL=C", "sha256sum", "--check", "SHA256SUMS"]).run().ok();
    let checked = checked.stdout.lines().filter_map(|line| line.strip_suffix(": OK"));
    assert_eq!(checked.map(str::to_owned).collect::<BTreeSet<_>>(), packages);

    let name = packages.iter().find_map(|file| file.strip_suffix(".tar.gz")).unwrap();
    inside(&folder, &["tar", "-xzf", &format!("{name}.tar.gz")]).run().ok();
    let unpacked = folder.join(name);
    let content = ["LICENSE", "cortado", "cortado-node", "cortado-node.service"];
    let manual = ["CHANGELOG.md", "README.md", "deploy", "docs", "plans", "results"];
    assert_eq!(names(&unpacked), content.into_iter().chain(manual).map(str::to_owned).collect());
    assert!(unpacked.join("docs/reference/sql.md").is_file());

    let cluster = Cluster::empty();
    let cortado = |arguments: &[&str]| inside(&unpacked, &["./cortado"]).args(arguments);
    let profile = path_text(&cluster.dir());
    cortado(&["local", "up", "--dir", &profile, "--nodes", "3"]).run().ok();
    let node = cluster.process("node-1").unwrap().pid;
    let daemon = std::fs::read_link(format!("/proc/{node}/exe")).unwrap();
    assert_eq!(daemon, unpacked.join("cortado-node"));

    let (data, out) = (path_text(&repository().join("data/sample")), cluster.path("out"));
    let run = cortado(&["--cluster", &profile, "run", "coffee", "--data", &data]);
    run.args(&["--job", &job_id(1), "--out", &path_text(&out)]).run().ok();
    let expected = repository().join("results/sample");
    assert_eq!(names(&out), names(&expected));
    for name in names(&out) {
        let read = |folder: &Path| std::fs::read_to_string(folder.join(&name)).unwrap();
        assert_eq!(read(&out), read(&expected), "{name}");
    }
}

#[test]
fn nothing_is_packaged_if_a_program_is_missing() {
    let folder = tempfile::tempdir().unwrap();
    package(folder.path(), &folder.path().join("out")).run().exits(1, &["cortado is missing"]);
    assert!(names(folder.path()).is_empty());
}
