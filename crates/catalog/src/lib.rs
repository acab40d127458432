//! The catalog says what exists in a cluster. It is a pure [`State`] behind one Raft log, of which every node has a
//! [`Replica`].
//!
//! | file | holds |
//! |---|---|
//! | `state`, `entry`, `change` | the objects, their parts and loads, the blocks of small commits, the names of streams, and the changes to them |
//! | `outbox`, `writes` | the commits that wait for a stream; the keys that commits have written |
//! | `leases` | the versions that are still in use |
//! | `adoption` | the first state, from the loads and streams of a released cluster |
//! | `replica` | one node's inputs and outputs; quorum reads of outboxes |
//! | `requests` | the reads and changes that wait at this node |
//! | `journal`, `storage` | the file, and the messages that wait for it |
//! | `founding`, `verdict` | how an epoch begins, and when it may |
//! | `group` | the Raft group of one epoch: elections and replication |
//! | `leader`, `voters` | confirmed reads, and the choice of voters |
//! | `batch`, `lag` | the size of a message, and the replicas that have not caught up |
//! | `log`, `terms` | the log and the state that it gives; the proof that two logs have one history |
//!
//! Up to five members vote, and the others learn. A change takes effect once a majority and W disks have it.

mod adoption;
mod batch;
mod change;
mod checked;
mod entries;
mod entry;
mod founding;
#[cfg(test)]
mod golden_tests;
mod group;
mod journal;
mod lag;
mod leader;
mod leases;
mod log;
mod message;
mod notes;
mod outbox;
mod replica;
mod requests;
mod reservations;
mod state;
mod storage;
mod terms;
mod verdict;
mod view;
mod voter_id;
mod voters;
mod writes;

pub use adoption::Released;
pub use change::{Change, Conflict, Table};
pub use checked::Checked;
pub use journal::Journal;
pub use leases::Leases;
pub use message::Lag;
pub use outbox::{Pending, StreamOutbox};
pub use replica::witness::{Commits, Undecided, Witness};
pub use replica::{Output, Replica};
pub use state::{Phase, State};
pub use view::View;
