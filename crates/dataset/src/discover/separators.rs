//! Finds the separators of each column of numbers. Its own values decide. Other columns count only where these values
//! can be read in two ways, and only in the same file.

use cortado_engine::{Format, TableSchema};
use cortado_protocol::Rules;

use super::columns::{Column, Contents, Reading};
use super::numbers::Numbers;
use crate::error::Untyped;
use crate::sniff::numbers::{self, PLAIN, SPELLINGS, Spelling};
use crate::sniff::sample::Findings;

const ADVICE: &str = "say --read decimal_separator=. or --read decimal_separator=,";

/// The separators of a table's columns.
pub(super) struct Separators {
    /// Those of each column, or the reason why its numbers can't be read.
    pub(super) columns: Vec<Result<Spelling, Untyped>>,
    /// Those of the columns that do not name their own.
    pub(super) usual: Spelling,
    /// Whether more rows may give others, even if no value contradicts these.
    pub(super) is_in_doubt: bool,
}

/// The spellings that the numbers of a table may have.
pub(super) fn spellings(table: &TableSchema) -> Vec<Spelling> {
    let said = table.files.thousands_separator.into_iter();
    match table.files.format.unwrap_or_default() {
        Format::Csv => said
            .flat_map(|between| [(b'.', Some(between)), (b',', Some(between))])
            .chain(SPELLINGS)
            .collect(),
        Format::Ndjson | Format::Parquet => vec![PLAIN],
    }
}

impl Separators {
    /// Judges the columns that have `numbers`. The table gets the separators that all of them can share.
    pub(super) fn find(
        table: &mut TableSchema,
        contents: &Contents,
        numbers: &[Option<Numbers<'_>>],
        found: &mut Findings,
    ) -> Self {
        let (judge, columns) = (Judge::new(table, numbers), contents.columns.all());
        let allowed = &judge.allowed;
        // A cell that holds a number has no separators of its own.
        let is_of_cells = |column: &Column| contents.are_sheets && !column.has_text_cells;
        let readings = Vec::from_iter(columns.iter().zip(numbers).map(|(column, own)| match own {
            Some(_) if is_of_cells(column) => Ok(Vec::from_iter(allowed.first().copied())),
            Some(numbers) => judge.readings(column, numbers, contents.has_sheets),
            None => Ok(allowed.clone()),
        }));
        let shared = allowed
            .iter()
            .find(|spelling| readings.iter().flatten().all(|own| own.contains(spelling)));
        let usual = shared.or(allowed.first()).copied().unwrap_or(PLAIN);
        if !table.files.is_converted() {
            numbers::adopt(table, usual, false, found);
        }
        let may_differ = table.files.rules >= Rules::V3;
        let choose = |(own, numbers): (Result<Vec<Spelling>, Untyped>, &Option<Numbers<'_>>)| {
            let own = own?;
            let first = own.first().copied().unwrap_or(usual);
            match (own.contains(&usual), may_differ) {
                // With more separators than its sample needs, a column would read a later `1.250` without a judgement.
                (true, true) if !contents.is_whole => Ok(first),
                (true, _) => Ok(usual),
                (false, true) => Ok(first),
                (false, false) => Err(other_separators(numbers.as_ref())),
            }
        };
        let is_in_doubt = numbers.iter().flatten().any(|column| judge.in_doubt(column).is_some());
        Self {
            columns: readings.into_iter().zip(numbers).map(choose).collect(),
            usual,
            is_in_doubt,
        }
    }
}

fn other_separators(numbers: Option<&Numbers<'_>>) -> Untyped {
    let example = numbers.and_then(|numbers| numbers.examples.first());
    Untyped::new(
        example.map_or(&[], Vec::as_slice),
        format!("has other separators than the other numbers; {ADVICE}"),
    )
}

/// Why a value such as `1.250` has no reading.
pub(super) fn two_readings(value: &[u8]) -> Untyped {
    let shown = String::from_utf8_lossy(value);
    Untyped::new(value, format!("has {shown}, which may have decimals or thousands; {ADVICE}"))
}

/// Decides between decimals and thousands, by the columns of numbers that stand together.
pub(super) struct Judge<'j> {
    /// The spellings that the options leave, the most usual first.
    allowed: Vec<Spelling>,
    delimiter: u8,
    numbers: &'j [Option<Numbers<'j>>],
}

