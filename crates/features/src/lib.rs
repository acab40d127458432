//! This crate has no code. `cargo install` builds each program by itself, and compiles a crate again if the second program
//! needs other features of it. Both depend on this crate, whose manifest asks for the features that only one of them needs
//! (a "workspace hack"). `scripts/test.sh` names the crates whose features differ.
