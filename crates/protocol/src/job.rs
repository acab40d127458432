//! Jobs: their specification, the entries of the job log, and their state. Clients submit and read
//! them, the job's coordinator writes them.

use std::ops::Range;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::backup::Heritage;
use crate::crash::Crash;
use crate::stream::{Publisher, SchemaFile, Seal, StreamHeader, Verdict, WebhookSeed};
use crate::view::{Acknowledgement, Succession, ViewId, ViewSpec};
use crate::{Coverage, Edge, JobId, NodeId, Rules};

/// What a client submits. To submit the same specification again is harmless; a different one under
/// the same id is refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobSpec {
    /// The job.
    pub job: JobId,
    /// The name of the client that it belongs to. Nodes fill it in. Clients leave it empty, except in an
    /// `INSERT`, which names the owner of its table.
    pub owner: String,
    /// The plan's name in listings, for example `coffee`.
    pub plan_name: String,
    /// The plan file's text.
    pub plan_toml: String,
    /// Slots of the job, 1 to [`crate::limits::SLOTS`]; clients take the cluster's default from
    /// [`crate::client::ClusterView::slots`].
    pub slots: u8,
    /// The files to upload, per table, in the plan's order of tables.
    pub tables: Vec<TableFiles>,
}

/// The files of one table, in the order in which their batches are numbered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableFiles {
    /// The table's name in the plan.
    pub name: String,
    /// Its files, ordered by name. A header that several files share is encoded once.
    #[serde(with = "shared_headers")]
    pub files: Vec<FileSpec>,
}

impl TableFiles {
    /// The name of [`TableFiles::none`].
    const NONE: &'static str = "-";

    /// The only table of a query that uploads nothing, since a job without tables is a stream. It has ended with no
    /// batches from the start.
    #[must_use]
    pub fn none() -> Self {
        Self { name: Self::NONE.to_owned(), files: Vec::new() }
    }

    /// Whether it is [`TableFiles::none`].
    #[must_use]
    pub fn is_none(&self) -> bool {
        self.name == Self::NONE && self.files.is_empty()
    }
}

/// One file of an upload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileSpec {
    /// Path below the dataset's directory, with `/` between its parts.
    pub name: String,
    /// Length in bytes.
    pub bytes: u64,
    /// The fields of the header line; empty for an empty file.
    #[serde(with = "own_header")]
    pub header: Arc<[String]>,
}

/// Encodes the header of a single file, for programs that store one. No message or record does.
mod own_header {
    use std::sync::Arc;

    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(super) fn serialize<S: Serializer>(header: &[String], to: S) -> Result<S::Ok, S::Error> {
        header.serialize(to)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Arc<[String]>, D::Error> {
        Vec::deserialize(from).map(Arc::from)
    }
}

/// Encodes the headers of a table's files before the files, each different header once.
mod shared_headers {
    use std::collections::HashMap;
    use std::sync::Arc;

    use serde::de::Error as _;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::FileSpec;

    pub(super) fn serialize<S: Serializer>(files: &[FileSpec], to: S) -> Result<S::Ok, S::Error> {
        let mut headers: Vec<&[String]> = Vec::new();
        let mut places = HashMap::new();
        let mut rows = Vec::with_capacity(files.len());
        for file in files {
            let header = &*file.header;
            let place = *places.entry(header).or_insert_with(|| {
                headers.push(header);
                headers.len() as u32 - 1
            });
            rows.push((&file.name, file.bytes, place));
        }
        (headers, rows).serialize(to)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Vec<FileSpec>, D::Error> {
        type Rows = Vec<(String, u64, u32)>;
        let (headers, rows) = <(Vec<Vec<String>>, Rows)>::deserialize(from)?;
        let headers: Vec<Arc<[String]>> = headers.into_iter().map(Arc::from).collect();
        let file = |(name, bytes, place): (String, u64, u32)| {
            let header = headers.get(place as usize);
            let header = header.ok_or_else(|| D::Error::custom("a file without a header"))?.clone();
            Ok(FileSpec { name, bytes, header })
        };
        rows.into_iter().map(file).collect()
    }
}

/// The head of a batch on an upload stream; the payload is the tail.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchHeader {
    /// The table's index in the plan.
    pub table: u16,
    /// The batch's number in the table.
    pub number: u64,
    /// Index of the file in [`TableFiles::files`].
    pub file: u32,
    /// Offset of the batch in the file, in bytes.
    pub offset: u64,
    /// Number of the batch's first line in the file, counted from 1.
    pub first_line: u64,
    /// Content hash of the payload ([`crate::content_hash`]).
    pub content: u64,
    /// Identifies the batch in logs of all nodes ([`trace_id`]).
    pub trace: u64,
    /// For a batch of events: its publisher, and when it was sent. Table, offset and line are
    /// 0 then, and the file says whether the batch may be sparse.
    pub stream: Option<StreamHeader>,
}

impl BatchHeader {
    /// The head of a batch of events.
    #[must_use]
    pub fn of_events(stream: StreamHeader, number: u64, content: u64, trace: u64) -> Self {
        let (table, file, offset, first_line) = (0, 0, 0, 0);
        let stream = Some(stream);
        Self { table, number, file, offset, first_line, content, trace, stream }
    }

