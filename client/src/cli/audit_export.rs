//! `cortado events audit --jsonl`.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use cortado_audit::AuditFile;
use cortado_protocol::JobId;
use cortado_stream::Cut;
use serde_json::json;

use super::audit_command::{add_events, temporary, wrong};
use super::output::{Output, grouped};
use crate::{Cluster, Error, history};

/// Writes the valid events of a stream, one JSON object a line, each with the label that an audit file gives it.
pub(super) async fn run(
    cluster: &Arc<Cluster>,
    job: JobId,
    path: &Path,
    output: Output,
) -> Result<(), Error> {
    let failed = |source| Error::io("write", path, source);
    let mut lines = BufWriter::new(File::create(path).map_err(failed)?);
    let (plan, temporary) = (history::plan(cluster, job).await?, temporary()?);
    let mut file = AuditFile::for_export(&temporary, &job.to_string(), &plan).map_err(wrong)?;
    let written = AtomicU64::new(0);
    add_events(cluster, job, (&mut file, &written), Cut::default()).await?;
    file.export(|line| writeln!(lines, "{line}")).map_err(wrong)?.map_err(failed)?;
    lines.flush().map_err(failed)?;
    let (events, counted) = (written.into_inner(), file.counts().map_err(wrong)?.counted);
    output.show(&json!({ "file": path, "events": events, "counted": counted }), |_| {
        format!(
            "{}: {} events, of which {} count",
            path.display(),
            grouped(events),
            grouped(counted)
        )
    })
}
