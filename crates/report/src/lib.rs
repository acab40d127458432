//! Reports: what commands print with `--json` and what nodes answer over HTTP. Field names are stable:
//! docs/reference/cli.md lists them.

mod cluster;
mod event;
mod job;
mod metrics;
mod news;
mod stream;
mod terminal;
mod text;

pub use cluster::{
    Catalog, Cluster, Member, Move, NodeWork, Overdue, Ring, Slot, StreamWork, Supervisor,
};
pub use cortado_engine::thousands as grouped;
pub use event::Event;
pub use job::{File, Job, Rejected, Stage, Table};
pub use metrics::{MetricFilter, latest_metrics};
pub use news::{Content, Line, News};
pub use stream::{
    Events, Publisher, RetirementHold, Stream, StreamName, View, newest, of_name, streams,
};
pub use terminal::{escaped, escaped_inline};
pub use text::{has_lists, object_of, rank_of, strip_lists, text_of};
