//! Compiles the small C libraries that tests load into programs with `LD_PRELOAD`.

use std::path::{Path, PathBuf};
use std::process::Command;

use cortado_protocol::content_hash;

use super::programs::programs;

/// Puts a library into a folder. Each text is compiled once, and its library is kept beside the programs.
pub(super) fn compile(folder: &Path, name: &str, text: &str) -> PathBuf {
    let library = folder.join(format!("{name}.so"));
    let kept = programs().join(format!("preload-{name}-{:x}.so", content_hash(text.as_bytes())));
    if !kept.exists() {
        // Other tests may do the same now, and must not see a part of the file.
        let scratch = tempfile::tempdir_in(programs()).expect("a temporary folder can be made");
        let (source, built) = (scratch.path().join("library.c"), scratch.path().join("library.so"));
        std::fs::write(&source, text).expect("a file can be written");
        let compiled = Command::new("cc")
            .args(["-shared", "-fPIC", "-O1", "-o"])
            .args([&built, &source])
            .arg("-ldl")
            .status();
        assert!(compiled.is_ok_and(|status| status.success()), "cc compiles a small library");
        std::fs::rename(built, &kept).expect("a file can be renamed");
    }
    // `LD_PRELOAD` can't name a path with a space, which that of the programs may have.
    std::fs::copy(kept, &library).expect("a file can be copied");
    library
}
