//! What becomes of the entries of one job. Deltas of rows are never kept: their encoding is gone.
//!
//! | this node has | it keeps |
//! |---|---|
//! | the manifest of a result, and all summaries | the result; a manifest with totals and the rejected rows, both made from the summaries |
//! | that manifest, but not all summaries | the result. The manifest comes from a peer: the job's coordinator had all summaries |
//! | a failure or a cancellation | the summaries, which hold the rejected rows |
//! | none of these | only the specification. The client sends all batches again |

use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;
use cortado_protocol::client::Reject;
use cortado_protocol::entry::{Entry, Source};
use cortado_protocol::job::{
    FileSpec, JobEntry, JobSpec, Manifest, ResultFile, TableFiles, TableTotal,
};
use cortado_protocol::{Edge, EntryKey, JobId, META_SLOT, Rules, SlotSet, content_hash, frame};
use serde::de::DeserializeOwned;

use super::payloads::{self as old, Head, JOB_EDGE, RESULT_EDGE, Summary};
use super::segments::{Extent, OldLog, Record};
use crate::error::UpgradeError;

/// Rejected rows that a table keeps, and the size of their chunks. All nodes must use the same, whichever
/// release migrates them.
const REJECTS_KEPT: usize = 1_000;
const CHUNK_BYTES: usize = 1 << 20;

/// Takes an entry of the new log, with the time of the record that it comes from.
type Append<'a> = &'a mut dyn FnMut(Entry, u64) -> Result<(), UpgradeError>;

/// The delta of an entry's meta slot.
struct Meta {
    extent: Extent,
    hash: u64,
    source: Source,
    wall_ms: u64,
}

/// The entries of a job that the old log holds for the meta slot, by edge and number.
#[derive(Default)]
pub(super) struct Held(BTreeMap<(u16, u64), Meta>);

/// What became of a job on this node.
pub(super) enum Outcome {
    Done,
    DoneElsewhere,
    Ended,
    Open,
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Done => "it keeps its result, receipt and rejected rows",
            Self::DoneElsewhere => {
                "this node lacks some of its batches, and gets its manifest from a peer"
            }
            Self::Ended => "it failed or was cancelled, and keeps its rejected rows",
            Self::Open => "unless it has ended on a peer, `cortado resume` sends its batches again",
        })
    }
}

/// Finds the entries of all jobs. Of two records under one key the first one counts, as in format 1.
pub(super) fn index(log: &OldLog<'_>) -> Result<BTreeMap<JobId, Held>, UpgradeError> {
    let mut jobs: BTreeMap<JobId, Held> = BTreeMap::new();
    log.for_each(|Record { payload, extent, wall_ms }| {
        let Some((head, data)) = Head::decode(payload) else {
            return tracing::error!(?extent, "an old record is no entry; peers refill it");
        };
        // The meta slot comes last.
        let Some((meta, before)) =
            head.deltas.split_last().filter(|(last, _)| last.slot == META_SLOT)
        else {
            return;
        };
        let offset = data + before.iter().map(|delta| delta.len as usize).sum::<usize>();
        let source = Source { content: head.content, bytes: head.bytes, rows: head.rows };
        let meta = Meta {
            extent: extent.part(offset, meta.len as usize),
            hash: meta.hash,
            source,
            wall_ms,
        };
        jobs.entry(head.job).or_default().0.entry((head.edge, head.number)).or_insert(meta);
    })?;
    Ok(jobs)
}

impl Meta {
    fn read(&self, log: &OldLog<'_>) -> Result<Bytes, UpgradeError> {
        let bytes = log.read(self.extent)?;
        match content_hash(&bytes) == self.hash {
            true => Ok(bytes),
            false => Err(UpgradeError::Disk("a record changed while it was migrated".to_owned())),
        }
    }

    fn decode<T: DeserializeOwned>(&self, log: &OldLog<'_>) -> Result<T, UpgradeError> {
        frame::from_postcard(&self.read(log)?)
            .map_err(|error| UpgradeError::Disk(format!("an entry of log format 1: {error}")))
    }
}

/// What a job's own entries say, each with the time of its record.
#[derive(Default)]
struct JobLog {
    spec: Option<(JobSpec, u64)>,
    cancelled: Option<u64>,
    manifest: Option<(old::Manifest, u64)>,
    ends: BTreeMap<u16, (u64, u64)>,
}

impl Held {
    fn of_edge(&self, edge: u16) -> impl Iterator<Item = (u64, &Meta)> {
        self.0.range((edge, 0)..=(edge, u64::MAX)).map(|((_, number), meta)| (*number, meta))
    }

    fn job_log(&self, log: &OldLog<'_>) -> Result<JobLog, UpgradeError> {
        let mut all = JobLog::default();
        for (_, meta) in self.of_edge(JOB_EDGE) {
            match meta.decode(log)? {
                old::JobEntry::Spec(spec) => all.spec = Some((spec.into(), meta.wall_ms)),
                old::JobEntry::Cancel => all.cancelled = Some(meta.wall_ms),
                old::JobEntry::Manifest(manifest) => all.manifest = Some((manifest, meta.wall_ms)),
                old::JobEntry::TableEnd { table, batches } => {
                    all.ends.insert(table, (batches, meta.wall_ms));
                }
            }
        }
        Ok(all)
    }

