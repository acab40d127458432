//! A small query, `INSERT` or `CREATE TABLE` is no job. It leaves a [kept result](cortado_protocol::kept) like that of a
//! job, so that `status`, `result` and `verify` work with its id.

use cortado_engine::blocks::Written;
use cortado_engine::sql::{Load, Loaded, StoredTable};
use cortado_engine::{Receipt, ReportFile, TableReceipt};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::job::{JobSpec, Manifest, ResultFile, TableTotal};
use cortado_protocol::kept::KeptResult;
use cortado_protocol::{JobId, Rules, content_hash};
use cortado_sdk::Error;

use super::OwnLoad;
use crate::job::Done;
use crate::tables::Table;
use crate::{Event, Run, terms};

impl Run<'_> {
    /// Lets the result and the receipt describe all rows that the statement has offered to its table.
    pub(crate) fn describe_own_load(&mut self, table: &Table, new: &Written) {
        let Some(OwnLoad { receipt, result, .. }) = &mut self.runner.own_load else { return };
        let stored = StoredTable {
            name: table.name.clone(),
            owner: table.owner.clone(),
            columns: new.columns.clone(),
            loads: vec![Load::from(&new.rows)],
            ..StoredTable::default()
        };
        let loaded = Loaded { table: stored, misfits: new.misfits.clone() };
        *result = format!("{}\n", serde_json::json!(loaded)).into();
        receipt.queries.clear();
        receipt.tables = vec![TableReceipt {
            name: "input".to_owned(),
            files: 0,
            bytes: new.rows.bytes,
            batches: new.rows.blocks,
            content_hash: format!("{:016x}", new.rows.hash),
            rows_in: new.rows.rows,
            rows_accepted: new.rows.rows,
            rows_rejected: 0,
            rejected: Vec::new(),
            left_out: Vec::new(),
        }];
        for file in &mut receipt.results {
            (file.rows, file.bytes, file.hash) =
                (new.rows.rows, result.len() as u64, format!("{:016x}", content_hash(result)));
        }
    }

    /// Commits a single statement with its kept result. Nobody learns the id of one that has failed.
    pub(crate) async fn commit_alone(&mut self) -> Result<Vec<JobId>, Error> {
        let Some(OwnLoad { spec, mut receipt, result }) = self.runner.own_load.take() else {
            return self.txn.commit().await;
        };
        let (job, terms) = (spec.job, self.txn.remote()?.terms().await?);
        receipt.durability = terms.durability;
        receipt.summary = receipt.sentence();
        let rows = receipt.results.first().map_or(0, |file| file.rows);
        let total = TableTotal { rows, ..TableTotal::default() };
        let kept = kept_result(spec, &result, &receipt, total);
        let crowded = self.txn.commit_with(Some(kept)).await?;
        self.cx.listener.tell(Event::Loaded { job, receipt: &receipt });
        Ok(crowded)
    }
}

/// Puts the result of a query that this process has computed on W disks.
pub(super) async fn keep_result(
    run: &mut Run<'_>,
    spec: JobSpec,
    done: &mut Done,
) -> Result<(), Error> {
    let job = spec.job;
    let kept = kept_result(spec, &done.file.read()?, &done.receipt, TableTotal::default());
    run.txn.remote()?.port.ask(ClientRequest::Keep(kept.into())).await?;
    done.job = Some(job);
    run.cx.listener.tell(Event::Submitted(job));
    run.cx.listener.tell(Event::Done { job: done.job, receipt: &done.receipt });
    Ok(())
}

fn kept_result(spec: JobSpec, result: &[u8], receipt: &Receipt, total: TableTotal) -> KeptResult {
    let ReportFile { name, bytes, rows } = receipt.to_file();
    let results = receipt.results.iter().map(|file| ResultFile {
        name: file.name.clone(),
        bytes: file.bytes,
        rows: file.rows,
    });
    let files = results.chain([ResultFile { name, bytes: bytes.len() as u64, rows }]).collect();
    let bytes = [result, &bytes].concat();
    let manifest =
        Manifest::Done { files, chunks: 1, hash: content_hash(&bytes), tables: vec![total] };
    KeptResult {
        spec,
        rules: Rules::NEWEST,
        made: terms::now().as_secs() as u32,
        manifest: Some(manifest),
        bytes: bytes.into(),
    }
}
