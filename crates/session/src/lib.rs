//! Runs SQL: plans each statement and computes it in place or on the nodes. Many rows go to a temporary file.
//! `cortado sql` and `POST /api/v1/sql` share it.
//!
//! ```text
//! Script ──▶ Session ──▶ statements ──┬─▶ Runner: reads cuts, and computes plans ──▶ Planner ──▶ Finder: files
//!                                     └─▶ Transaction ──┬─▶ Shared: the caches and the read rounds of a process
//!                                                       └─▶ Port: a cluster; without one, this process computes
//! ```
//!
//! The transaction, the planner and the runner each own their state. A statement is a function of its `Run`, which borrows
//! them, with a context through which it reads the options and the variables of its session.
//!
//! Planning and writing block the thread, so a server gives each session a thread of its own.

mod answer;

mod context;
mod csv;
mod draft;
mod files;
mod finder;
mod group;
mod idempotency;
mod input;
pub mod inside;
mod job;
mod json;
mod listener;
mod local;
mod lock;
pub mod losses;
mod names;
mod pipes;
mod plain_view;
mod planner;
mod port;
mod rejects;
mod relation;
pub mod relay;
mod remote;
mod replica_rights;
mod report;
mod row;
mod rows;
mod runner;
mod script;
mod session;
pub mod shared;
pub mod shares;
mod snapshot;
mod sources;
mod staging;
mod statements;
mod stream_rights;
mod streams;
mod system;
pub mod tables;
mod temporary;
mod transaction;
mod views;
mod with_scope;
mod work;

// These are part of this crate's signatures.
pub use cortado_rights::Kind;
pub use cortado_sdk::{Observer, Progress, Reply, Requests, terms};

pub use self::answer::{Answer, Stage};
pub use self::context::Cursor;
use self::context::StatementContext;
pub use self::files::{Options, Reading};
pub use self::finder::{Finder, OwnFiles};
pub use self::idempotency::{SavedKeys, TABLE as TABLE_OF_KEYS};
pub use self::input::InputWriter;
pub use self::job::parse_receipt;
pub use self::json::JsonRows;
pub use self::listener::{Event, Listener, Notices};
pub use self::lock::lock;
pub use self::plain_view::{follow_restore, restored_id};
use self::planner::Planner;
pub use self::port::{Allowance, FileCharge, Port};
pub use self::replica_rights::ReplicaRights;
pub use self::report::{Report, ReportRows};
pub use self::row::Row;
pub use self::rows::{Rows, RowsReader, RowsWriter, type_name};
use self::runner::{Run, Runner};
pub use self::script::Script;
pub use self::session::Session;
pub use self::shared::Shared;
pub use self::staging::Staging;
pub use self::statements::queries::Planned;
pub use self::statements::tables::restoring::Import;
pub use self::stream_rights::{GrantedStream, StreamRights};
use self::transaction::Transaction;
