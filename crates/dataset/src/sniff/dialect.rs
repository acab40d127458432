//! Finds how the files of a table of CSV are written, one question after the other. Each answer goes into the table,
//! so the next question reads the files with it.

use cortado_engine::TableSchema;
use cortado_engine::csv::ROW_END;

use super::sample::{self, Findings, Sample, counted, shown};
use super::{delimiter, numbers, quotes, start, units};
use crate::Error;

/// Completes the options of a table, and adds them to what was `found`.
pub(super) fn find(
    table: &mut TableSchema,
    samples: &[Sample],
    found: &mut Findings,
) -> Result<(), Error> {
    let said = table.files.clone();
    if said.has_header() {
        start::find_header(table, samples);
    }
    if let Some(lines) = table.files.skip.filter(|_| said.skip.is_none()) {
        found.add("skip", lines as i64, format!("{} above the header", counted(lines, "line")));
    }
    if said.delimiter.is_none() {
        let delimiter = delimiter::find(table, samples)?;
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
    units::find(table, samples, found)?;
    find_spelling(table, samples, found)
}

fn find_spelling(
    table: &mut TableSchema,
    samples: &[Sample],
    found: &mut Findings,
) -> Result<(), Error> {
    let values = sample::numbers(table, samples);
    let (decimal, thousands) = numbers::find(table, &values)?;
    // Nodes reject `1.000` as a whole number, unless the plan says what the point is.
    let is_unusual =
        decimal != b'.' || values.iter().any(|value| numbers::is_in_doubt(value, table));
    if table.files.decimal_separator.is_none() && is_unusual {
        found.keys.push(("decimal_separator", char::from(decimal).to_string().into()));
    }
    if let (None, Some(thousands)) = (table.files.thousands_separator, thousands) {
        found.keys.push(("thousands_separator", thousands.to_string().into()));
    }
    if is_unusual || table.files.decimal_separator.is_some() {
        found.words.push(format!("{} before decimals", shown(char::from(decimal))));
    }
    found
        .words
        .extend(thousands.map(|thousands| format!("{} between thousands", shown(thousands))));
    (table.files.decimal_separator, table.files.thousands_separator) = (Some(decimal), thousands);
    Ok(())
}
