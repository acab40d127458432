//! Keeps what a session reports, for the response.

use std::sync::Mutex;

use cortado_engine::Receipt;
use cortado_session::{Event, Listener, Observer, Progress, lock};

use super::outcome::{Remarks, SqlCut};

/// The observer of a session, which keeps its reports for the response.
#[derive(Default)]
pub(super) struct Notes {
    pub(super) remarks: Mutex<Remarks>,
    /// The notes, the warnings and the rejected rows of the statements before.
    earlier: Mutex<(usize, usize, u64)>,
}

impl Notes {
    /// Forgets the job and the cuts of the statement before.
    pub(super) fn begin_statement(&self) {
        let mut remarks = lock(&self.remarks);
        (remarks.job, remarks.receipt) = (None, None);
        remarks.cuts.clear();
        *lock(&self.earlier) = (remarks.notes.len(), remarks.warnings.len(), remarks.rejected_rows);
    }
}

/// A response has no place for progress.
impl Observer for Notes {
    fn note(&self, _: Progress<'_>) {}
}

impl Listener for Notes {
    fn tell(&self, event: Event<'_>) {
        let mut remarks = lock(&self.remarks);
        match event {
            Event::Note(note) => remarks.notes.push(note.to_owned()),
            Event::Warning(warning) => remarks.warnings.push(warning.to_owned()),
            Event::Again => {
                let (notes, warnings, rejected) = *lock(&self.earlier);
                remarks.notes.truncate(notes);
                remarks.warnings.truncate(warnings);
                remarks.cuts.clear();
                (remarks.job, remarks.receipt, remarks.rejected_rows) = (None, None, rejected);
            }
            Event::Submitted(job) => remarks.job = Some(job.to_string()),
            Event::Done { receipt, .. } => add_receipt(&mut remarks, receipt),
            Event::Loaded { job, receipt } => {
                remarks.job = Some(job.to_string());
                add_receipt(&mut remarks, receipt);
            }
            Event::Cut { stream, cut, batches } => {
                let (stream, cut) = (stream.to_owned(), cut.to_owned());
                remarks.cuts.push(SqlCut { stream, cut, batches });
            }
            Event::Read { .. } | Event::Filling { .. } | Event::Left { .. } => {}
        }
    }
}

fn add_receipt(remarks: &mut Remarks, receipt: &Receipt) {
    remarks.receipt = Some(receipt.sentence());
    remarks.rejected_rows += receipt.tables.iter().map(|table| table.rows_rejected).sum::<u64>();
}
