//! Runs the check that `FUZZ_TARGET` names under libFuzzer, which reads the arguments.
#![no_main]

use std::sync::LazyLock;

use hostile::{CHECKS, Check};

static TARGET: LazyLock<&Check> = LazyLock::new(|| {
    let name = std::env::var("FUZZ_TARGET").unwrap_or_default();
    CHECKS.iter().find(|check| check.name == name).unwrap_or_else(|| {
        eprintln!("FUZZ_TARGET is '{name}': set it to one of `scripts/fuzz.sh --list`");
        std::process::exit(2)
    })
});

libfuzzer_sys::fuzz_target!(init: LazyLock::force(&TARGET), |bytes: &[u8]| (TARGET.run)(bytes));
