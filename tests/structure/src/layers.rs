//! Checks that no import in the session runs upward.

use std::collections::BTreeSet;

use crate::modules::Tree;

/// The modules of the session's root, the lowest first, as in the documentation of that root.
const LAYERS: &str = "lock listener port shares script results files job tables views local streams context system \
                      shared remote transaction planner runner idempotency statements losses relay stream_rights session \
                      inside lib";

/// Lists the imports of a higher module by a lower one, and the modules without a place.
pub(crate) fn wrong(tree: &Tree, imports: &[BTreeSet<usize>]) -> Vec<String> {
    let layer = |file: usize| {
        let name = tree.name(file);
        LAYERS.split(' ').position(|layer| name.split(['/', '.']).next() == Some(layer))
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
