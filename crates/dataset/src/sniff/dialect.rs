//! Finds how the files of a table of CSV are cut into fields, one question after the other. Each answer goes into the table,
//! so the next question reads the files with it.

use cortado_engine::TableSchema;
use cortado_engine::csv::ROW_END;

use super::sample::{Findings, Sample, counted, shown};
use super::{delimiter, quotes, start, titles};
use crate::Error;

/// Completes the options of a table, and adds them to what was `found`.
pub(super) fn find(
    table: &mut TableSchema,
    samples: &[Sample],
    found: &mut Findings,
) -> Result<(), Error> {
    let said = table.files.clone();
    if said.has_header() && !table.columns.is_empty() {
        start::find_header(table, samples);
    } else if said.has_header() && said.skip.is_none() {
        table.files.skip = titles::find(table, samples, found)?;
    }
    if let Some(lines) = table.files.skip.filter(|_| said.skip.is_none()) {
        found.add("skip", lines as i64, format!("{} above the header", counted(lines, "line")));
    }
    if said.delimiter.is_none() {
        let delimiter = delimiter::find(table, samples);
        let advice = delimiter::advice_on_blanks(table, samples, delimiter.as_ref().ok().copied());
        let delimiter = delimiter.map_err(|error| advice.clone().map_or(error, Error::BadInput))?;
        found.warnings.extend(advice);
        if delimiter != table.files.dialect().delimiter {
            found.keys.push(("delimiter", char::from(delimiter).to_string().into()));
        }
        table.files.delimiter = Some(delimiter);
    }
    if table.files.trim.is_none() && start::has_blanks(table, samples) {
        table.files.trim = Some(true);
    }
    if table.files.trim != said.trim {
        found.add("trim", true, "without the blanks around values");
    }
    if !samples.iter().any(|sample| sample.is_sheet) {
        quotes::find(table, samples, found);
    }
    if !samples.iter().all(|sample| sample.is_sheet) || samples.is_empty() {
        found.words.push(format!(
            "fields end with {}",
            shown(char::from(table.files.dialect().delimiter))
        ));
    }
    let has_ends = |sample: &Sample| {
        sample
            .body(table)
            .is_some_and(|(layout, _)| layout.header().last().is_some_and(|name| name == ROW_END))
    };
    if samples.iter().any(has_ends) {
        found.words.push("rows end with a delimiter".to_owned());
    }
    Ok(())
}
