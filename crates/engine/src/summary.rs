//! Batch summaries: the deltas of the meta slot, and their fold. Mappers write them; the
//! coordinator folds them for receipts and rejected rows.
//!
//! The job's rules say how a summary stores reasons: as codes ([`Problem`]) or as sentences. The type
//! parameter `R` is one of the two.

mod failure;
mod rows;

use cortado_exec::accumulate::TOO_MANY;
use cortado_formats::columns::Columns;
use cortado_formats::decode::{Problem, has_columns};
use cortado_formats::schema::TableSchema;
use cortado_protocol::client::Reject;
use cortado_protocol::frame::FrameError;
use cortado_protocol::job::{BatchHeader, JobSpec, TableTotal};
use cortado_protocol::limits::REJECTS_KEPT;
use cortado_protocol::{Coverage, content_hash, frame};
use cortado_types::wire::DeltaError;
use cortado_types::{Diagnostic, Tally};
use serde::{Deserialize, Serialize};

pub(crate) use self::failure::Failure;
use self::rows::{count_lines, rejected_row};
use crate::plan::Plan;

/// Most rejected rows that one batch keeps in full.
pub(crate) const REJECTS_PER_BATCH: usize = 250;
/// Most different reasons of a table. Reasons contain column names and only few numbers, so a plan
/// within its limits never has as many.
const REASONS: usize = 4_096;
/// Stands for the pipeline of records that are no data.
pub(crate) const NO_DATA: u32 = u32::MAX;

/// Counts of the rows of a batch or table in one pipeline.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PipelineCount {
    pub(crate) pipeline: u32,
    pub(crate) passed: u64,
    pub(crate) filtered: u64,
    pub(crate) rejected: u64,
    /// The sections made for the pipeline, for all slots together.
    pub(crate) made: Tally,
}

/// Rows rejected for one reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReasonCount<R = String> {
    /// The pipeline that rejected them; `None` if they were rejected for the whole table.
    pub(crate) pipeline: Option<u32>,
    pub(crate) reason: R,
    pub(crate) rows: u64,
}

/// A rejected row, ordered by its position.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Kept<R = String> {
    line: u64,
    reason: R,
    row: Vec<u8>,
}

/// The summary of a batch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BatchSummary<R> {
    file: u32,
    content: u64,
    bytes: u64,
    rows: u64,
    rejected: u64,
    pipelines: Vec<PipelineCount>,
    reasons: Vec<ReasonCount<R>>,
    kept: Vec<Kept<R>>,
}

impl BatchSummary<Problem> {
    pub(crate) fn new(
        plan: &Plan,
        header: &BatchHeader,
        payload: &[u8],
        rows: u32,
        rejected: u32,
        pipelines: Vec<PipelineCount>,
        problems: &[(u32, Problem)],
    ) -> Self {
        let mut counts: Vec<(Problem, u64)> = Vec::new();
        for (_, problem) in problems {
            match counts.iter_mut().find(|(other, _)| other == problem) {
                Some((_, rows)) => *rows += 1,
                None => counts.push((*problem, 1)),
            }
        }
        let table = &plan.tables()[usize::from(header.table)];
        let reasons = counts
            .into_iter()
            .map(|(problem, rows)| {
                let pipeline = match problem {
                    Problem::Arithmetic { pipeline } => Some(pipeline as u32),
                    _ => problem.is_no_data().then_some(NO_DATA),
                };
                ReasonCount { pipeline, reason: problem, rows }
            })
            .collect();
        let mut first: Vec<_> =
            problems.iter().copied().filter(|(_, problem)| !problem.is_no_data()).collect();
        first.sort_by_key(|(start, _)| *start);
        first.truncate(REJECTS_PER_BATCH);
        let keep = if has_columns(table, payload) { kept_of_columns } else { kept_of_text };
        let kept = keep(table, (header.first_line, payload), &first);
        Self {
            file: header.file,
            content: header.content,
            bytes: payload.len() as u64,
            rows: u64::from(rows),
            rejected: u64::from(rejected),
            pipelines,
            reasons,
            kept,
        }
    }

    /// The delta of the meta slot for a batch of this table. For a discovered table it ends with the failure.
    pub(crate) fn encode(
        self,
        plan: &Plan,
        table: &TableSchema,
        failure: Option<Failure>,
    ) -> bytes::Bytes {
        match plan.rules().stores_codes() {
            _ if table.files.is_discovered() => frame::to_postcard(&(self, failure)),
            true => frame::to_postcard(&self),
            false => frame::to_postcard(&self.in_words(plan, table)),
        }
    }

