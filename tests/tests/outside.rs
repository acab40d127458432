//! Tests that need programs of others, such as a container engine, a browser or a server for S3. `scripts/test.sh --outside`
//! runs the tests of all modules with this name.

mod containers;
mod engine_restart;
mod netem;
mod page;
mod s3;
mod scripts;
