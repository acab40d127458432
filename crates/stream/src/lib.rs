//! The events of a stream: the plan that gives them their meaning, their validation and deduplication, and the forms
//! in which a stream stores them. No I/O, no clock.
//!
//! The path of an event: [`map_events`] validates the lines of a batch and turns them into deltas,
//! one per slot; the slot of an event is a hash of its id, so that all copies of an event meet.
//! The owner of a slot deduplicates its events for a query ([`scan_slot`]) or for a [`Sink`]. The crates
//! `cortado-views` and `cortado-windows` have such sinks, and make the rows of an [`OutputBatch`].
//!
//! Published rows depend only on the *cut*, the set of included batches. The order in which batches
//! arrived, were mapped or folded has no effect.

pub mod batch_set;
mod carried;
pub mod compaction;
mod compressed;
mod counting;
mod cut;
mod ddl;
mod decoder;
mod dedup;
mod defect;
mod delivery;
mod delta;
mod destinations;
mod event;
mod fence;
mod fold;
mod glance;
mod late;
mod letter_rows;
mod letters;
mod map;
mod mismatch;
mod outputs;
mod packed_rows;
mod plan;
mod reason;
mod recount;
pub mod rekey;
mod retirement;
mod round_entries;
mod row_id;
pub mod rows;
mod scan;
mod schema;
mod search;
pub mod statement;
mod summary;
mod tag;
mod texts;
mod time;

pub use batch_set::Batch;
pub use compressed::Compressed;
pub use counting::Counting;
pub use cut::{Cut, snapshot_with_tail};
pub use ddl::{alter, plan_of, statement_of, with_options};
pub use decoder::{Decoder, Misfit, hidden_columns, implied_columns, layout_of, misfit_marker};
pub use dedup::{Dedup, History, Outcome, Role, Seen, Sighting, SlotIds};
pub use defect::Defect;
pub use delivery::{failed_row, for_readers, key_of, key_of_view};
pub use delta::block::ReadBytes;
pub use delta::{BAD_FACTS, Delta, delta_identity, events_of_part, stored_events, without_columns};
pub use destinations::{Destination, Destinations, Forbidden, InvalidDestination};
pub use event::{Fact, Facts, Kept, SEPARATOR, Standing};
pub use fence::Fence;
pub use fold::{Deltas, Input, Sink, Worker};
pub use glance::{Claimed, glance, is_timed_by_arrival};
pub use late::{LateEvents, late_rows};
pub use letter_rows::{Conflict, conflict_row, dead_row, shortened};
pub use letters::{
    CodedLetter, DeadLetter, DeadLetters, Kind, LetterCause, TOO_LATE, refused_line,
};
pub use map::{
    check_inserted, dead_letters, is_valid, key_of_letter, map_carrying, map_events,
    map_uncommitted, valid_event,
};
pub use mismatch::Mismatch;
pub use outputs::{Attachment, OutputBatch, OutputRow, PublishedWindow};
pub use packed_rows::PackedRows;
pub use plan::identity::untimed;
pub use plan::sent_time::SentTime;
pub use plan::{
    AlertRule, Assigner, Column, Columns, DEAD_PROCESSING, Field, Json, PlanError, Retry, Rollup,
    StreamPlan, Timing, ValueError, Webhook, Window, WindowKey, parse_span, span_text, start_of,
    without_secrets,
};
pub use reason::Reason;
pub use recount::{Comparison, Difference, NotValid, Recount, Recounted, RowAt, metric_ids};
pub use retirement::{
    Checkpoint, EndedPublishers, LateBatch, RetiredOutput, RetiredSource, RetiredSpan,
};
pub use round_entries::{EncodedRound, OutputEntry, ROW_OVERHEAD, Trailer};
pub use row_id::with_keys;
pub use scan::{Scan, VisitBlock, VisitDelta, scan_slot};
pub use schema::{SchemaError, SchemaSet};
pub use search::{Wanted, find_ids, slots_of};
pub use summary::{Summary, WindowCount};
pub use tag::tag;
pub use texts::{Interned, SharedTexts, Texts};
pub use time::{parse_time, time_text};

/// The plan of the events of public safety.
pub const EVENTS: &str = include_str!("../../../plans/events.toml");
/// The schemas of the events of public safety: name and text of each file.
pub const EVENTS_SCHEMAS: [(&str, &str); 4] = [
    ("envelope.json", include_str!("../../../data/schemas/envelope.json")),
    ("migration.case-1.0.json", include_str!("../../../data/schemas/migration.case-1.0.json")),
    (
        "security.incident-1.0.json",
        include_str!("../../../data/schemas/security.incident-1.0.json"),
    ),
    (
        "survey.victimization-1.0.json",
        include_str!("../../../data/schemas/survey.victimization-1.0.json"),
    ),
];
