//! The data folder: the log, the state files, and the search for damage.

pub mod crash_marker;
pub mod disk;
mod original;
pub mod scratch;
pub mod scrub;
pub mod space;
pub mod state_writer;
