//! Runs SQL: plans each statement and computes it in place or on the nodes. Many rows go to a temporary file.
//! A session runs in a node, for HTTP, the PostgreSQL port and the [connection] of `cortado sql`. Without a cluster it runs in the client.
//!
//! ```text
//! Script ──▶ Session ──▶ statements ──┬─▶ Runner: reads cuts, and computes plans ──▶ Planner ──▶ Finder: files
//!                                     └─▶ Transaction ──┬─▶ Shared: the caches and the read rounds of a process
//!                                                       └─▶ Port: a cluster; without one, this process computes
//! ```
//!
//! A module imports only those below it in this table, and those to its right. `scripts/structure.sh` checks that.
//!
//! | layer | modules |
//! |---|---|
//! | ways in | `inside`, `connection`, `session`, `messages`, `stream_rights`, `losses` |
//! | what each statement does | `statements`, `idempotency` |
//! | the stages of a query | `runner`, `planner`, `transaction`, `remote` |
//! | what sessions share, and what one knows | `shared`, `system`, `context` |
//! | objects, and computing in this process | `streams`, `local`, `views`, `tables`, `job` |
//! | rows in and out | `files`, `client`, `results` |
//! | the surroundings | `script`, `shares`, `port`, `listener`, `lock` |
//!
//! The transaction, the planner and the runner each own their state. A statement is a function of its `Run`, which borrows
//! them, with a context through which it reads the options and the variables of its session.
//!
//! Planning and writing block the thread, so a server gives each session a thread of its own.

mod client;
pub mod connection;
mod context;
mod files;
mod idempotency;
pub mod inside;
mod job;
mod listener;
mod local;
mod lock;
pub mod losses;
mod messages;
mod planner;
mod port;
mod remote;
mod results;
mod runner;
mod script;
mod session;
mod shared;
pub mod shares;
mod statements;
mod stream_rights;
mod streams;
mod system;
pub mod tables;
mod transaction;
mod views;

// These are part of this crate's signatures.
pub use cortado_rights::Kind;
pub use cortado_sdk::{Observer, Progress, Reply, Requests, terms};

use self::context::StatementContext;
pub use self::context::input::InputWriter;
pub use self::context::{Cursor, Keeping};
pub use self::files::finder::{Finder, OwnFiles};
pub use self::files::staging::Staging;
pub use self::files::{Options, Reading};
pub use self::idempotency::{SavedKeys, TABLE as TABLE_OF_KEYS};
pub use self::inside::replica_rights::ReplicaRights;
pub use self::job::parse_receipt;
pub use self::listener::{Event, Listener, Notices};
pub use self::lock::lock;
pub use self::port::{Allowance, FileCharge, Port};
pub use self::results::answer::{Answer, Stage};
pub use self::results::json::JsonRows;
pub use self::results::report::{Report, ReportRows};
pub use self::results::row::Row;
pub use self::results::rows::{Rows, RowsReader, RowsWriter, type_name};
use self::runner::{Run, Runner};
pub use self::script::Script;
pub use self::session::Session;
pub use self::shared::Shared;
pub use self::statements::queries::Planned;
pub use self::statements::tables::restoring::Import;
pub use self::stream_rights::{GrantedStream, StreamRights};
use self::transaction::Transaction;
pub use self::views::plain::{follow_restore, restored_id};
