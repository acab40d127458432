//! Fetches the result of a statement's job: one file, and the receipt behind it.

use std::hash::Hasher;
use std::io::Write;
use std::path::Path;
use std::sync::Arc;

use cortado_protocol::ContentHasher;
use cortado_protocol::job::{JobStatus, Manifest};

use crate::chunks::Chunks;
use crate::job::{Done, ResultFile, parse_receipt};
use crate::port::Port;
use crate::{Error, temporary};

/// Writes the result into a file in `folder`, and compares it with the manifest.
pub(super) async fn fetch(
    port: &Arc<dyn Port>,
    status: &JobStatus,
    folder: &Path,
) -> Result<Done, Error> {
    let job = status.job;
    let mismatch =
        || Error::Incomplete(format!("the result of job {job} is not the one of its manifest"));
    let Some(Manifest::Done { files, chunks, hash, .. }) = &status.manifest else {
        return Err(mismatch());
    };
    let [report, _receipt] = &files[..] else { return Err(mismatch()) };
    let (mut file, failed) = (temporary::file(folder)?, temporary::failed(folder));
    let (mut left, mut receipt, mut hasher) = (report.bytes, Vec::new(), ContentHasher::new());
    let mut chunks = Chunks::new(Arc::<dyn Port>::clone(port), job, *chunks);
    while let Some(bytes) = chunks.next().await? {
        // Other sessions may fill the same disk meanwhile.
        port.check_room(left).map_err(failed)?;
        hasher.write(&bytes);
        let (rows, rest) = bytes.split_at(left.min(bytes.len() as u64) as usize);
        file.write_all(rows).map_err(failed)?;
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
        file: ResultFile::Temporary(file),
        rows: report.rows,
        rows_by_stage: Vec::new(),
        blocks: Default::default(),
    })
}
