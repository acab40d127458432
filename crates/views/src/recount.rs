//! A second count of views, from the raw events. It shares only the decoder and the engine's expressions with the first
//! count: it has its own deduplication, and uses no index of ids, no pane and no stored state.
//!
//! Each event is folded alone. The row of a key as of any cut is then the merge of the states of those of its events
//! that count in that cut, so the work does not grow with the number of cuts.

mod comparison;
mod events;
mod last_rows;
mod partials;
#[cfg(test)]
mod tests;

pub use comparison::{Extent, RecountedView, Verdict};
pub use events::{Deduplicated, KeptEvents};
pub use last_rows::{LastRows, NoViewRow};
pub use partials::Partials;
