//! Makes a job's result of what this process has computed.

use cortado_engine::{Durability, Outcome, Recompute, Report};
use cortado_sdk::Error;

use super::compute::failed;
use crate::files::scratch::TemporaryFiles;
use crate::job::Done;
use crate::results::csv::{Csv, CsvWriter};

pub(crate) const SLOTS: u8 = Recompute::SLOTS as u8;
/// A receipt has to name some copies.
pub(super) const DURABILITY: Durability = Durability { replicas: 1, min_copies: 1 };

pub(super) fn done(
    Outcome { reports, rows_by_stage, blocks, receipt }: Outcome,
    scratch: &TemporaryFiles,
) -> Result<Done, Error> {
    let [report, _, ..] = &reports[..] else {
        return Err(Error::incomplete("the query has no result"));
    };
    let file = csv_of(report, scratch)?;
    let stages = rows_by_stage.into_iter().map(|rows| (rows, None)).collect();
    Ok(Done { job: None, receipt, file, rows: report.rows, stages, blocks })
}

/// The content of a result file. If it is long, it goes to the folder of the scratch files.
fn csv_of(report: &Report, scratch: &TemporaryFiles) -> Result<Csv, Error> {
    let mut file = CsvWriter::new(&scratch.folder, report.content.len(), scratch.port.as_deref())?;
    for block in report.content.blocks() {
        let bytes = block.read().map_err(|error| failed(error.into()))?;
        file.write(&bytes)?;
    }
    Ok(file.finish())
}
