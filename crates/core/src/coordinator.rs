//! All that the core and the coordinator of streams know of each other.
//!
//! The coordinator is the only component outside this crate. The router calls it through [`StreamCoordinator`]. It reads
//! the [`Facts`], and asks for messages and for [tasks](StreamTask) through the [`Outbox`]. Of these types, only what it
//! uses is public.

mod contract;

pub use contract::{Answer, Event, Next, StreamCoordinator};
pub use cortado_catalog::{Change as CatalogChange, Pending, State as Catalog, StreamOutbox};
pub use cortado_catalog::{Commits, Undecided};

pub use crate::cluster::roster::Roster;
pub use crate::facts::Facts;
pub use crate::jobs::blame::Blame;
pub use crate::jobs::log::{JobLog, job_entry, job_log_entry};
pub use crate::jobs::plan_cache::{NotReady, PlanCache};
pub use crate::jobs::purpose::{Follower, Origin, Purpose};
pub use crate::jobs::registry::Jobs;
pub use crate::jobs::slow;
pub use crate::jobs::task::READ_STREAM;
pub use crate::outbox::{InternalRequest, Outbox};
pub use crate::storage::ledger::Ledger;
pub use crate::storage::ledger::index::EdgeIndex;
pub use crate::streams::definition::DefinitionError;
pub use crate::streams::holdings::{Evidence, HandoffMark, Held, Testimony};
pub use crate::streams::log::StreamLog;
pub use crate::streams::retention::{Promised, Retention};
pub use crate::streams::shard_work::{
    Destination, MergeAnswer, PageWanted, ShardRequest, ShardWork, Share, Storage, SweepAnswer,
};
pub use crate::streams::shipping::ship_answers;
pub use crate::streams::task::compacting::{Archiving, Assembling};
pub use crate::streams::task::views::{Absorbing, ViewTask};
pub use crate::streams::task::{
    Archived, Brief, LETTERS_BYTES, LateInput, OutputRun, Parts, PublishedBatch, Reasons,
    RoundInput, RowsWanted, StreamOutput, StreamTask, Unfinished,
};
pub use crate::streams::view_log::{StoredView, ViewLog};
pub use crate::streams::vote::{Ballot, Proposal, Vote};
pub use crate::tables::names;
