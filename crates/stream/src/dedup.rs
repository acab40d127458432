//! Deduplication: the operator in front of views, windows and queries.
//!
//! Events with one id are ordered by time, and then by place. An event counts unless another one precedes it by at
//! most the horizon, whether that one counts or not. The earliest such event is its *original*. The event is a
//! duplicate if it has the original's content, and otherwise a conflict. So each outcome depends only on the cut.
//!
//! A stream without a horizon orders them by their [arrival](cortado_protocol::epochs) instead, and there an event is
//! preceded by all that were kept when it came. Retired events go as soon as parts have the outcomes that depend on
//! them, so the *standing* of an event in a part holds for good.
//!
//! Each event has the horizon that was in force when it was sent. A *correction* outranks the event that it names, and
//! every event within the horizon of that one. These are *deleted*, but still keep later events from counting.
//!
//! [`crate::rekey`] refines these rules for a stream whose keys were compared by spelling at first.
//!
//! [`Dedup`] collects the [`History`] of each id of some batches. It finds the other events with two indexes, which
//! are only caches, in scratch files. One has the sightings of the batches, which are few, since parts replace them.
//! The other one says which parts to read.

mod batch_index;
mod filter;
mod history;
mod id_hash;
mod operator;
mod part_index;
mod run;
mod sighting;
mod slot_ids;

pub use history::{History, Outcome, Role, Seen};
pub use operator::Dedup;
pub(crate) use run::{Run, merged};
pub use sighting::Sighting;
pub(crate) use slot_ids::Near;
pub use slot_ids::SlotIds;
