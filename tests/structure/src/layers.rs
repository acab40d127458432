//! Checks that no import in the session runs upward.

use std::collections::BTreeSet;

use crate::modules::Tree;

/// The documentation of the session's root, whose table has a row for each layer, the highest first.
const ROOT: &str = include_str!("../../../crates/session/src/lib.rs");

/// Lists the imports of a higher module by a lower one, and the modules without a place.
pub(crate) fn wrong(tree: &Tree, imports: &[BTreeSet<usize>]) -> Vec<String> {
    let rows = ROOT.lines().filter(|line| line.starts_with("//! |"));
    let mut layers = Vec::from_iter(
        ["lib"].into_iter().chain(rows.flat_map(|row| row.split('`').skip(1).step_by(2))),
    );
    layers.reverse();
    let layer = |file: usize| {
        let name = tree.name(file);
        layers.iter().position(|layer| name.split(['/', '.']).next() == Some(layer))
    };
    let mut wrong = Vec::new();
    for (file, imported) in imports.iter().enumerate() {
        let name = tree.name(file);
        let Some(own) = layer(file) else {
            wrong.push(format!("cortado-session: {name} is in no layer"));
            continue;
        };
        for higher in imported.iter().filter(|other| layer(**other) > Some(own)) {
            wrong.push(format!("cortado-session: {name} imports {} above it", tree.name(*higher)));
        }
    }
    wrong
}
