//! Finds what stands before the decimals of numbers, and what between their thousands. The values of a column decide. Other
//! columns count only where these values can be read in two ways, and only in the same file.

use cortado_engine::{Format, TableSchema, Type};

use super::sample::{Findings, Sample, shown, without_unit};
use crate::Error;
use crate::error::Untyped;
use crate::numbers::{Numbers, PLAIN, Spelling, any_number};

const ADVICE: &str = "say --read decimal_separator=. or --read decimal_separator=,";

/// The spellings that are looked for, the most usual first.
const SPELLINGS: [Spelling; 9] = [
    PLAIN,
    (b',', None),
    (b'.', Some(',')),
    (b',', Some('.')),
    (b',', Some(' ')),
    (b',', Some('\u{a0}')),
    (b',', Some('\u{202f}')),
    (b'.', Some(' ')),
    (b'.', Some('\'')),
];

/// The spellings that the numbers of a table may have.
pub(crate) fn spellings(table: &TableSchema) -> Vec<Spelling> {
    let said = table.files.thousands_separator.into_iter();
    match table.files.format.unwrap_or_default() {
        Format::Csv => said
            .flat_map(|between| [(b'.', Some(between)), (b',', Some(between))])
            .chain(SPELLINGS)
            .collect(),
        Format::Ndjson | Format::Parquet => vec![PLAIN],
    }
}

/// Gives a plan's table the first spelling that fits each column in each of its files.
///
/// # Errors
/// If a column has two readings, or needs another spelling than those before it.
pub(super) fn of_plan(
    table: &mut TableSchema,
    samples: &[Sample],
    found: &mut Findings,
) -> Result<(), Error> {
    let (any, allowed) = (any_number()?, Judge::new(table, &[]).allowed);
    let (mut shared, mut has_doubts) = (allowed.clone(), false);
    for sample in samples {
        let columns = sample.numbers(table, samples);
        let numbers = columns.iter().map(|&(column, ref values)| {
            let is_whole = matches!(column.ty.ty, Type::Int | Type::Decimal(0));
            let reader = if is_whole { column } else { &any };
            let read = |(point, thousands): &Spelling| {
                Vec::from_iter(values.iter().map(|value| &**value).filter(|value| {
                    let number = without_unit((*value).into(), column, table);
                    reader.number(&number, *point, *thousands).is_some()
                }))
            };
            // The others are rejected, and so change the reading of no row.
            let most = allowed.iter().rev().map(read).max_by_key(Vec::len)?;
            has_doubts |= most.iter().any(|value| {
                is_whole && table.files.doubts(value)
                    || table.files.doubts_points() && value.contains(&b'.')
            });
            Numbers::of(most.into_iter(), reader, (table.files.unit_of(&column.name), &allowed))
        });
        let numbers = Vec::from_iter(numbers);
        let judge = Judge::new(table, &numbers);
        for ((column, _), own) in columns.iter().zip(&numbers) {
            let Some(own) = own else { continue };
            let wrong = |why: &str| {
                let (table, file, column) = (&table.name, &sample.name, &column.name);
                Error::BadInput(format!("table {table}: {file}: column '{column}' {why}"))
            };
            // The cells of a sheet are written with the table's own separator.
            let readings = match sample.is_sheet {
                true => own.fitting(&allowed),
                false => judge.readings(own, false).map_err(|untyped| wrong(&untyped.why))?,
            };
            shared.retain(|spelling| readings.contains(spelling));
            if shared.is_empty() {
                return Err(wrong(
                    "has other separators than the numbers before it; a plan's table has one spelling, so make two tables, or read the files with SQL",
                ));
            }
        }
    }
    adopt(table, shared.first().copied().unwrap_or(PLAIN), has_doubts, found);
    Ok(())
}

/// Makes a spelling that of a table. Nodes reject `1.000` as a whole number, and `1.250` between semicolons, unless the
/// plan says what the point is. So it says that if a value `has_doubts`.
pub(crate) fn adopt(
    table: &mut TableSchema,
    (decimal, thousands): Spelling,
    has_doubts: bool,
    found: &mut Findings,
) {
    let is_unusual = decimal != b'.' || has_doubts;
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
}

/// Why a value such as `1.250` has no reading.
pub(crate) fn two_readings(value: &[u8]) -> Untyped {
    let shown = String::from_utf8_lossy(value);
    Untyped::new(value, format!("has {shown}, which may have decimals or thousands; {ADVICE}"))
}

/// Decides between decimals and thousands, by the columns of numbers that stand together.
pub(crate) struct Judge<'j> {
    /// The spellings that the options leave, the most usual first.
    pub(crate) allowed: Vec<Spelling>,
    delimiter: u8,
    numbers: &'j [Option<Numbers<'j>>],
}

impl<'j> Judge<'j> {
    pub(crate) fn new(table: &TableSchema, numbers: &'j [Option<Numbers<'j>>]) -> Self {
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
    pub(crate) fn in_doubt<'n>(&self, numbers: &'n Numbers<'_>) -> Option<&'n [u8]> {
        numbers.in_doubt(&self.allowed)
    }

    /// The spellings that give a column its meaning, the most usual first.
    pub(crate) fn readings(
        &self,
        numbers: &Numbers<'_>,
        has_sheets: bool,
    ) -> Result<Vec<Spelling>, Untyped> {
        let mut fitting = numbers.fitting(&self.allowed);
        let &(first, between) = fitting.first().ok_or_else(|| {
            let why = format!("has other separators than the options say; {ADVICE}");
            Untyped::new(numbers.examples.first().map_or(&[], Vec::as_slice), why)
        })?;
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
        let has_marks = numbers.examples.concat().iter().any(|byte| b".,".contains(byte));
        fitting.retain(|spelling| spelling.0 == point || !has_marks);
        Ok(fitting)
    }

    /// The decimal separator of a column whose values are like `1.250` or `1,250`, if nothing speaks against it.
    pub(crate) fn point_of(&self, value: &[u8], numbers: &Numbers<'_>) -> Option<u8> {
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
