//! Finds what ends the fields of a table's files: the one of the usual delimiters with which every
//! header has the needed columns and the records have as many fields as the header.

use cortado_engine::TableSchema;
use cortado_engine::csv::{Dialect, Records};

use super::sample::{Sample, records_each, shown};
use crate::Error;

/// The delimiters that are looked for, the default first.
pub(super) const CANDIDATES: [u8; 4] = *b",;\t|";

/// How well a delimiter fits.
#[derive(Clone, Copy, Debug, Default)]
struct Fit {
    delimiter: u8,
    /// Columns that the headers lack, and records with another number of fields than their header.
    faults: (usize, u64),
    /// Whether any record has more than one field.
    splits: bool,
}

/// The delimiter of a table's files; the default if none fits better.
pub(super) fn find(schema: &TableSchema, samples: &[Sample]) -> Result<u8, Error> {
    let usual = Dialect::default().delimiter;
    let taken = [schema.files.quote.flatten(), schema.files.escape, schema.files.comment];
    let candidates = CANDIDATES.iter().copied().filter(|byte| !taken.contains(&Some(*byte)));
    let mut fits: Vec<_> =
        candidates.filter_map(|delimiter| fit(schema, samples, delimiter)).collect();
    let least = fits.iter().map(|fit| fit.faults).min();
    fits.retain(|fit| Some(fit.faults) == least);
    if fits.iter().any(|fit| fit.splits) {
        fits.retain(|fit| fit.splits);
    }
    match fits[..] {
        [] => mixed(schema, samples).map_or(Ok(usual), Err),
        [fit] => Ok(fit.delimiter),
        // Without any delimiter in any record, all read the same.
        [first, ..] if !first.splits => Ok(first.delimiter),
        [first, second, ..] => {
            let file = samples.first().map_or("", |sample| sample.name.as_str());
            let [one, other] = [first, second].map(|fit| shown(char::from(fit.delimiter)));
            Err(Error::BadInput(format!(
                "table {}: {file} can be read in two ways: fields end with {one}, or with {other}; say which in the plan: \
                 delimiter = \"{}\"",
                schema.name,
                char::from(first.delimiter).escape_default()
            )))
        }
    }
}

/// How well a delimiter fits all files; `None` if a header does not fit the plan with it.
fn fit(schema: &TableSchema, samples: &[Sample], delimiter: u8) -> Option<Fit> {
    let mut read_as = schema.clone();
    read_as.files.delimiter = Some(delimiter);
    // With a wrong delimiter quoted records are malformed. They must count as uneven.
    let dialect = Dialect { strict: false, ..read_as.files.dialect() };
    let mut fit = Fit { delimiter, ..Fit::default() };
    for sample in samples {
        let (layout, rest) = sample.body(&read_as)?;
        let fields = layout.header().len();
        let is_open = schema.columns.is_empty();
        // Without needed columns, a header fits unless it is one name with another delimiter in it.
        let is_other = |byte: u8| byte != delimiter && CANDIDATES.contains(&byte);
        if is_open && matches!(layout.header(), [only] if only.bytes().any(is_other)) {
            return None;
        }
        let expected =
            if schema.files.has_header() || is_open { fields } else { layout.columns().len() };
        fit.splits |= fields > 1;
        fit.faults.0 += layout.absent().count();
        for record in Records::new(dialect, rest, sample.whole).take(records_each(samples)) {
            fit.faults.1 += u64::from(record.len() != expected);
            fit.splits |= record.len() > 1;
        }
    }
    Some(fit)
}

/// The error that the files of a table have different delimiters, if that is why none fits all.
fn mixed(schema: &TableSchema, samples: &[Sample]) -> Option<Error> {
    let mut own = samples.iter().filter_map(|sample| {
        let fits = |byte: &&u8| fit(schema, std::slice::from_ref(sample), **byte).is_some();
        Some((&sample.name, shown(char::from(*CANDIDATES.iter().find(fits)?))))
    });
    let (first, one) = own.next()?;
    let (second, other) = own.find(|(_, other)| *other != one)?;
    Some(Error::BadInput(format!(
        "table {}: the fields of {first} end with {one}, and those of {second} with {other}: make two tables of them",
        schema.name
    )))
}

/// Advice for files that have blanks between their fields, as logs do, unless `delimiter` fits them.
pub(super) fn advice_on_blanks(
    schema: &TableSchema,
    samples: &[Sample],
    delimiter: Option<u8>,
) -> Option<String> {
    /// Lines with fewer words may well be short texts.
    const LEAST_FIELDS: usize = 5;
    let fitting = delimiter.and_then(|delimiter| fit(schema, samples, delimiter));
    if fitting.is_some_and(|fit| fit.splits && fit.faults.1 == 0) || !schema.columns.is_empty() {
        return None;
    }
    let sample = samples.iter().find(|sample| !sample.is_sheet && !sample.text.is_empty())?;
    let dialect = Dialect { delimiter: b' ', strict: false, ..schema.files.dialect() };
    let records = Records::new(dialect, &sample.text, sample.whole).take(records_each(samples));
    let records = Vec::from_iter(records);
    let first = records.first()?;
    let alike = records.iter().filter(|record| record.len() == first.len()).count();
    let has_numbers =
        first.iter().any(|field| !field.is_empty() && field.iter().all(u8::is_ascii_digit));
    (first.len() >= LEAST_FIELDS && 5 * alike >= 4 * records.len()).then(|| {
        let header = if has_numbers { " --read header=false" } else { "" };
        format!(
            "{} seems to have blanks between its fields; --read 'delimiter= '{header} reads it so, and --read delimiter=, as CSV",
            sample.name
        )
    })
}
