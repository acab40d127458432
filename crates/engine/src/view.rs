//! Materialized views: a query over a stream, cut in two at its aggregation.
//!
//! A [`Draft`] checks the query and writes its definition, from which [`View::open`] makes the operators. A [`Folder`]
//! turns events into partial states, a [`Merger`] combines the states of one key, and the view finishes them as rows.
//! All of them use the operators and the states of ordinary queries.
//!
//! Invariant: a row depends on the set of its events only, not on their chunks or on the order of the merges.
//! Definitions, keys and states are stored, so their bytes must not change between releases.

mod aggregated;
mod attempt;
mod bound;
mod compiled;
mod copies;
mod counter;
mod definition;
mod draft;
mod folder;
mod heir;
mod histogram;
mod inheritance;
mod inherited;
mod json;
mod key;
mod lineage;
mod meaning;
mod merger;
pub(crate) mod page;
mod planner;
pub(crate) mod ranges;
mod recast;
mod recount;
mod renaming;
mod rows;
mod rules;
mod state_columns;
mod text_rows;
mod window;

pub use cortado_exec::chunk::{EventChunk, EventRows, VisitEvents};
pub use cortado_types::{Field as EventColumn, Value, ValueReader};

pub use self::aggregated::Wanted;
pub use self::compiled::View;
pub use self::copies::Freshness;
pub use self::draft::Draft;
pub use self::folder::{EmitState, Folder};
pub use self::heir::Heir;
pub use self::inheritance::Inheritance;
pub use self::json::{EmitRow, LACKS_EVENT, is_text_in_json, needs_escapes};
pub use self::key::FirstKey;
pub use self::lineage::Lineage;
pub use self::merger::Merger;
pub use self::page::{pack_chunks, pack_pages};
pub use self::ranges::Ranges;
pub use self::recount::Events;
pub use self::rows::Having;
pub use self::state_columns::StateColumns;
pub use self::text_rows::TextRows;
pub use counter::Counter;
