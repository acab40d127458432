//! Fetches the result of a statement's job: one file, and the receipt behind it.

use std::hash::Hasher;

use std::path::Path;
use std::sync::Arc;

use cortado_protocol::ContentHasher;
use cortado_protocol::job::{JobStatus, Manifest};
use cortado_sdk::{Chunks, Error};

use crate::job::{Done, parse_receipt};
use crate::port::Port;
use crate::results::csv::CsvWriter;

/// Compares the result with the manifest. A large one goes to a file in `folder`.
pub(super) async fn fetch(
    port: &Arc<dyn Port>,
    status: &JobStatus,
    folder: &Path,
) -> Result<Done, Error> {
    let job = status.job;
    let mismatch =
        || Error::incomplete(format!("the result of job {job} is not the one of its manifest"));
    let Some(Manifest::Done { files, chunks, hash, .. }) = &status.manifest else {
        return Err(mismatch());
    };
    let [report, _receipt] = &files[..] else { return Err(mismatch()) };
    let mut file = CsvWriter::new(folder, report.bytes, Some(&**port))?;
    let (mut left, mut receipt, mut hasher) = (report.bytes, Vec::new(), ContentHasher::new());
    let mut chunks = Chunks::new(Arc::<dyn Port>::clone(port), job, *chunks);
    while let Some(bytes) = chunks.next().await? {
        hasher.write(&bytes);
        let (rows, rest) = bytes.split_at(left.min(bytes.len() as u64) as usize);
        file.write(rows)?;
        receipt.extend_from_slice(rest);
        left -= rows.len() as u64;
    }
    if hasher.finish() != *hash {
        return Err(mismatch());
    }
    let receipt = parse_receipt(&receipt)?;
    Ok(Done {
        job: Some(job),
        receipt,
        file: file.finish(),
        rows: report.rows,
        stages: Vec::new(),
        blocks: Default::default(),
    })
}
