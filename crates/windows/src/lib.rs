//! Computes the `[[windows]]`, `[[rollups]]` and `[[alerts]]` of a stream's plan. No I/O, no clock.
//!
//! In a round, the owner of each slot counts its events in the [`Wanted`] windows ([`fold_windows`]). [`publish()`] puts
//! the slots' partial results together, proves that nothing is missing, and makes the rows that readers get.
//!
//! These windows are no views: they have their own rounds and checkpoints, which are released formats.
//! Their mapper finds the keys while it validates an event, where a view parses the event again.
//!
//! Windows fold parts like batches. A window is due while its last revision has fewer events than it has. A
//! new coordinator reads the last revisions from the parts with rows, so a checkpoint needs only one number
//! for each window.

mod alerts;
mod fold;
mod publish;
mod request;
mod shape;
mod sums;
mod text_list;
mod texts;
mod totals;
mod wanted;

pub use alerts::{Recent, group_key};
pub use fold::fold_windows;
pub use publish::{Fresh, Known, Made, Touch, publish};
pub use shape::part_of;
pub use sums::{Span, Tally};
pub use wanted::{IdSpan, Wanted, WantedWindow};
