//! The start of a file, and how messages show what was found in it.

use std::borrow::Cow;

use cortado_engine::csv::Records;
use cortado_engine::sql::{Doubt, Doubted};
use cortado_engine::{ColumnSchema, Layout, TableSchema};

use crate::prologue;

/// Most records that show where a file's table begins.
pub(super) const FIRST_RECORDS: usize = 100;
/// Most records of a table that are looked at, its files taken together.
const MOST_RECORDS: usize = 1_000;
/// At least so many of each file are, if it has them.
const LEAST_RECORDS: usize = 50;

/// The fields of a record.
pub(crate) type Record<'t> = Vec<Cow<'t, [u8]>>;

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

/// Whether a word stands for a missing value more often than it names a column.
pub(crate) fn is_gap(word: &[u8]) -> bool {
    let gaps = ["NA", "N/A", "#N/A", "NaN", "None", "NULL", "\\N", "-", "?"];
    gaps.iter().any(|gap| gap.as_bytes().eq_ignore_ascii_case(word.trim_ascii()))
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
        let header = found.header((&self.text, self.whole), table);
        Some((table.bind_file(&self.name, &header).ok()?, rest))
    }

    /// The same, with the records of that text.
    pub(crate) fn records(&self, table: &TableSchema) -> Option<(Layout, Records<'_>)> {
        let (layout, rest) = self.body(table)?;
        Some((layout, Records::new(table.files.dialect(), rest, self.whole)))
    }

    /// The numeric columns of a table, each with some of its values that are not null. The file is one of `all`.
    pub(crate) fn numbers<'s>(
        &'s self,
        table: &'s TableSchema,
        all: &[Self],
    ) -> Vec<(&'s ColumnSchema, Record<'s>)> {
        let Some((layout, records)) = self.records(table) else { return Vec::new() };
        let (header, nulls) = (layout.header(), table.files.null.as_deref().unwrap_or_default());
        let records = records.take(records_each(all)).filter(|record| record.len() == header.len());
        let mut records = Vec::from_iter(records);
        let numeric = |&(field, column): &(usize, usize)| {
            let column = Some(&table.columns[column]).filter(|column| column.is_numeric())?;
            let is_word = |text: &[u8]| {
                nulls.iter().chain([&header[field]]).any(|word| word.as_bytes() == text)
            };
            let values = records.iter_mut().map(|record| std::mem::take(&mut record[field]));
            Some((column, values.filter(|text| !text.is_empty() && !is_word(text)).collect()))
        };
        layout.columns().iter().filter_map(numeric).collect()
    }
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
