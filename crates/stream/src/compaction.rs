//! Compaction turns the batches of a stream into *parts*.
//!
//! A part is one entry on an edge of its own. It holds events (one block for each slot), dead
//! letters or published rows. A checkpoint [lists](Compacted) the parts and raises the floors in one step, so each event
//! is in exactly one listed part or kept batch. Folds and scans take a part like a batch.
//!
//! Parts never change. If a later batch displaces or corrects an event of a part, the compaction of that batch writes
//! the part again, without the values of deleted events.

mod archive;
mod assembly;
mod directory;
mod letters;
mod packing;

pub use archive::{Archive, RowFilter};
pub use assembly::{Assembled, Assembly, Contents, Sent};
pub use directory::{Compacted, Holds, NewPart, PartInfo};
pub use letters::{KeptLetter, Letters};
pub(crate) use packing::Packing;
pub use packing::PartTerms;
