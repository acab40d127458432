//! Stages: the graph in which a cluster computes a plan's result from the stored batches.
//!
//! `lower` cuts the logical plan into *fragments* at its exchanges. A stage has all fragments whose input is ready at
//! the same time. A *task* computes some *partitions* of one stage: it reads the batches in the slots with these
//! numbers, and the rows whose keys have these hashes. A job has as many partitions as slots. A task leaves an
//! [`Output`] for the stages that read it. A later task takes one *piece* of each output that it needs, and checks
//! that its pieces cover the stage before it exactly once (`piece`). The last stage merges sorted lines.
//!
//! Invariant: the result does not depend on which partitions share a task. So any task can be computed again, on
//! any node, whole or in parts.

mod batches;
mod compute;
mod explain;
mod graph;
mod piece;
mod scan;
mod sink;
mod task;

pub use cortado_exec::dataflow::Source;

pub use self::batches::{Batches, Deltas, Held};
pub(crate) use self::compute::compute_watched;
pub use self::compute::{Computed, Merged, compute, compute_all};
pub use self::graph::{Stage, Stages};
pub use self::piece::Output;
