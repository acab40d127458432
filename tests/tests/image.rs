//! What `docker build .` is given. The tests with containers run programs that were built before, so they
//! do not notice if a source is missing there.

use std::path::{Path, PathBuf};

use tests::cluster::program;
use tests::containers::repository;

#[test]
fn the_context_of_the_image_has_all_that_the_programs_are_built_from() {
    let read = |path: PathBuf| std::fs::read_to_string(path).unwrap();
    let root = repository().canonicalize().unwrap();
    // Cargo reads the manifests of all members.
    let manifest = read(root.join("Cargo.toml"));
    let members = manifest.lines().find(|line| line.starts_with("members = ")).unwrap();
    let mut needed: Vec<_> = members.split('"').skip(1).step_by(2).map(PathBuf::from).collect();
    // Beside a program it lists the sources, as a rule for make.
    for name in ["cortado.d", "cortado-node.d"] {
        let rule = read(program().with_file_name(name)).replace("\\ ", "\0");
        for source in rule.split_whitespace().skip(1) {
            let source = root.join(source.replace('\0', " ")).canonicalize().unwrap();
            assert!(source.starts_with(&root), "{name}: {source:?} is of another checkout");
            needed.push(source.strip_prefix(&root).unwrap().to_owned());
        }
    }
    assert!(needed.iter().any(|path| path == Path::new("plans/coffee.toml")), "{needed:?}");
    let ignore = read(root.join(".dockerignore"));
    let given: Vec<_> = ignore.lines().filter_map(|line| line.strip_prefix('!')).collect();
    needed.retain(|path| !given.iter().any(|given| path.starts_with(given)));
    assert!(needed.is_empty(), ".dockerignore leaves out {needed:?}");
}
