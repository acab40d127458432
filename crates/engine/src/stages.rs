//! Stages: the graph in which a cluster computes a plan's result from the stored batches.
//!
//! A *task* computes some *partitions* of one stage. The partitions of the scan are the slots that hold the batches.
//! Those of the other stages are hashes of keys, and a job has as many of them as slots. A task leaves an [`Output`]
//! for the stages that read it. A later task takes one *piece* of each output that it needs, and checks that its
//! pieces cover the stage before it exactly once (`piece`).
//!
//! ```text
//! scan ──▶ fold ──▶ top ──▶ join 1 ──▶ … ──▶ join n ──▶ merge
//! ```
//! The rows of a query skip the stages that it does not need. The last of its stages sorts them for the merge.
//!
//! Invariant: the result does not depend on which partitions share a task. So any task can be computed again, on
//! any node, whole or in parts.

mod batches;
mod compute;
mod graph;
mod piece;
mod route;
mod scan;
mod sink;

pub use self::batches::{Batches, Held, compute};
pub use self::compute::{Computed, Merged, compute_all, compute_pieces};
pub use self::graph::{Source, Stage, Stages};
pub use self::piece::Output;
pub use self::scan::Scan;
