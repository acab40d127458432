//! Checks how the files of each crate depend on each other, and prints what is wrong:
//!
//! - files that import each other in a circle, in any crate. A name that a crate's root or a
//!   folder's file re-exports counts as an import of the file that defines it;
//! - in the core and the coordinator: a component that names another component, the router or the fixtures of tests,
//!   and `&mut Facts` outside the router;
//! - in the router: a function of more than 25 lines, or a long arm in one of its tables;
//! - in the session: an import of a higher layer;
//! - a message that has no sample;
//! - a file of tests that is part of no test program.
//!
//! Call `structure FOLDER` with the folder of the workspace; `scripts/structure.sh` does so.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, Result};

mod circles;
mod core;
mod flows;
mod layers;
mod messages;
mod modules;
mod paths;
mod unused;

fn main() -> Result<ExitCode> {
    let root = PathBuf::from(std::env::args().nth(1).context("usage: structure FOLDER")?);
    let members = modules::members(&root)?;
    let (mut wrong, mut files) = (messages::wrong(&root)?, 0);
    wrong.extend(unused::wrong(&root, &members)?);
    for (name, source) in modules::crates(&root, &members)? {
        let tree = modules::Tree::read(&source)?;
        files += tree.files.len();
        let imports = paths::imports(&tree);
        for circle in circles::circles(&imports) {
            let circle: Vec<_> = circle.into_iter().map(|file| tree.name(file)).collect();
            wrong.push(format!("{name}: these files import each other: {}", circle.join(", ")));
        }
        if name == "cortado-coordinator" {
            wrong.extend(core::wrong_in_coordinator(&tree));
        }
        if name == "cortado-session" {
            wrong.extend(layers::wrong(&tree, &imports));
        }
        if name == "cortado-core" {
            wrong.extend(core::wrong(&tree, &imports));
            wrong.extend(flows::wrong(&tree));
        }
    }
    for line in &wrong {
        println!("{line}");
    }
    println!("structure: {files} files, {} faults", wrong.len());
    Ok(if wrong.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
