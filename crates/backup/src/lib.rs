//! Backups of a cluster in a folder or in S3.
//!
//! A backup is an index, and the files of entries that it names. The name of such a file follows from its entries, which
//! never change. So a backup copies only the files that the target lacks, also after an interruption. It writes its index
//! last.
//!
//! A target has the entries in `data/HASH`, and the indexes in `backups/ID`, as JSON. A prune deletes indexes first.
//! Entries are copied as they are, because a restored stream needs its ids and partial states, too. So for a stream, a
//! restore is a change of coordinator.

mod create;
mod entries;
mod format;
mod index;
mod links;
mod listing;
mod lock;
mod pace;
mod repository;
mod restore;
mod selection;
mod storage;
mod upkeep;

pub use self::create::{Created, create};
pub use self::index::Summary;
pub use self::repository::{Repository, Watcher};
pub use self::restore::{Restored, restore};
pub use self::selection::{Item, Selection};
pub use self::storage::error_of;
pub use self::upkeep::{Pruned, Verified};
