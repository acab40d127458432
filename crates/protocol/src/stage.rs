//! What nodes tell each other about the stages of a job.
//!
//! The coordinator asks for each task with [`Work::Stage`](crate::peer::Work::Stage). The task's node pulls its
//! pieces from the nodes that computed the stages before, and keeps its own output for the later ones.

use serde::{Deserialize, Serialize};

use crate::{JobId, NodeId, Slot, SlotSet};

/// A task whose output another task reads: its node, and the number of its attempt.
pub type Producer = (NodeId, u64);

/// How much a task has made for one partition of a later stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exchanged {
    /// The number of that stage.
    pub to: u8,
    /// The partition.
    pub partition: Slot,
    /// Rows or groups.
    pub rows: u64,
    /// Their bytes.
    pub bytes: u64,
}

/// A place in the piece that one task reads of another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PieceAt {
    /// The node that asked for both tasks.
    pub coordinator: NodeId,
    /// The attempt that made the piece.
    pub producer: u64,
    /// The attempt that reads it.
    pub consumer: u64,
    /// The offset in bytes.
    pub at: u64,
}

/// A message about the stages of a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StageMessage {
    /// To the coordinator: a task has ended, and the sender keeps its output. The tail is empty, or has a copy of a
    /// small output, which the coordinator then gives to the consumers.
    Computed {
        /// From the request.
        attempt: u64,
        /// The size of the output.
        made: Vec<Exchanged>,
    },
    /// To the coordinator: a task is given up, because it does not get its input.
    Starved {
        /// From the request.
        attempt: u64,
        /// What went wrong.
        cause: Starvation,
    },
    /// From the coordinator, again and again: the receiver keeps these of its tasks and outputs, and no others.
    Retain {
        /// Their attempts.
        attempts: Vec<u64>,
    },
    /// To the node of a producer: send the next part of a piece. A part is sent only when it is asked for, so this is
    /// the consumer's credit.
    Pull {
        /// Where the part begins.
        part: PieceAt,
        /// The consumer's stage.
        stage: u8,
        /// The consumer's partitions.
        partitions: SlotSet,
    },
    /// Answer to [`StageMessage::Pull`]; the bytes are the tail.
    Part {
        /// From the request.
        part: PieceAt,
        /// The length of the whole piece; `None` if the sender does not have the output.
        len: Option<u64>,
    },
    /// To the coordinator: a task waits for batches of a load that no live node has.
    Lacking {
        /// From the request.
        attempt: u64,
        /// The load.
        load: JobId,
        /// The slots that lack them.
        slots: SlotSet,
        /// How many batches are missing.
        batches: u64,
    },
}

/// Why a task does not get its input.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Starvation {
    /// The node of this attempt does not have its output any more. If it is the task's own attempt, the node has lost
    /// batches that the task reads.
    Gone(u64),
    /// The node of this attempt does not answer.
    Silent(u64),
    /// The pieces are not exactly the input. The sentence says what is wrong.
    Mismatch(String),
}
