//! Runs the client's build script. Cargo must not be given that file itself: it remembers a file
//! outside the package by its absolute path, so a second checkout with the same target folder would
//! use the script of the first one.

#[path = "../client/build.rs"]
mod client;

fn main() {
    client::main();
}
