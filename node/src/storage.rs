//! The data folder: the log, the state files, and the search for damage.

pub(crate) mod crash_marker;
pub(crate) mod disk;
mod original;
pub(crate) mod scratch;
pub(crate) mod scrub;
pub(crate) mod space;
pub(crate) mod state_writer;
