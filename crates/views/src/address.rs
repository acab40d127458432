//! The addresses of segments.

use cortado_protocol::Edge;
use serde::{Deserialize, Serialize};

/// Where the segments of a stripe are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Address {
    /// They are the deltas of this entry.
    Log(Edge, u64),
    /// Their hosts keep them under this name.
    Memory(u64),
}
