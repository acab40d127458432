//! Ends of nodes' processes for which a job is a likely cause.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::NodeId;

/// A node's process ended while it worked on a job, and there is evidence that the work ended it.
/// If a process is killed from outside, there is no such evidence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Crash {
    /// The node.
    pub node: NodeId,
    /// The generation of the process that ended.
    pub generation: u64,
    /// What it did for the job, as metrics name it: `fold`, `finish`, `map`, …
    pub task: String,
    /// Number of jobs that may be the cause, with this one: those that had taken most memory.
    pub suspects: u16,
    /// The cause of the end.
    pub cause: Cause,
}

/// Causes of the end of a process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    /// The kernel ended it because memory ran out.
    Memory {
        /// Bytes that the job's task had counted by then; 0 if it counts none.
        taken: u64,
    },
    /// The task panicked, with this message.
    Panic(String),
}

impl Crash {
    /// Identifies the crash among those of one job: 40 bits.
    #[must_use]
    pub fn number(&self) -> u64 {
        let mut bytes = self.generation.to_be_bytes().to_vec();
        bytes.extend_from_slice(self.node.as_str().as_bytes());
        crate::content_hash(&bytes) & ((1 << 40) - 1)
    }
}

impl fmt::Display for Crash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, task, cause, .. } = self;
        match cause {
            Cause::Memory { taken: 0 } => write!(f, "{node} ran out of memory in '{task}'"),
            Cause::Memory { taken } => {
                let mib = taken >> 20;
                write!(f, "{node} ran out of memory in '{task}', which had taken {mib} MiB")
            }
            Cause::Panic(message) => write!(f, "{node} failed in '{task}': {message}"),
        }
    }
}
