//! The commands of the log.

use cortado_protocol::JobId;
use cortado_protocol::catalog::Transaction;
use cortado_protocol::catalog::{Commit, InlineBlocks, Lease, Name, Note};
use cortado_protocol::outbox::Fence;
use cortado_protocol::topology::MemberMap;
use serde::{Deserialize, Serialize};

/// The name of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Table {
    /// Its name.
    pub name: String,
    /// The client that it belongs to.
    pub owner: String,
}

/// A command of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// A load is submitted.
    Begin {
        /// Its job.
        load: JobId,
        /// The table that it creates or fills.
        table: Table,
        /// The hash of its specification.
        spec: u64,
    },
    /// All of a pending load is on W disks.
    Commit(JobId),
    /// Gives up a load or a resumable statement, unless it is committed.
    Abort(JobId),
    /// Removes a load. The first one takes its table along.
    Remove(JobId),
    /// The records of a removed load are deleted.
    Collected(JobId),
    /// Nobody needs the job of a retired load any more.
    Expire(JobId),
    /// A transaction ends.
    Transaction {
        /// Its changes.
        commit: Box<Commit>,
        /// The only owner whose objects it may change; `None` for an admin.
        client: Option<String>,
    },
    /// Takes or renews a lease.
    Hold(Lease),
    /// Ends the [period](crate::Leases) that has begun with this version.
    EndPeriod(u64),
    /// The unlisted parts that a recovery has kept may go, if that recovery is no later than this version.
    FreeUnlisted(u64),
    /// A coordinator is about to write the definition of a stream or a view.
    Reserve {
        /// Its name.
        name: Name,
        /// Whether SQL can read it. A stream without columns competes only with other streams.
        is_of_sql: bool,
    },
    /// What a stream's log says of the stream and of its views.
    Report(Vec<Name>),
    /// The job of a resumable statement is submitted.
    Open {
        /// That job.
        writer: JobId,
        /// The client that it belongs to.
        owner: String,
    },
    /// Replaces a map with a lower epoch. Of two successors of one map, only the first has an effect.
    Map(Box<MemberMap>),
    /// A transaction over tables and streams ends.
    Transact {
        /// Its changes.
        transaction: Box<Transaction>,
        /// The only owner whose objects it may change; `None` for an admin.
        client: Option<String>,
    },
    /// The coordinator of a stream raises the fence of its outbox.
    Fence(JobId, Box<Fence>),
    /// An admin gives up committed events that no disk has any more.
    Skip {
        /// Their stream.
        stream: JobId,
        /// Their part.
        part: JobId,
    },
    /// Records a change that no commit has made.
    Note(Box<Note>),
    /// Like [`Change::Transact`], with blocks that no log has yet.
    TransactInline {
        /// Its changes.
        transaction: Box<Transaction>,
        /// The only owner whose objects it may change; `None` for an admin.
        client: Option<String>,
        /// The only blocks of some of the parts that it adds.
        blocks: InlineBlocks,
    },
    /// The inline blocks of these parts are in W logs.
    WrittenBack(Vec<JobId>),
}

impl Change {
    /// The transaction that it ends, unless that is of the kind which knows no streams.
    pub(crate) fn transaction(&self) -> Option<&Transaction> {
        match self {
            Self::Transact { transaction, .. } | Self::TransactInline { transaction, .. } => {
                Some(transaction)
            }
            _ => None,
        }
    }
}

/// Why a change has no effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Conflict {
    /// Another table of the owner has the name.
    #[error("another statement has begun to create the table '{0}'")]
    Taken(String),
    /// The table is not the one that the client has seen.
    #[error("the table '{0}' was dropped or altered")]
    Dropped(String),
    /// The load has another specification.
    #[error("job {0} was submitted before with another plan or file list")]
    OtherPlan(JobId),
    /// The load can't begin or end any more.
    #[error(
        "no table has the load {0}: its table was dropped or altered, or it was given up; run the statement again"
    )]
    Closed(JobId),
    /// Other parts have rows of the load, or may name them.
    #[error(
        "the rows of the load {0} have been changed or merged, so it can't be taken out of its table"
    )]
    Merged(JobId),
    /// Something else has the name of a new stream or view.
    #[error(
        "a table, a stream or a view has the name '{0}'; choose another name, or drop it first"
    )]
    Exists(String),
    /// Something else is about to get it.
    #[error("another statement is creating '{0}'")]
    Reserved(String),
    /// A definition has lost its id, and may try again with another one.
    #[error("another statement has come first: try again")]
    Overtaken,
    /// There are so many streams and views.
    #[error("a cluster has at most {0} streams and materialized views; drop some")]
    Crowded(usize),
    /// The notes wait for their move into a table.
    #[error("the record of changes is behind: try again")]
    Behind,
    /// A snapshot has the load.
    #[error(
        "a snapshot has the rows of the load {0}; remove them from their table with DELETE or DROP TABLE, or drop the snapshot first"
    )]
    InSnapshot(JobId),
}
