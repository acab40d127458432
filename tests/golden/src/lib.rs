//! Golden files: the bytes that released programs store.
//!
//! A test adds samples to a [`Golden`], which compares them with `files/FORMAT-NUMBER/PART.txt`.
//! A line of such a file is a sample's name, a tab, and its bytes in hex; of a long value, it has
//! the length and a hash. The tests of public types are in `tests/golden/`. Those of private types
//! are in the crates of these types, in files named `golden_tests.rs`.
//!
//! Where later code may write other bytes, because they are compressed or their format has a successor, a
//! file has all bytes of the release, and the test [reads them](Golden::released).
//!
//! The files of a released version never change. To add a version:
//!
//! 1. Add its row to [`VERSIONS`].
//! 2. Add samples of what is new. The old samples stay.
//! 3. Run the tests with `GOLDEN_WRITE=payloads-6` (several versions: with commas), and review
//!    the new files. They hold the samples that no earlier version has.
//! 4. When the version is released, name the release in its row.

mod archive;
mod files;
mod gaps;
mod samples;
mod version;
mod walk;

pub use archive::unpack;
pub use files::Files;
pub use samples::Golden;
pub use version::{Format, VERSIONS, Version};