    /// Lets the slots without events stay [vacant](crate::entry::EntryHead::vacant). The publisher
    /// promises to send the batch only with this mark, and that no other events get its number.
    #[must_use]
    pub fn sparse(self) -> Self {
        Self { file: 1, ..self }
    }

    /// Whether it is a batch of events with that mark.
    #[must_use]
    pub const fn is_sparse(&self) -> bool {
        self.stream.is_some() && self.file == 1
    }
}

/// A trace id that a restarted client computes again.
#[must_use]
pub fn trace_id(job: JobId, table: u16, number: u64) -> u64 {
    let mut bytes = [0; 26];
    bytes[..16].copy_from_slice(&job.0.to_be_bytes());
    bytes[16..18].copy_from_slice(&table.to_be_bytes());
    bytes[18..].copy_from_slice(&number.to_be_bytes());
    crate::content_hash(&bytes)
}

/// One entry of the job log (edge [`crate::Edge::JOB`]). The entries form a set: each has its own
/// number, and their order of arrival has no effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobEntry {
    /// The specification of a stream, or of a job with [`Rules::V1`].
    Spec(JobSpec),
    /// The user has cancelled the job, or drops the stream. If a manifest exists too, the manifest wins.
    Cancel,
    /// The job has ended; the manifest says how.
    Manifest(Manifest),
    /// A table is declared to have this many batches.
    TableEnd {
        /// The table's index in the plan.
        table: u16,
        /// Its number of batches.
        batches: u64,
    },
    /// The stream ends once all its publishers have ended.
    Stop,
    /// A schema set of the stream, with [`Rules::V1`].
    Schemas {
        /// Its number, from 0.
        set: u32,
        /// Its files.
        files: Vec<SchemaFile>,
    },
    /// A publisher of the stream has opened its edge.
    Publisher(Publisher),
    /// A publisher that is gone is sealed.
    Seal {
        /// Its edge.
        edge: Edge,
        /// Which of its batches count.
        seal: Seal,
    },
    /// A node's process ended, and the job is a likely cause.
    Crash(Crash),
    /// The specification of a job with other rules.
    SpecUnder(Rules, JobSpec),
    /// A schema set of the stream with other rules.
    SchemasUnder {
        /// The rules of the batches that name the set.
        rules: Rules,
        /// Its number, from 0.
        set: u32,
        /// Its files.
        files: Vec<SchemaFile>,
    },
    /// The crashes with these numbers ([`Crash::number`]) do not suspend the stream any more.
    Pardon(Vec<u64>),
    /// A coordinator is about to write the specification with this hash for the head of a stored table. It does so
    /// only if it then finds no other claim.
    Claim(u64),
    /// Why a coordinator could not compute the result. The cause may be one node's disk, so another coordinator may
    /// succeed, and then its manifest applies.
    Failure(String),
    /// A view of the stream. It replaces the views of its name that have smaller ids.
    View(ViewId, ViewSpec),
    /// The view is dropped.
    DropView(ViewId),
    /// The user has cancelled a stream. It ends as after [`JobEntry::Stop`], but waits neither for its
    /// publishers nor for a webhook that fails.
    Halt,
    /// A view that is to replace another one. Until then it has no name, and publishes nothing.
    Successor {
        /// Its id.
        view: ViewId,
        /// Its definition and options.
        spec: ViewSpec,
        /// The view under whose id its rows are stored, so that followers go on.
        rows_of: ViewId,
        /// What it replaces.
        succession: Succession,
    },
    /// The first view has taken the place of the second one.
    Succeeded(ViewId, ViewId),
    /// New options of a view. The greatest version holds.
    ViewOptions {
        /// The view.
        view: ViewId,
        /// Counts the changes of all views and names in the stream.
        version: u32,
        /// The options, without a definition.
        spec: ViewSpec,
    },
    /// A new name of the stream, with a version like that of options.
    Rename(u32, String),
    /// The specification of a stream from a backup.
    Restored(Rules, JobSpec, Box<Heritage>),
    /// The webhooks of such a stream go on.
    Resumed,
    /// Queries do not warn of these gaps.
    Acknowledged(Acknowledgement),
    /// Members had different contents under these numbers of a stream.
    Verdicts(Vec<Verdict>),
    /// The webhooks that name no secret are signed with keys from this seed. Coordinators that know nothing of each
    /// other write one each, and all of them sign.
    WebhookSeed(WebhookSeed),
}

