//! Packages of others from PyPI, for tests against programs that are not ours.

use std::path::{Path, PathBuf};
use std::process::Command;

/// Python with packages of its own.
pub struct Python(PathBuf);

impl Python {
    /// Installs packages once (`scripts/python.sh`); the arguments are those of `pip install`. `None`, and a
    /// line that says so, if they can't be had: Python, its `venv` or the package index may be missing, and a
    /// package index that hangs is no reason to fail.
    #[must_use]
    pub fn with(arguments: &[&str]) -> Option<Self> {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/python.sh");
        let output = Command::new("timeout").arg("100").arg(script).args(arguments).output();
        let Some(output) = output.ok().filter(|output| output.status.success()) else {
            eprintln!("skipped: {arguments:?} can't be had here (Python with venv, and PyPI)");
            return None;
        };
        let folder = String::from_utf8_lossy(&output.stdout);
        Some(Self(Path::new(folder.trim_end()).join("bin/python")))
    }

    /// Runs a script; returns what it prints.
    ///
    /// # Panics
    /// If it fails.
    #[must_use]
    pub fn run(&self, script: &str) -> String {
        let output = Command::new(&self.0).arg("-c").arg(script).output().expect("Python runs");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).expect("it prints UTF-8")
    }
}