    /// Appends the job's entries in today's form.
    pub(super) fn convert(
        &self,
        job: JobId,
        log: &OldLog<'_>,
        append: Append<'_>,
    ) -> Result<Outcome, UpgradeError> {
        let JobLog { spec, cancelled, manifest, ends } = self.job_log(log)?;
        let key = |edge, number| EntryKey { job, edge, number };
        let own = |entry: JobEntry| {
            Entry::meta(key(Edge::JOB, entry.number()), frame::to_postcard(&entry))
        };
        if let Some((spec, wall_ms)) = &spec {
            append(own(JobEntry::spec(Rules::V0, spec.clone())), *wall_ms)?;
        }
        if cancelled.is_none() && manifest.is_none() {
            // Today's client may cut the files into another number of batches, so the ends go too.
            return Ok(Outcome::Open);
        }
        for (&table, &(batches, wall_ms)) in &ends {
            append(own(JobEntry::TableEnd { table, batches }), wall_ms)?;
        }
        if let Some(wall_ms) = cancelled {
            append(own(JobEntry::Cancel), wall_ms)?;
        }
        let Some((old::Manifest::Done { files, chunks, hash }, wall_ms)) = manifest else {
            if let Some((old::Manifest::Failed { message }, wall_ms)) = manifest {
                append(own(JobEntry::Manifest(Manifest::Failed { message })), wall_ms)?;
            }
            self.append_summaries(job, log, append)?;
            return Ok(Outcome::Ended);
        };
        for (number, meta) in self.of_edge(RESULT_EDGE).filter(|(number, _)| *number < chunks) {
            append(Entry::meta(key(Edge::RESULT, number), meta.read(log)?), meta.wall_ms)?;
        }
        let Some(whole) = spec.as_ref().and_then(|(spec, _)| self.whole_tables(spec, &ends)) else {
            return Ok(Outcome::DoneElsewhere);
        };
        let (mut tables, mut number) = (Vec::new(), chunks);
        for (edge, (table, batches)) in (0..).zip(whole) {
            let (total, rejects) = self.total(log, (edge, batches), table)?;
            for chunk in rejects.chunks(CHUNK_BYTES) {
                append(Entry::meta(key(Edge::RESULT, number), rejects.slice_ref(chunk)), wall_ms)?;
                number += 1;
            }
            tables.push(total);
        }
        let files =
            files.into_iter().map(|(name, bytes, rows)| ResultFile { name, bytes, rows }).collect();
        append(own(JobEntry::Manifest(Manifest::Done { files, chunks, hash, tables })), wall_ms)?;
        Ok(Outcome::Done)
    }

    /// Appends the summary of each batch, without the batch's rows.
    fn append_summaries(
        &self,
        job: JobId,
        log: &OldLog<'_>,
        append: Append<'_>,
    ) -> Result<(), UpgradeError> {
        for (&(table, number), meta) in self.0.range(..(RESULT_EDGE, 0)) {
            let summary = frame::to_postcard(&meta.decode::<Summary>(log)?.with_tallies());
            let key = EntryKey { job, edge: Edge::table(table.into()), number };
            append(
                Entry::new(key, meta.source, SlotSet::META, &[(META_SLOT, summary)]),
                meta.wall_ms,
            )?;
        }
        Ok(())
    }

    /// Each table with its number of batches, if this node has all ends and the summaries of all batches.
    fn whole_tables<'s>(
        &self,
        spec: &'s JobSpec,
        ends: &BTreeMap<u16, (u64, u64)>,
    ) -> Option<Vec<(&'s TableFiles, u64)>> {
        let whole = |(edge, table)| {
            let (batches, _) = *ends.get(&edge)?;
            let held = self.of_edge(edge).filter(|(number, _)| *number < batches).count();
            (held as u64 == batches).then_some((table, batches))
        };
        (0..).zip(&spec.tables).map(whole).collect()
    }

    /// The totals of a table, and its first rejected rows as the chunks of a result hold them.
    fn total(
        &self,
        log: &OldLog<'_>,
        (edge, batches): (u16, u64),
        table: &TableFiles,
    ) -> Result<(TableTotal, Bytes), UpgradeError> {
        let (mut total, mut kept) = (TableTotal { batches, ..TableTotal::default() }, Vec::new());
        for (_, meta) in self.of_edge(edge).filter(|(number, _)| *number < batches) {
            let summary: Summary = meta.decode(log)?;
            total.rows += summary.rows;
            total.bytes += summary.bytes;
            kept.extend(summary.kept.into_iter().map(|row| (summary.file, row)));
            kept.sort();
            kept.truncate(REJECTS_KEPT);
        }
        let reject = |(file, (line, reason, row)): (u32, (u64, String, Vec<u8>))| {
            let file =
                table.files.get(file as usize).map(|file| file.name.clone()).unwrap_or_default();
            Reject { file, line, reason, row: String::from_utf8_lossy(&row).into_owned() }
        };
        let rejects: Vec<_> = kept.into_iter().map(reject).collect();
        let bytes = if rejects.is_empty() { Bytes::new() } else { frame::to_postcard(&rejects) };
        total.rejects = bytes.len().div_ceil(CHUNK_BYTES) as u64;
        Ok((total, bytes))
    }
}

impl From<old::Spec> for JobSpec {
    /// Format 1 knows no owners. A job without one belongs to the admins, and every certificate of that time is
    /// an admin's.
    fn from(old::Spec { job, plan_name, plan_toml, slots, tables }: old::Spec) -> Self {
        let file =
            |old::File { name, bytes, header }| FileSpec { name, bytes, header: header.into() };
        let table = |old::Table { name, files }| TableFiles {
            name,
            files: files.into_iter().map(file).collect(),
        };
        let tables = tables.into_iter().map(table).collect();
        Self { job, owner: String::new(), plan_name, plan_toml, slots, tables }
    }
}
