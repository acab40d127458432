//! The start of a file, and how messages show what was found in it.

use std::borrow::Cow;

use cortado_engine::csv::Records;
use cortado_engine::sql::{Doubt, Doubted};
use cortado_engine::{ColumnSchema, Layout, TableSchema};

use crate::Error;
use crate::prologue;

/// Most records of a table that are looked at, its files taken together.
const MOST_RECORDS: usize = 1_000;
/// At least so many of each file are, if it has them.
const LEAST_RECORDS: usize = 50;

/// What stands for a missing value more often than it names a column.
pub(crate) const GAPS: [&str; 9] = ["NA", "N/A", "#N/A", "NaN", "None", "NULL", "\\N", "-", "?"];

/// The start of a file's text, in the table's order of files.
pub(crate) struct Sample {
    pub(crate) name: String,
    pub(crate) text: Vec<u8>,
    pub(crate) whole: bool,
    /// The end of the text, if it is known.
    pub(crate) tail: Option<Vec<u8>>,
    /// Whether it was made of a workbook.
    pub(crate) is_sheet: bool,
}

/// What was found out about a table.
#[derive(Default)]
pub(crate) struct Findings {
    /// The options for the plan.
    pub(crate) keys: Vec<(&'static str, toml::Value)>,
    /// Their description for the user.
    pub(crate) words: Vec<String>,
    /// What changes no amount, and is still worth a look.
    pub(crate) warnings: Vec<String>,
    pub(crate) doubts: Vec<Doubt>,
}

impl Findings {
    pub(crate) fn doubt(&mut self, about: Doubted, message: impl Into<String>) {
        self.doubts.push(Doubt::new(about, message));
    }

    pub(crate) fn add(
        &mut self,
        key: &'static str,
        value: impl Into<toml::Value>,
        words: impl Into<String>,
    ) {
        self.keys.push((key, value.into()));
        self.words.push(words.into());
    }
}

/// A number of things, for a message.
pub(crate) fn counted(number: u64, thing: &str) -> String {
    format!("{number} {thing}{}", if number == 1 { "" } else { "s" })
}

/// A character as messages show it.
pub(crate) fn shown(character: char) -> String {
    match character {
        '\t' => "a tab".to_owned(),
        ' ' => "a blank".to_owned(),
        '\u{a0}' | '\u{202f}' => "a no-break space".to_owned(),
        other => format!("'{other}'"),
    }
}

/// Whether a value is a year, a month such as `2024-01`, or a range such as `18-24`. Wide tables have them as names.
pub(crate) fn is_period(value: &[u8]) -> bool {
    let is_short =
        |part: &[u8]| (1..=4).contains(&part.len()) && part.iter().all(u8::is_ascii_digit);
    match Vec::from_iter(value.trim_ascii().split(|byte| *byte == b'-'))[..] {
        [year @ ([b'1', b'9', _, _] | [b'2', b'0', _, _])] => is_short(year),
        // Not `555-1234`.
        [from, to] => is_short(from) && is_short(to) && (to.len() < 4 || from.len() == 4),
        _ => false,
    }
}

/// How many records of each file are looked at.
pub(crate) fn records_each(samples: &[Sample]) -> usize {
    (MOST_RECORDS / samples.len().max(1)).max(LEAST_RECORDS)
}

impl Sample {
    /// The fields that hold a table's columns, and the text behind the header; `None` if the header does not fit.
    pub(crate) fn body(&self, table: &TableSchema) -> Option<(Layout, &[u8])> {
        // A long header without an end in the sample tells nothing.
        let found = prologue::read((&self.text, self.whole), &self.name, table).ok()??;
        let rest = &self.text[found.bytes..];
        Some((
            table.bind_file(&self.name, &found.header((&self.text, self.whole), table)).ok()?,
            rest,
        ))
    }

    /// The same, with the records of that text.
    pub(crate) fn records(&self, table: &TableSchema) -> Option<(Layout, Records<'_>)> {
        let (layout, rest) = self.body(table)?;
        Some((layout, Records::new(table.files.dialect(), rest, self.whole)))
    }
}

/// A value of a numeric column, and the file that has it.
pub(crate) struct Value<'s> {
    pub(crate) column: &'s ColumnSchema,
    pub(crate) text: Cow<'s, [u8]>,
    pub(crate) file: &'s str,
}

/// A number without the unit of its column.
pub(crate) fn without_unit<'t>(
    text: Cow<'t, [u8]>,
    column: &ColumnSchema,
    table: &TableSchema,
) -> Cow<'t, [u8]> {
    let (unit, mut number) = (table.files.unit_of(&column.name), Vec::new());
    if unit.is_some_and(|unit| cortado_engine::unit::remove(&text, unit, &mut number)) {
        number.into()
    } else {
        text
    }
}

/// The values of the numeric columns that are not null.
pub(crate) fn numbers<'s>(table: &'s TableSchema, samples: &'s [Sample]) -> Vec<Value<'s>> {
    let mut values = Vec::new();
    if !table.columns.iter().any(ColumnSchema::is_numeric) {
        return values;
    }
    let nulls = table.files.null.as_deref().unwrap_or_default();
    for sample in samples {
        let Some((layout, records)) = sample.records(table) else { continue };
        for mut record in records
            .take(records_each(samples))
            .filter(|record| record.len() == layout.header().len())
        {
            for (field, column) in layout.columns() {
                let (text, column) = (std::mem::take(&mut record[*field]), &table.columns[*column]);
                let is_no_number = text.is_empty()
                    || nulls
                        .iter()
                        .chain([&layout.header()[*field]])
                        .any(|word| word.as_bytes() == &text[..]);
                if column.is_numeric() && !is_no_number {
                    values.push(Value {
                        column,
                        text: without_unit(text, column, table),
                        file: &sample.name,
                    });
                }
            }
        }
    }
    values
}

/// The error that two readings of a table's files are possible.
pub(crate) fn ambiguous(
    schema: &TableSchema,
    file: &str,
    readings: [String; 2],
    keys: &str,
) -> Error {
    let [one, other] = readings;
    Error::BadInput(format!(
        "table {}: {file} can be read in two ways: {one}, or {other}; say which in the plan: {keys}",
        schema.name
    ))
}
