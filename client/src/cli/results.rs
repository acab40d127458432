//! Fetches the result of a finished job: into files, and onto the terminal (`--format`, `--show`).

use std::sync::Arc;

use cortado_engine::{Plan, Receipt};
use cortado_protocol::job::{JobStatus, ResultFile};
use serde_json::json;

use super::destination::{Destination, Passage};
use super::output::{self, Output, grouped, table};
use super::rejects;
use crate::job::PlanSource;
use crate::result::{self, FolderSink, Formulas, Heads, RECEIPT};
use crate::{Cluster, Error, job};

/// Fetches the result of a finished job, and prints the receipt's summary.
pub(super) async fn finish(
    cluster: &Arc<Cluster>,
    status: &JobStatus,
    to: &Destination,
    output: Output,
) -> Result<Receipt, Error> {
    let finished = result::finished(status)?;
    let reports = finished.files.iter().filter(|file| file.name != RECEIPT);
    to.check(reports.count(), output.json)?;
    let passage = to.is_pipe().then(|| Passage::new(status.job)).transpose()?;
    let out = passage.as_ref().map_or(to.out.as_deref(), |passage| Some(passage.path()));
    let mut folder = out.map(FolderSink::new).transpose()?;
    let plan = match folder {
        Some(_) => {
            let spec = job::spec(cluster.as_ref(), status.job).await?;
            PlanSource::of_job(&spec)?.plan
        }
        None => Plan::none(),
    };
    let mut formulas =
        Formulas::new(&mut folder, to.writes_csv().then_some(&plan), to.reports.spreadsheet);
    let mut heads = Heads::new(&mut formulas);
    let receipt = result::fetch(cluster, status.job, &finished, &mut heads).await?;
    // The result of a load describes its table, and has no rows.
    let shown_rows = to.shown().filter(|_| !status.job.writes_table());
    let heads = shown_rows.map(|count| heads.rows(count)).transpose()?;
    let formulas = formulas.found();
    let receipt = cortado_session::parse_receipt(&receipt)?;
    let mut files = finished.files.clone();
    if let Some(mut folder) = folder {
        folder.convert(to.format(), &plan)?;
        files = folder.commit()?;
    }
    tell_formulas(&formulas, &mut files, to.reports.spreadsheet);
    for table in receipt.tables.iter().filter(|table| table.rows_in == 0) {
        output::warn(&format!(
            "table {} has no rows, so nothing is counted in it or found by a join",
            table.name
        ));
    }
    for (file, rows) in heads.iter().flatten() {
        output.or_note(to.is_pipe() || output.json, &shown(file, rows))?;
    }
    if let Some(passage) = &passage {
        for file in files.iter().filter(|file| file.name != RECEIPT) {
            output.file(&passage.path().join(&file.name))?;
        }
    }
    let (sentence, hint) = (receipt.sentence(), rejects::hint(&receipt, status.job));
    if output.json {
        let files: Vec<_> = files.iter().map(cortado_report::File::from).collect();
        let value = json!({
            "job": status.job,
            "state": status.state.name(),
            "out": to.out,
            "files": files,
            "receipt": sentence,
            "hint": hint.strip_prefix("; "),
        });
        output.line(&value.to_string())?;
        return Ok(receipt);
    }
    if let Some(out) = &to.out {
        let rows = files.iter().map(|file| (&*file.name, file.rows, file.bytes));
        output::note(&output::files_table(rows));
        output::note(&format!("written to {}", out.display()));
    } else if !to.is_pipe() && !status.job.writes_table() {
        let job = status.job;
        output::note(&format!(
            "the reports are in the cluster: `cortado result {job} --out DIR` writes them to files"
        ));
    }
    output.or_note(to.is_pipe(), &format!("{}{hint}", output::receipt_line(&receipt)))?;
    Ok(receipt)
}

/// Says which reports have texts that a spreadsheet would run. Each that `was_defused` has made its file a byte longer.
fn tell_formulas(formulas: &[(String, u64)], files: &mut [ResultFile], was_defused: bool) {
    if formulas.is_empty() {
        return;
    }
    let counts: Vec<_> =
        formulas.iter().map(|(name, cells)| format!("{} in {name}", grouped(*cells))).collect();
    output::formulas(&counts.join(", "), was_defused);
    for file in files.iter_mut().filter(|_| was_defused) {
        file.bytes +=
            formulas.iter().find(|(name, _)| *name == file.name).map_or(0, |(_, cells)| *cells);
    }
}

/// The first rows of a report under its name, with a blank line behind.
fn shown(file: &ResultFile, rows: &[Vec<String>]) -> String {
    let mut rows = rows.iter().cloned();
    let header: Vec<String> = rows.next().unwrap_or_default();
    let rows: Vec<Vec<String>> = rows.collect();
    let is_number = |row: &Vec<String>, at: usize| {
        row.get(at).is_none_or(|field| field.is_empty() || field.parse::<f64>().is_ok())
    };
    let right = (0..header.len()).filter(|at| rows.iter().all(|row| is_number(row, *at)));
    let right: Vec<_> = right.collect();
    let names: Vec<_> = header.iter().map(String::as_str).collect();
    let count = match rows.len() as u64 {
        all if all == file.rows => output::row_count(all),
        some => format!("{} of {}", grouped(some), output::row_count(file.rows)),
    };
    format!("{}: {count}\n{}\n", file.name, table(&names, &right, rows))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_are_shown_with_their_number_of_rows() {
        let file = ResultFile { name: "o.csv".into(), bytes: 0, rows: 1200 };
        let rows = [["k", "n"], ["a\u{1b}b", "1"], ["", "12"]];
        let rows: Vec<_> = rows.iter().map(|row| row.map(str::to_owned).to_vec()).collect();
        let expected = "o.csv: 2 of 1,200 rows\nk          n\na\\u001bb   1\n          12\n";
        assert_eq!(shown(&file, &rows), expected);
    }
}