    /// The same summary with sentences for its codes.
    fn in_words(self, plan: &Plan, table: &TableSchema) -> BatchSummary<String> {
        let Self { file, content, bytes, rows, rejected, pipelines, reasons, kept } = self;
        let words = |problem: Problem| {
            problem.reason(plan.rules(), table, |pipeline| plan.outputs_of(pipeline))
        };
        let count = |ReasonCount { pipeline, reason, rows }| ReasonCount {
            pipeline,
            reason: words(reason),
            rows,
        };
        let mut reasons: Vec<_> = reasons.into_iter().map(count).collect();
        reasons.sort_by(|a, b| (a.pipeline, &a.reason).cmp(&(b.pipeline, &b.reason)));
        let row = |Kept { line, reason, row }| Kept { line, reason: words(reason), row };
        let kept = kept.into_iter().map(row).collect();
        BatchSummary { file, content, bytes, rows, rejected, pipelines, reasons, kept }
    }
}

impl BatchSummary<String> {
    /// Reads what [`BatchSummary::encode`] wrote.
    fn decode(
        delta: &[u8],
        plan: &Plan,
        table: &TableSchema,
    ) -> Result<(Self, Option<Failure>), FrameError> {
        let (summary, failure): (BatchSummary<Problem>, _) = match plan.rules().stores_codes() {
            _ if table.files.is_discovered() => frame::from_postcard(delta)?,
            true => (frame::from_postcard(delta)?, None),
            false => return Ok((frame::from_postcard(delta)?, None)),
        };
        Ok((summary.in_words(plan, table), failure))
    }
}

/// The rejected rows that start at these places of a text, whose first line has this number.
fn kept_of_text(
    table: &TableSchema,
    (mut line, payload): (u64, &[u8]),
    rejected: &[(u32, Problem)],
) -> Vec<Kept<Problem>> {
    let mut at = 0;
    let keep = |&(start, reason): &(u32, Problem)| {
        let start = start as usize;
        line = line.saturating_add(count_lines(&payload[std::mem::replace(&mut at, start)..start]));
        Kept { line, reason, row: rejected_row(table, payload, (start, reason)) }
    };
    rejected.iter().map(keep).collect()
}

/// The same for these lines of a batch of columns.
fn kept_of_columns(
    table: &TableSchema,
    (first, payload): (u64, &[u8]),
    rejected: &[(u32, Problem)],
) -> Vec<Kept<Problem>> {
    let from = |line| &rejected[rejected.partition_point(|(other, _)| *other < line)..];
    let of_line = |line| from(line).iter().take_while(move |(other, _)| *other == line);
    let mut kept = Vec::new();
    if let Some(Ok(columns)) =
        (!rejected.is_empty()).then(|| Columns::decode(payload, table.columns.len()))
    {
        columns.spell(
            |line| of_line(line).next().is_some(),
            |line, text| {
                let keep = |&(_, reason): &(u32, Problem)| Kept {
                    line: first.saturating_add(line.into()),
                    reason,
                    row: rejected_row(table, text, (0, reason)),
                };
                kept.extend(of_line(line).map(keep));
            },
        );
    }
    kept
}

/// The summary of a table's batches.
#[derive(Clone, Debug, Default)]
pub(crate) struct TableSummary {
    pub(crate) coverage: Coverage,
    pub(crate) bytes: u64,
    pub(crate) rows: u64,
    pub(crate) rejected: u64,
    /// Wrapping sum over the batches, so that their order does not matter.
    pub(crate) content: u64,
    pub(crate) pipelines: Vec<PipelineCount>,
    pub(crate) reasons: Vec<ReasonCount>,
    kept: Vec<(u32, Kept)>,
    failure: Option<Failure>,
}

/// Folds the summaries of all batches of a job, in any order.
#[derive(Clone, Debug)]
pub struct SummaryFold {
    pub(crate) plan: Plan,
    pub(crate) tables: Vec<TableSummary>,
}

impl SummaryFold {
    /// A fold without batches.
    #[must_use]
    pub fn new(plan: &Plan) -> Self {
        let tables = plan.tables().iter().enumerate().map(|(table, _)| {
            let pipelines = plan.pipelines().iter().enumerate().filter(|(_, s)| s.table == table);
            let none = |(pipeline, _): (usize, _)| PipelineCount {
                pipeline: pipeline as u32,
                ..PipelineCount::default()
            };
            TableSummary { pipelines: pipelines.map(none).collect(), ..TableSummary::default() }
        });
        Self { plan: plan.clone(), tables: tables.collect() }
    }

