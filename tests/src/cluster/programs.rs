//! Where the built programs are.

use std::path::PathBuf;

/// The folder of the programs. Programs of this crate run there too; its tests run in `build/PACKAGE/HASH/out` below it.
pub(crate) fn programs() -> PathBuf {
    let program = std::env::current_exe().expect("a running program has a path");
    let folder = program.parent().expect("a program lies in a folder");
    let above = folder.ancestors().nth(4).filter(|_| folder.ends_with("out"));
    above.unwrap_or(folder).to_owned()
}

/// The path of the program `cortado`; `cortado-node` is in the same folder.
///
/// # Panics
/// If one of them was not built.
#[must_use]
pub fn program() -> PathBuf {
    for name in ["cortado", "cortado-node"] {
        let path = programs().join(name);
        assert!(
            path.is_file(),
            "{} is missing: run `cargo build --workspace --bins` first",
            path.display()
        );
    }
    programs().join("cortado")
}
