//! Compaction turns the batches of a stream into *parts*.
//!
//! A part is one entry on an edge of its own. It holds events (one block for each slot), dead
//! letters or published rows. A checkpoint [lists](Compacted) the parts and raises the floors in one step, so each event
//! is in exactly one listed part or kept batch. Folds and scans take a part like a batch.
//!
//! Parts never change. If a later batch displaces or corrects an event of a part, the compaction of that batch writes
//! the part again, without the values of deleted events.
//!
//! So compaction and retirement share one ballot, and the catalog is not on the path of a stream's data. Nodes keep
//! what is below the floors for another 30 s, for running queries. Published rows and dead letters keep their places in
//! their parts.

mod archive;
mod assembly;
mod directory;
mod letters;
mod packing;

pub use archive::{Archive, RowFilter};
pub use assembly::{Assembled, Assembly, Contents, Sent};
pub use directory::{Compacted, Holds, NewPart, PartInfo};
pub use letters::{KeptLetter, Letters};
pub use packing::{PartNames, PartTerms, pack_events};