impl JobEntry {
    /// Number of the specification.
    pub const SPEC: u64 = 0;
    /// Number of the manifest.
    pub const MANIFEST: u64 = 2;
    /// Number of a failure.
    pub const FAILURE: u64 = 4;
    /// First number of the table ends.
    const TABLE_END: u64 = 16;
    /// First number of the schema sets.
    const SCHEMAS: u64 = 1 << 16;
    /// First number of the changes of options and names, which are numbered by their versions.
    const VERSIONS: u64 = 1 << 33;
    /// First number of the seeds, which are numbered by a hash of 39 bits.
    const SEEDS: u64 = 1 << 39;
    /// First number of the ends of successions, which are numbered like views.
    const SUCCESSIONS: u64 = 1 << 40;
    /// First number of the publishers, which are numbered by a hash of 40 bits.
    const PUBLISHERS: u64 = 1 << 41;
    /// First number of the seals, which are numbered like the publishers.
    const SEALS: u64 = 1 << 42;
    /// First number of the crashes, which are numbered by [`Crash::number`].
    const CRASHES: u64 = 1 << 43;
    const PARDONS: u64 = Self::CRASHES + (1 << 40);
    const CLAIMS: u64 = Self::PARDONS + (1 << 40);
    const VIEWS: u64 = Self::CLAIMS + (1 << 40);
    /// First number of the acknowledgements, which are numbered by a hash of 40 bits.
    const ACKNOWLEDGEMENTS: u64 = Self::VIEWS + (2 << 40);
    /// First number of the verdicts, which are numbered in the same way.
    const VERDICTS: u64 = Self::ACKNOWLEDGEMENTS + (1 << 40);
    /// The numbers of the schema sets.
    pub const SETS: Range<u64> = Self::SCHEMAS..Self::VERSIONS;
    /// All numbers are below this one.
    pub const NUMBERS: u64 = 1 << 44;
    /// The numbers of the entries that open publishers.
    pub const OPENING: Range<u64> = Self::PUBLISHERS..Self::SEALS;

    /// The entry of a job's specification, in the oldest form that can name its rules.
    #[must_use]
    pub fn spec(rules: Rules, spec: JobSpec) -> Self {
        if rules == Rules::V1 { Self::Spec(spec) } else { Self::SpecUnder(rules, spec) }
    }

    /// The entry of a schema set, in the oldest form that can name its rules.
    #[must_use]
    pub fn schemas(rules: Rules, set: u32, files: Vec<SchemaFile>) -> Self {
        match rules {
            Rules::V1 => Self::Schemas { set, files },
            _ => Self::SchemasUnder { rules, set, files },
        }
    }

    /// The part of a publisher's edge by which its entries are numbered.
    fn hash_of(edge: Edge) -> u64 {
        // The generations of a publisher differ only in their high bits.
        let bits =
            if edge.is_statement() { crate::content_hash(&edge.0.to_le_bytes()) } else { edge.0 };
        bits & ((1 << 40) - 1)
    }

    /// The numbers of the entries about a publisher's edge: the one that opens it, and its seal.
    #[must_use]
    pub fn numbers_of(edge: Edge) -> [u64; 2] {
        [Self::PUBLISHERS + Self::hash_of(edge), Self::SEALS + Self::hash_of(edge)]
    }

    /// The number of the entry with a schema set.
    #[must_use]
    pub const fn number_of_set(set: u32) -> u64 {
        Self::SCHEMAS + set as u64
    }

    /// The number of the entry that creates a view. The next number drops it.
    #[must_use]
    pub const fn number_of_view(view: ViewId) -> u64 {
        Self::VIEWS + 2 * (view.0 & ((1 << 40) - 1))
    }

    /// Whether a coordinator ends a job with the entry of this number.
    #[must_use]
    pub const fn is_outcome(number: u64) -> bool {
        matches!(number, Self::MANIFEST | Self::FAILURE)
    }

