//! The end of a transaction: what it has read, and what it changes if all that is still so.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::object::{Content, Counters, ObjectKind, Stripes};
use crate::JobId;
use crate::part::Part;

/// Changes that take effect together or not at all. Sending it again is harmless.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commit {
    /// A random number.
    pub id: u64,
    /// A random number that the commits of one session share.
    pub session: u64,
    /// The version that the transaction has listed, or [`Commit::PROVISIONAL`].
    pub snapshot: u64,
    /// The latest version that the session knew before it first sent this commit.
    pub sent_after: u64,
    /// The objects whose definitions it has read, each with the rows that it has read.
    pub reads: Vec<(JobId, Stripes)>,
    /// Whether it depends on which objects exist.
    pub reads_names: bool,
    /// The objects that it drops.
    pub drops: Vec<JobId>,
    /// The objects that it creates or changes.
    pub edits: Vec<Edit>,
    /// Tables that no other session may change until the next commit of this one, or the end of its lease.
    pub reserves: Vec<JobId>,
    /// The resumable statement that it ends. Only one commit can do so.
    pub closes: Option<JobId>,
}

impl Commit {
    /// The snapshot of a transaction whose list had no leader. Such a commit is stale: the listed changes may be lost, and
    /// other changes may have their versions.
    pub const PROVISIONAL: u64 = u64::MAX;
}

/// The changes of one object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edit {
    /// Its id.
    pub object: JobId,
    /// Whether it is new.
    pub creates: bool,
    /// Its name and its definition, if they are new.
    pub heading: Option<Heading>,
    /// Whether unfinished loads do not fit the new definition, and are given up.
    pub ends_loads: bool,
    /// Whether all its rows go.
    pub truncates: bool,
    /// Whether the jobs of its merged loads are deleted before their time to live is over.
    pub frees_loads: bool,
    /// The parts that were merged.
    pub removed: Vec<JobId>,
    /// The new parts, and the loads that become parts. All their blocks are on W disks.
    pub added: Vec<Part>,
    /// The rows that change. A compaction changes none.
    pub written: Stripes,
    /// The ranges of its columns.
    pub ranges: Vec<Option<(i64, i64)>>,
    /// Its counters as they were listed.
    pub counted_from: Counters,
    /// The same with the new parts. If other rows were appended meanwhile, the ids of the new ones move up.
    pub counted_to: Counters,
}

impl Edit {
    /// The content of the object after it.
    #[must_use]
    pub fn applied_to(&self, mut content: Content) -> Content {
        if let Some(heading) = &self.heading {
            content.definition.clone_from(&heading.definition);
        }
        let removed = BTreeSet::from_iter(&self.removed);
        let gone =
            content.parts.extract_if(.., |part| self.truncates || removed.contains(&part.id));
        content.other_loads.extend(gone.map(|part| part.id).filter(|id| id.is_load()));
        content.loads.retain(|load| self.added.iter().all(|part| part.id != *load));
        if self.truncates {
            content.other_loads.append(&mut content.loads);
            content.ranges.clear();
        }
        let shift = content.counters.row_ids.wrapping_sub(self.counted_from.row_ids);
        let moved = |part: &Part| Part { first_row: part.first_row.wrapping_add(shift), ..*part };
        content.parts.extend(self.added.iter().map(moved));
        content.counters.advance(self.counted_from, self.counted_to);
        content.widen(&self.ranges);
        content
    }
}

/// An object without its rows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heading {
    /// Its name.
    pub name: String,
    /// The client that it belongs to.
    pub owner: String,
    /// What it is.
    pub kind: ObjectKind,
    /// JSON that only sessions read.
    pub definition: String,
}

/// What has become of a commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    /// It has taken effect.
    Committed,
    /// Something that the transaction has read has changed, or its lease has ended.
    Stale,
    /// Another session has reserved one of its tables.
    Busy,
    /// One of its objects belongs to another client, or is malformed.
    Forbidden,
    /// The catalog has no room for it.
    Full,
    /// The catalog does not remember so far back. The commit has no effect from now on, but may have had one.
    Unknown,
}

/// What has become of a load, or of a resumable statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fate {
    /// It can still commit.
    Open,
    /// It has stored its rows.
    Committed,
    /// It has stored nothing, and never will.
    GivenUp,
    /// The same, because a statement has dropped, replaced or rewritten its table.
    Overtaken,
    /// The catalog does not remember so far back.
    Unknown,
}
