//! Finds where a table's records begin, and whether blanks stand around all values: programs put titles, dates
//! or a line for spreadsheets (`sep=;`) above the header, and a blank behind each delimiter.

use cortado_engine::{TableSchema, Type};

use super::delimiter::CANDIDATES;
use super::sample::Sample;
use crate::listing::some_of;
use crate::tidy;

/// Most lines above a header.
pub(super) const MOST_LINES: u64 = 20;
/// Most records of a file that are looked at.
pub(super) const MOST_RECORDS: usize = 100;

/// Sets `skip` and `trim` where the table leaves them open and its header needs them: the fewest lines with which the
/// headers of all files have most columns of the plan. Nothing is set if no header fits, so that the missing column
/// is reported.
pub(super) fn find_header(table: &mut TableSchema, samples: &[Sample]) {
    let said = table.files.clone();
    let delimiters =
        said.delimiter.map_or_else(|| CANDIDATES.to_vec(), |delimiter| vec![delimiter]);
    let (mut read_as, mut least) = (table.clone(), usize::MAX);
    for lines in said.skip.map_or(0..=MOST_LINES, |lines| lines..=lines) {
        read_as.files.skip = said.skip.or(Some(lines).filter(|lines| *lines > 0));
        // A blank before a quote keeps it from opening the name.
        for trim in [said.trim, said.trim.or(Some(true))] {
            for delimiter in &delimiters {
                (read_as.files.trim, read_as.files.delimiter) = (trim, Some(*delimiter));
                let Some(absent) = absent(&read_as, samples).filter(|absent| *absent < least)
                else {
                    continue;
                };
                (least, table.files.skip, table.files.trim) = (absent, read_as.files.skip, trim);
                if least == 0 {
                    return;
                }
            }
        }
    }
}

/// How many columns the files lack together; `None` if a header does not fit.
fn absent(table: &TableSchema, samples: &[Sample]) -> Option<usize> {
    let of_file = |sample: &Sample| {
        let (layout, _) = sample.body(table)?;
        // An empty file fits every plan, but not one whose lines are all skipped.
        (layout.header().is_empty() == sample.text.trim_ascii().is_empty())
            .then(|| layout.absent().count())
    };
    samples.iter().map(of_file).sum()
}

/// Whether a blank stands before all values but those of the first field. Texts may begin with blanks of their own,
/// or with a quote, so other columns decide it if there are any.
pub(super) fn has_blanks(schema: &TableSchema, samples: &[Sample]) -> bool {
    let mut values = 0;
    // Without a plan nothing tells which columns are texts, but a value with a delimiter has begun with a quote.
    let is_quoted = |value: &[u8]| {
        schema.columns.is_empty() && value.contains(&schema.files.dialect().delimiter)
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
        for record in records.take(MOST_RECORDS) {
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

/// A doubt if a row begins with a byte-order mark, which the job's conversion leaves in its first value.
pub(super) fn marked_rows(table: &TableSchema, samples: &[Sample]) -> Option<String> {
    let is_marked = |sample: &&Sample| {
        let Some((layout, mut records)) = sample.records(table) else { return false };
        // A repeated header is no row.
        records.any(|record| {
            let first = record.first().and_then(|first| first.strip_prefix("\u{feff}".as_bytes()));
            first.zip(layout.header().first()).is_some_and(|(first, name)| {
                first.trim_ascii().split(|byte| *byte == b'"').all(|part| part != name.as_bytes())
            })
        })
    };
    let with_marks = samples.iter().filter(|sample| tidy::has_marks(&sample.text));
    let files = some_of(with_marks.filter(is_marked).map(|sample| &sample.name));
    (!files.is_empty()).then(|| {
        format!("a row of {files} begins with a byte-order mark, which stays in its first value; remove the mark, or read the file with SQL")
    })
}