impl<'j> Judge<'j> {
    pub(super) fn new(table: &TableSchema, numbers: &'j [Option<Numbers<'j>>]) -> Self {
        let (point, thousands) = (table.files.decimal_separator, table.files.thousands_separator);
        let mut allowed = spellings(table);
        allowed.retain(|spelling| {
            point.is_none_or(|said| said == spelling.0)
                && (thousands.is_none() || thousands == spelling.1)
                && spelling.1 != Some(char::from(spelling.0))
        });
        Self { allowed, delimiter: table.files.dialect().delimiter, numbers }
    }

    /// A value with two meanings, if all values of its column allow both.
    pub(super) fn in_doubt<'n>(&self, numbers: &'n Numbers<'_>) -> Option<&'n [u8]> {
        numbers.in_doubt(&self.allowed)
    }

    /// The spellings that give a column its meaning, the most usual first.
    fn readings(
        &self,
        column: &Column,
        numbers: &Numbers<'_>,
        has_sheets: bool,
    ) -> Result<Vec<Spelling>, Untyped> {
        let mut fitting = numbers.fitting(&self.allowed);
        let &(first, between) = fitting.first().ok_or_else(|| other_separators(Some(numbers)))?;
        let only_point = numbers
            .examples
            .iter()
            .find(|example| example.contains(&b'.') && !example.contains(&b','));
        let point = match (self.in_doubt(numbers), only_point) {
            (Some(value), _) => self.point_of(value, numbers).ok_or_else(|| two_readings(value))?,
            (None, Some(value)) if between == Some('.') && self.allowed.contains(&PLAIN) => {
                // A value such as `1,5` is weak evidence that `1.250` has thousands. In a sheet, that may be a cell with a number.
                let has_commas = numbers.examples.concat().contains(&b',');
                let is_sure =
                    self.delimiter == b';' || !has_commas || numbers.have_point_and_comma();
                if has_sheets || !is_sure {
                    return Err(two_readings(value));
                }
                first
            }
            (None, _) => first,
        };
        let is_other = |reading: &Option<Reading>| *reading != Some(Reading::Point(point));
        if let Some((_, (value, _))) = column.alone.iter().find(|(reading, _)| is_other(reading)) {
            return Err(two_readings(value));
        }
        let has_marks = numbers.examples.concat().iter().any(|byte| b".,".contains(byte));
        fitting.retain(|spelling| spelling.0 == point || !has_marks);
        Ok(fitting)
    }

    /// The decimal separator of a column whose values are like `1.250` or `1,250`, if nothing speaks against it.
    pub(super) fn point_of(&self, value: &[u8], numbers: &Numbers<'_>) -> Option<u8> {
        let has = |point| self.witnesses(point).next().is_some();
        match (self.delimiter, has(b'.'), has(b',')) {
            // Semicolons are the delimiter where the comma stands before decimals.
            (b';', false, true) => Some(b','),
            (b';', true, false) => value.contains(&b'.').then_some(b'.'),
            (b';', ..) | (_, _, true) => None,
            (_, true, _) => Some(b'.'),
            _ if value.contains(&b'.') => (!numbers.look_whole()).then_some(b'.'),
            (delimiter, ..) => {
                (delimiter == b',' && numbers.are_whole_dollars_or_pounds()).then_some(b'.')
            }
        }
    }

    /// The columns that can only be read with this decimal separator.
    fn witnesses(&self, point: u8) -> impl Iterator<Item = &Numbers<'_>> {
        self.numbers.iter().flatten().filter(move |column| {
            let fitting = column.fitting(&self.allowed);
            !fitting.is_empty() && fitting.iter().all(|spelling| spelling.0 == point)
        })
    }
}
