//! Finds how the files of a table of CSV are cut into fields, one question after the other. Each answer goes into the table,
//! so the next question reads the files with it.

use cortado_engine::csv::{Dialect, ROW_END};
use cortado_engine::sql::Doubted;
use cortado_engine::{TableSchema, Type};

use super::sample::{FIRST_RECORDS, Findings, Sample, shown};
use super::{delimiter, quotes, titles};
use crate::Error;

/// Completes the options of a table, and adds them to what was `found`.
pub(super) fn find(
    table: &mut TableSchema,
    samples: &[Sample],
    found: &mut Findings,
) -> Result<(), Error> {
    let said = table.files.clone();
    if said.has_header() {
        titles::find(table, samples, found)?;
    }
    if said.delimiter.is_none() {
        let delimiter = delimiter::find(table, samples);
        let advice = delimiter::advice_on_blanks(table, samples, delimiter.as_ref().ok().copied());
        let delimiter = delimiter.map_err(|error| advice.clone().map_or(error, Error::BadInput))?;
        advice.into_iter().for_each(|advice| found.doubt(Doubted::Header, advice));
        if delimiter != table.files.dialect().delimiter {
            found.keys.push(("delimiter", char::from(delimiter).to_string().into()));
        }
        table.files.delimiter = Some(delimiter);
    }
    if table.files.trim.is_none() && has_blanks(table, samples) {
        table.files.trim = Some(true);
    }
    if table.files.trim != said.trim {
        found.add("trim", true, "without the blanks around values");
    }
    if !samples.iter().any(|sample| sample.is_sheet) {
        quotes::find(table, samples, found);
    }
    if !samples.iter().all(|sample| sample.is_sheet) || samples.is_empty() {
        let delimiter = shown(char::from(table.files.dialect().delimiter));
        found.words.push(format!("fields end with {delimiter}"));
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

/// Whether a blank stands before all values but those of the first field. Texts may begin with blanks of their own,
/// or with a quote, so other columns decide it if there are any.
fn has_blanks(schema: &TableSchema, samples: &[Sample]) -> bool {
    let mut values = 0;
    // Without a plan nothing tells which columns are texts, but a value with a delimiter or a quote has begun with a quote.
    let Dialect { delimiter, quote, .. } = schema.files.dialect();
    let is_quoted = |value: &[u8]| {
        schema.columns.is_empty()
            && value.iter().any(|byte| *byte == delimiter || Some(*byte) == quote)
    };
    for sample in samples {
        let Some((layout, records)) = sample.records(schema) else { continue };
        let is_text = |column: usize| schema.columns[column].ty.ty == Type::Text;
        let behind = layout.columns().iter().filter(|(field, _)| *field > 0);
        let (texts, others): (Vec<_>, Vec<_>) = behind.partition(|(_, column)| is_text(*column));
        let fields: Vec<_> = match (schema.columns.is_empty(), others.is_empty()) {
            (true, _) => (1..layout.header().len()).collect(),
            (_, true) => texts.into_iter().map(|(field, _)| field).collect(),
            (_, false) => others.into_iter().map(|(field, _)| field).collect(),
        };
        for record in records.take(FIRST_RECORDS) {
            let of_record = fields.iter().filter_map(|field| record.get(*field));
            for value in of_record.filter(|value| !value.is_empty() && !is_quoted(value)) {
                if value[0] != b' ' {
                    return false;
                }
                values += 1;
            }
        }
    }
    values > 0
}
