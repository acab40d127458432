//! Passes the git revision to the program, if it is built from a repository. The daemon uses the
//! same build script. A debug build says only that it is one: it would else be built again, with all
//! that depends on it, after each commit.

use std::process::Command;

pub(crate) fn main() {
    let git = |arguments: &[&str]| {
        let output = Command::new("git").args(arguments).output().ok()?;
        let text = String::from_utf8(output.stdout).ok()?.trim().to_owned();
        (output.status.success() && !text.is_empty()).then_some(text)
    };
    println!("cargo::rerun-if-env-changed=CORTADO_REVISION");
    let mut revision = std::env::var("CORTADO_REVISION").ok();
    if std::env::var("PROFILE").is_ok_and(|profile| profile == "debug") {
        revision = revision.or_else(|| Some("debug build".into()));
    } else {
        revision = revision.or_else(|| git(&["describe", "--always", "--dirty", "--abbrev=12"]));
        for name in ["HEAD", "refs/heads"] {
            if let Some(path) = git(&["rev-parse", "--git-path", name]) {
                println!("cargo::rerun-if-changed={path}");
            }
        }
    }
    println!("cargo::rustc-env=CORTADO_REVISION={}", revision.as_deref().unwrap_or("unknown"));
}
