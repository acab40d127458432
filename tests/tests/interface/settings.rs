//! The keys of a node's configuration, and the variables of the environment that the programs read.

use std::fs;
use std::path::Path;

use tests::cluster::path_text;

use super::build::Build;
use super::record::{Lines, entries};

pub(super) fn probe(build: &Build) -> Lines {
    let mut lines = Lines::new();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("node.toml");
    // The node never starts: each configuration has one wrong key, and lacks the required ones.
    let complaint = |setting: String| {
        fs::write(&file, setting).unwrap();
        let call = build.call("cortado-node", &["--config", &path_text(&file)]);
        call.run().exits(2, &[]).stderr.replace("\\n", "\n")
    };
    keys("", &complaint, &mut lines);
    for folder in ["client/src", "node/src"] {
        variables(&build.sources.join(folder), &mut lines);
    }
    lines
}

/// Finds the keys of a table and their types in the node's complaints about wrong ones.
fn keys(table: &str, complaint: &dyn Fn(String) -> String, lines: &mut Lines) {
    let unknown = complaint(format!("{table}no_such_key = 1"));
    for key in quoted(expected(&unknown).unwrap_or_else(|| panic!("{unknown}"))) {
        let key = format!("{table}{key}");
        match expected(&complaint(format!("{key} = 1.5"))) {
            Some(kind) if kind.starts_with("struct ") => keys(&format!("{key}."), complaint, lines),
            Some(kind) => lines.extend([format!("key {key}: {kind}")]),
            None => {
                let unknown = complaint(format!("{key} = '?'"));
                let words = quoted(expected(&unknown).unwrap_or_default());
                lines.extend(words.map(|word| format!("key {key}: accepts {word}")));
            }
        }
        lines.insert(format!("key {key}"));
    }
}

/// What a complaint says that the node expected.
fn expected(complaint: &str) -> Option<&str> {
    complaint.split_once(", expected ")?.1.lines().next()
}

/// The words in backticks.
fn quoted(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

/// Finds the variables that the sources below a folder name.
fn variables(folder: &Path, lines: &mut Lines) {
    for path in entries(folder).into_iter().filter(|path| path.file_stem().unwrap() != "tests") {
        if path.is_dir() {
            variables(&path, lines);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).unwrap();
            // `env!` reads a variable of the build.
            let text = text.split("\nmod tests {").next().unwrap().replace("env!(\"", "\"env!");
            let is_name = |text: &str| text.bytes().all(|it| it.is_ascii_uppercase() || it == b'_');
            let is_variable =
                |it: &&str| *it == "NO_COLOR" || it.starts_with("CORTADO_") && is_name(it);
            lines
                .extend(text.split('"').filter(is_variable).map(|name| format!("variable {name}")));
        }
    }
}