    /// Adds a batch's delta of the meta slot.
    ///
    /// # Errors
    /// If the bytes are no summary of this plan and table, or the batch was added before. After an
    /// error the fold is worth nothing.
    pub fn add(&mut self, table: usize, number: u64, delta: &[u8]) -> Result<(), DeltaError> {
        let known = self.tables.get_mut(table).ok_or(DeltaError::Malformed("unknown table"))?;
        let (summary, failure) =
            BatchSummary::decode(delta, &self.plan, &self.plan.tables()[table])
                .map_err(|_| DeltaError::Malformed("batch summary"))?;
        if known.coverage.contains(number) {
            return Err(DeltaError::Twice(number));
        }
        known.failure = Failure::earlier(known.failure.take(), failure);
        known.merge(number, summary)
    }

    /// How many batches of a table were added, and their records and bytes.
    #[must_use]
    pub fn total(&self, table: usize) -> TableTotal {
        let total = |table: &TableSummary| TableTotal {
            batches: table.coverage.count(),
            rows: table.rows,
            bytes: table.bytes,
            rejects: 0,
        };
        self.tables.get(table).map(total).unwrap_or_default()
    }

    /// The sentence with which a job of SQL fails, if one of its rows does that.
    pub(crate) fn failure(&self, spec: &JobSpec) -> Option<Diagnostic> {
        let mut tables = self.tables.iter().zip(self.plan.tables()).zip(&spec.tables);
        tables.find_map(|((summary, table), files)| {
            let failure = summary.failure.as_ref()?;
            let file =
                files.files.get(failure.file as usize).map_or(&table.name, |file| &file.name);
            Some(failure.message(table, file, self.plan.target_columns()))
        })
    }

    /// Rejected rows of a table in the order of files and lines: the first 1,000, and at most 250
    /// of each batch.
    #[must_use]
    pub fn rejects(&self, table: usize, spec: &JobSpec) -> Vec<Reject> {
        let files = spec.tables.get(table).map_or(&[][..], |table| &table.files);
        let kept = self.tables.get(table).map_or(Vec::new(), |table| table.first_kept());
        let reject = |(file, kept): (u32, Kept)| Reject {
            file: files.get(file as usize).map_or_else(String::new, |file| file.name.clone()),
            line: kept.line,
            reason: kept.reason,
            row: String::from_utf8_lossy(&kept.row).into_owned(),
        };
        kept.into_iter().map(reject).collect()
    }
}

impl TableSummary {
    fn merge(&mut self, number: u64, summary: BatchSummary<String>) -> Result<(), DeltaError> {
        let add = |to: &mut u64, value: u64| {
            *to = to.checked_add(value).ok_or(TOO_MANY)?;
            Ok::<_, DeltaError>(())
        };
        add(&mut self.bytes, summary.bytes)?;
        add(&mut self.rows, summary.rows)?;
        add(&mut self.rejected, summary.rejected)?;
        if summary.pipelines.len() != self.pipelines.len() {
            return Err(DeltaError::Malformed("summary of another table"));
        }
        for (to, from) in self.pipelines.iter_mut().zip(&summary.pipelines) {
            if to.pipeline != from.pipeline {
                return Err(DeltaError::Malformed("summary of another table"));
            }
            add(&mut to.passed, from.passed)?;
            add(&mut to.filtered, from.filtered)?;
            add(&mut to.rejected, from.rejected)?;
            to.made.merge(from.made);
        }
        for reason in summary.reasons {
            let key = |r: &ReasonCount| (r.pipeline, r.reason.clone());
            match self.reasons.binary_search_by_key(&key(&reason), key) {
                Ok(at) => add(&mut self.reasons[at].rows, reason.rows)?,
                Err(_) if self.reasons.len() >= REASONS => {
                    return Err(DeltaError::Malformed("too many reasons"));
                }
                Err(at) => self.reasons.insert(at, reason),
            }
        }
        self.kept.extend(summary.kept.into_iter().map(|kept| (summary.file, kept)));
        if self.kept.len() > 2 * REJECTS_KEPT {
            self.kept = self.first_kept();
        }
        let mixed = [number, summary.content].map(u64::to_le_bytes);
        self.content = self.content.wrapping_add(content_hash(mixed.as_flattened()));
        self.coverage.insert(number);
        Ok(())
    }

    fn first_kept(&self) -> Vec<(u32, Kept)> {
        let mut kept = self.kept.clone();
        kept.sort_unstable();
        kept.truncate(REJECTS_KEPT);
        kept
    }
}
