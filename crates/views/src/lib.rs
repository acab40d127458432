//! Materialized views: what the owners of slots and the coordinator compute for a stream that has columns. No I/O, no
//! clock.
//!
//! Slots turn new events into *partial states*, one for each key and *pane* ([`fold_views`]). The [`Hosts`] of a view's shards keep them
//! in a log-structured merge tree (O'Neil and others, Acta Informatica 33, 1996): sorted [`Run`]s that are never
//! changed, only merged ([`Compaction`]). A row is the merge of all states of its key, so a late event adds one
//! state, however large its window is. The [`Manifest`] names the runs, and the cut that they include.
//!
//! Panes are those of J. Li and others, SIGMOD Record 34(1), 2005. All views of a stream have one cut, so queries
//! and published rows come from one computation.

mod absorb;
mod address;
mod baseline;
mod block;
mod cache;
mod compaction;
mod cursor;
mod digests;
mod error;
mod failure;
mod fold;
mod folded;
mod heritage;
mod lack;
mod manifest;
mod manifest_format;
mod marks;
mod page;
mod range_scan;
pub mod recount;
mod revisions;
mod rows;
mod run;
mod run_format;
mod scan;
mod segment;
mod shard;
mod shuffle;
mod sweep;
#[doc(hidden)]
pub mod testing;
#[cfg(test)]
mod tests;
mod tree;
mod view_row;

pub use absorb::{Absorbed, absorb};
pub use address::Address;
pub use baseline::Baseline;
pub use cache::BlockCache;
pub use compaction::{Compaction, Heritage, Merged};
pub use error::TreeError;
pub use fold::{fold_slots, fold_views};
pub use folded::{Counts, FoldRequest, Folded, FoldedView, Partial, Scope, StatementCounts};
pub use lack::{Lack, Lacking, Unmatched};
pub use manifest::{DISPLACED, Manifest, Refold, Resharding};
pub use page::{Bookmark, Pinned, Readable};
pub use revisions::{Label, next_view_id, row_key};
pub use run::{Addition, NewSegments, Reading, Run, Stripe};
pub use shard::{Hosts, KeySet, KeysByView, Remaining, Sharding, join_keys};
pub use shuffle::{Parcel, Report, Shuffle, merge_partials};
pub use sweep::{Progress, Sweep, Swept};
pub use tree::{Stage, Tree};
pub use view_row::ViewRow;