    /// Whether the entry of this number is about one publisher, and goes with it.
    #[must_use]
    pub const fn is_of_publisher(number: u64) -> bool {
        number >= Self::PUBLISHERS && number < Self::CRASHES
    }

    /// Whether the entry of this number may be dropped before its job: it is about a publisher, or defines a view.
    #[must_use]
    pub const fn may_be_dropped(number: u64) -> bool {
        let is_of_view = number >= Self::VIEWS && number < Self::ACKNOWLEDGEMENTS;
        Self::is_of_publisher(number) || is_of_view && number.is_multiple_of(2)
    }

    /// The entry's number on the job log's edge.
    #[must_use]
    pub fn number(&self) -> u64 {
        match self {
            Self::Spec(_) | Self::SpecUnder(..) | Self::Restored(..) => Self::SPEC,
            Self::Cancel => 1,
            Self::Manifest(_) => Self::MANIFEST,
            Self::TableEnd { table, .. } => Self::TABLE_END + u64::from(*table),
            Self::Stop => 3,
            Self::Failure(_) => Self::FAILURE,
            Self::Halt => 5,
            Self::Resumed => 6,
            Self::View(view, _) | Self::Successor { view, .. } => Self::number_of_view(*view),
            Self::Succeeded(view, _) => Self::SUCCESSIONS + (view.0 & ((1 << 40) - 1)),
            Self::ViewOptions { version, .. } | Self::Rename(version, _) => {
                Self::VERSIONS + u64::from(*version)
            }
            Self::DropView(view) => Self::number_of_view(*view) + 1,
            Self::Schemas { set, .. } | Self::SchemasUnder { set, .. } => Self::number_of_set(*set),
            Self::Publisher(publisher) => Self::numbers_of(publisher.edge())[0],
            Self::Seal { edge, .. } => Self::numbers_of(*edge)[1],
            Self::Crash(crash) => Self::CRASHES + crash.number(),
            Self::Claim(hash) => Self::CLAIMS + (hash & ((1 << 40) - 1)),
            Self::Acknowledged(gaps) => Self::ACKNOWLEDGEMENTS + number_by_hash(gaps),
            Self::Verdicts(verdicts) => Self::VERDICTS + number_by_hash(verdicts),
            Self::WebhookSeed(seed) => Self::SEEDS + (number_by_hash(seed) >> 1),
            Self::Pardon(crashes) => Self::PARDONS + number_by_hash(crashes),
        }
    }

    /// Whether a backup copies the entry with this number. The others are about the cluster that it comes from.
    #[must_use]
    pub fn is_backed_up(number: u64) -> bool {
        ![Self::SPEC, Self::Resumed.number()].contains(&number)
            && !(Self::CRASHES..Self::VIEWS).contains(&number)
            && number < Self::VERDICTS
    }
}

/// A hash of 40 bits.
fn number_by_hash(value: &impl Serialize) -> u64 {
    crate::content_hash(&crate::frame::to_postcard(value)) & ((1 << 40) - 1)
}

/// How a job ended. A node drops the batches of a job that is done, unless it is a stream or a load, when
/// the manifest is in the node's log. Two coordinators that finish the same job write the same manifest, byte
/// for byte.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Manifest {
    /// The result is complete.
    Done {
        /// The result files in order. Their concatenated bytes form the result edge.
        files: Vec<ResultFile>,
        /// Number of chunks on the result edge.
        chunks: u64,
        /// Content hash over all result bytes.
        hash: u64,
        /// The totals of each table, in the plan's order: its batches are dropped once the job is done.
        tables: Vec<TableTotal>,
    },
    /// The job could not be computed; the reason is for the user.
    Failed {
        /// What went wrong and what to do.
        message: String,
    },
}

/// A table of a job that is done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableTotal {
    /// Its number of batches.
    pub batches: u64,
    /// Records in them, rejected ones included.
    pub rows: u64,
    /// Bytes in them.
    pub bytes: u64,
    /// Chunks of the result edge that hold its rejected rows (postcard, [`crate::client::Reject`]s). They
    /// stand behind those of the files, table by table.
    pub rejects: u64,
}

impl Manifest {
    /// The chunks of the result edge that hold the rejected rows of a table, if the job is done.
    #[must_use]
    pub fn rejects(&self, table: usize) -> Option<std::ops::Range<u64>> {
        let Self::Done { chunks, tables, .. } = self else { return None };
        let before = tables.iter().take(table).map(|total| total.rejects).sum::<u64>();
        let start = chunks.saturating_add(before);
        Some(start..start.saturating_add(tables.get(table)?.rejects))
    }

