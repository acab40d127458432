//! The pure core of a Cortado node: what it decides, without sockets, files, threads or clocks.
//!
//! A [`Core`] is a state machine: [`Core::handle`] takes the time and one [`Input`] and appends
//! [`Effect`]s. The shell moves bytes, reads clocks and files, and runs [`task::Task`]s; a simulator
//! does the same with a virtual clock. Same inputs, same effects.
//!
//! The `router` leads each input through the *components*. A component has state of its own, takes one
//! event with `&Facts` and `&mut Outbox`, and knows no other component: it returns to the router what
//! concerns others.
//!
//! | component | decides |
//! |---|---|
//! | `link` | which message is new, which must be sent again |
//! | `mapper` | what becomes of a client's batch |
//! | `bulk` | which mapped batches leave together |
//! | `pacing` | when a large batch waits for the views of its stream |
//! | `replicate` | when an entry is durable on W nodes |
//! | `transfer` | what a peer is sent that asks for entries |
//! | `handoff` | what moves where after a change of view |
//! | `slot_tasks` | when slots are complete, and closing their gaps |
//! | `coordination` | what a job needs next |
//! | `answers` | what a job's coordinator says to clients, and whether it knows enough for that |
//! | [`coordinator`] | which windows of a stream are closed, and what is published of them; it is in the crate `cortado-coordinator` |
//! | `admission` | which jobs may run |
//! | `forwarding` | where a client's request goes |
//! | `tables::waiting` | who waits for the catalog, and for how long |
//! | `tables::upkeep` | which loads are committed, given up or deleted without a client |
//! | `tables::collector` | which parts on this disk are garbage |
//! | `tables::fetching` | which node is asked for the blocks that a client reads |
//! | `expiry` | when a job is over |
//! | `completion` | whose coordinator is asked whether a job is done, so that its batches can be dropped |
//! | `crashes` | which ends of this node's processes are written into jobs' logs |
//! | `storage::copied_segments` | when the log may delete a segment that it has copied |
//! | `storage::state_files` | which files beside the log have changed, and what waits for them |
//! | `cluster::metadata_quorum` | when enough members have written down what a client waits for |
//! | `cluster::refill` | when a recovering member has the proofs of all members |
//! | `cluster::remapping` | when members go out or return, and when zones are relied on |
//! | `cluster::disk_status` | whether the disk of a peer has gone backwards |
//! | `cluster::state_transfer` | which page of the state files a peer is sent next |
//!
//! Some decisions need no state of their own: `intake` (whether an entry may be stored), `notices` (what a peer
//! has missed), `views` and `tokens` (answers to clients), and `undeliverable` (messages that a peer can't take).
//!
//! *Facts* are read by all and changed by the router alone:
//!
//! | fact | holds |
//! |---|---|
//! | `config` | the node's settings |
//! | `catalog` | this node's replica of the catalog |
//! | `ledger` | the entries in this node's log, and those on their way into it |
//! | `jobs::registry` | the jobs' own entries, and this node's agreements |
//! | `jobs::plan_cache` | the texts that tasks are planning, and the recent outcomes |
//! | `retention` | this node's promises about windows and publishers of streams, and what is retired |
//! | `placement` | the members, and the owners of each slot |
//! | `absence` | the members that are expected back soon, so that their copies are not made anew |
//! | `reach` | the members that are passed over, because no data link to them works |
//! | `roster` | all members of the cluster, whether they answer or not |
//! | `agreement` | the version of the protocol that is in force, and the members whose version, R or W does not fit |
//! | `peers` | the identities of the peers, the links that are up, and the recovering members |
//!
//! The order in which components get an *event* matters where one needs what another one has done. Each row
//! is a function of the router, where the reason stands in full:
//!
//! | event | order | because |
//! |---|---|---|
//! | records are durable here | `ledger`, `jobs::registry`, `handoff`, then for each entry `slot_tasks`, `coordination`, `coordinator` | slots may fold once the last record is there; a job goes on once the slots do |
//! | an entry is on W nodes | `replicate`, `jobs::registry`, `coordinator`, `coordination`, `answers`, `coordination` again | what is acknowledged takes effect before a client is answered, and clients are answered before the job goes on |
//! | an entry can't be stored | `replicate`, `crashes`, `answers`, `coordinator`, `coordination` | clients get the reason before the job starts over |
//! | the members change | facts, `link`, `transfer`, then `replicate`, `forwarding`, `answers`, `coordination`, `coordinator`, `slot_tasks`, `handoff`, `completion`, `admission` | all see the same owners, and queues to lost peers are dropped before anything is sent |
//! | a job is forgotten | `ledger`, `jobs::registry`, `coordination`, `coordinator`, `answers`, `slot_tasks`, `mapper`, `handoff`, `replicate`, `expiry` | entries that fail in `replicate` would start the job over |

mod clients;
mod cluster;
mod config;
pub mod coordinator;
mod effect;
mod facts;
mod input;
mod jobs;
mod maps;
mod memory;
mod metrics;
mod outbox;
mod router;
mod storage;
mod streams;
mod tables;
#[doc(hidden)]
pub mod testing;

pub use cluster::placement::Members;
pub use config::{Config, PlantedBug, StreamLimits};
pub use cortado_catalog::Checked;
pub use effect::{Effect, NotTaken, StateFile, Target};
pub use facts::grants::Need;
pub use input::Input;
pub use jobs::log::BoundPlan;
pub use jobs::task;
pub use memory::Budget;
pub use metrics::{DURATION_CLASSES_MS, Durations, Metrics, StreamMetrics};
pub use router::Core;
pub use storage::record::{ENTRY_RECORD, Group, Located, MovedRecord, RecordRef, head_len};
pub use streams::log::{StoredSet, StoredSets};
pub use streams::purge::Purged;