    /// Whether the batches can be dropped. Those of a stream, which has no tables, are kept as long
    /// as the job, because its events are read after its end, too. So are those of a load, which only its id shows.
    #[must_use]
    pub fn drops_batches(&self) -> bool {
        matches!(self, Self::Done { tables, .. } if !tables.is_empty())
    }
}

/// One file of a result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResultFile {
    /// File name, for example `q1.csv`.
    pub name: String,
    /// Length in bytes.
    pub bytes: u64,
    /// Data rows in it (the header not counted); 0 for the receipt.
    pub rows: u64,
}

/// The state of a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum JobState {
    /// Too many jobs run already; this one waits at this position of the queue (1 is next).
    Queued {
        /// Place in the queue.
        position: u32,
    },
    /// Batches are being accepted.
    Uploading,
    /// A stream: batches are being accepted, and outputs published.
    Running,
    /// The end of every table is declared; missing batches are being fetched and slots folded.
    Finishing,
    /// The result can be fetched.
    Done,
    /// It failed; see the message.
    Failed {
        /// What went wrong and what to do.
        message: String,
    },
    /// It was cancelled.
    Cancelled,
}

impl JobState {
    /// The state as one word.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Queued { .. } => "queued",
            Self::Uploading => "uploading",
            Self::Running => "running",
            Self::Finishing => "finishing",
            Self::Done => "done",
            Self::Failed { .. } => "failed",
            Self::Cancelled => "cancelled",
        }
    }

    /// Whether the state can't change any more.
    #[must_use]
    pub const fn is_final(&self) -> bool {
        matches!(self, Self::Done | Self::Failed { .. } | Self::Cancelled)
    }
}

/// The state of a table, as the job's coordinator sees it.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TableStatus {
    /// The table's name.
    pub name: String,
    /// Batches that are durable at the coordinator.
    pub batches: u64,
    /// Declared number of batches, once it is known.
    pub declared: Option<u64>,
    /// Records in those batches, rejected ones included.
    pub rows: u64,
    /// Bytes in those batches.
    pub bytes: u64,
    /// Bytes of the table's files.
    pub total_bytes: u64,
    /// Batches that no live node has: the client must send them again.
    pub missing: Coverage,
}

/// Progress of a stage.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct StageStatus {
    /// The stage's name: `fold`, `join` or `result`.
    pub name: String,
    /// Number of complete slots.
    pub complete: u32,
    /// Number of all slots.
    pub total: u32,
}

/// The state of a job, with its progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobStatus {
    /// The job.
    pub job: JobId,
    /// The name of the client that it belongs to.
    pub owner: String,
    /// The plan's name.
    pub plan: String,
    /// Its state.
    pub state: JobState,
    /// Its present coordinator.
    pub coordinator: NodeId,
    /// The tables.
    pub tables: Vec<TableStatus>,
    /// The stages, once finishing has begun.
    pub stages: Vec<StageStatus>,
    /// What the job waits for now, as a sentence; `None` if it waits for nothing.
    pub waits_for: Option<String>,
    /// The manifest, once there is one.
    pub manifest: Option<Manifest>,
}

/// The state of a job without its progress: a small part of a [`JobStatus`], for lists of many jobs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedJob {
    /// The job.
    pub job: JobId,
    /// The name of the client that it belongs to.
    pub owner: String,
    /// The plan's name, which is also the name of a stream.
    pub plan: String,
    /// Whether it is a stream.
    pub is_stream: bool,
    /// Its state.
    pub state: JobState,
    /// Its present coordinator.
    pub coordinator: NodeId,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_of_many_files_are_written_once() {
        let header: Arc<[String]> = ["a".repeat(500), "b".to_owned()].into();
        let file = |n: usize| {
            let header = if n == 7 { [].into() } else { header.clone() };
            FileSpec { name: format!("{n:05}.csv"), bytes: n as u64, header }
        };
        let table = TableFiles { name: "t".into(), files: (0..20_000).map(file).collect() };
        let bytes = postcard::to_vec(&table).unwrap();
        assert!(bytes.len() < 500_000, "{}", bytes.len());
        let read: TableFiles = postcard::from_bytes(&bytes).unwrap();
        assert_eq!(read, table);
        assert!(Arc::ptr_eq(&read.files[0].header, &read.files[9].header));
        let none: (Vec<Vec<String>>, _) = (Vec::new(), [("x", 1u64, 0u32)]);
        let bytes = postcard::to_vec(&("t", none)).unwrap();
        assert!(postcard::from_bytes::<TableFiles>(&bytes).is_err());
    }
}
