//! Finds the separators of each column of numbers. Its own values decide. Other columns count only where these values
//! can be read in two ways, and then the user is told.

use cortado_engine::{Format, TableSchema};
use cortado_protocol::Rules;

use super::columns::Contents;
use super::numbers::Numbers;
use crate::error::Untyped;
use crate::sniff::numbers::{self, SPELLINGS, Spelling};
use crate::sniff::sample::{Findings, shown};

const PLAIN: Spelling = SPELLINGS[0];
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
        Format::Ndjson | Format::Parquet => vec![SPELLINGS[0]],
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
        let (point, thousands) = (table.files.decimal_separator, table.files.thousands_separator);
        let mut allowed = spellings(table);
        allowed.retain(|spelling| {
            point.is_none_or(|said| said == spelling.0)
                && (thousands.is_none() || thousands == spelling.1)
                && spelling.1 != Some(char::from(spelling.0))
        });
        let judge =
            Judge { allowed: &allowed, delimiter: table.files.dialect().delimiter, numbers };
        let names = || contents.columns.all().iter().map(|column| &column.name);
        let readings = Vec::from_iter(names().zip(numbers).map(|(name, own)| match own {
            Some(numbers) => judge.readings(name, numbers, found),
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
        let choose = |(name, own): (&String, Result<Vec<Spelling>, Untyped>)| {
            let own = own?;
            let first = own.first().copied().unwrap_or(usual);
            match (own.contains(&usual), may_differ) {
                // With more separators than its sample needs, a column would read a later `1.250` without a judgement.
                (true, true) if !contents.is_whole => Ok(first),
                (true, _) => Ok(usual),
                (false, true) => {
                    if first.0 != usual.0 {
                        found.warnings.push(format!(
                            "column '{name}' has {} before decimals, unlike other columns; if it \
                             has lists, say --types '{name}=text'",
                            shown(char::from(first.0))
                        ));
                    }
                    Ok(first)
                }
                (false, false) => Err(other_separators()),
            }
        };
        let is_in_doubt =
            numbers.iter().flatten().any(|column| column.in_doubt(&allowed).is_some());
        Self { columns: names().zip(readings).map(choose).collect(), usual, is_in_doubt }
    }
}

fn other_separators() -> Untyped {
    Untyped(format!("has other separators than the other numbers; {ADVICE}"))
}

struct Judge<'j> {
    /// The spellings that the options leave, the most usual first.
    allowed: &'j [Spelling],
    delimiter: u8,
    numbers: &'j [Option<Numbers<'j>>],
}

impl Judge<'_> {
    /// The spellings that give a column its meaning, the most usual first.
    fn readings(
        &self,
        name: &str,
        numbers: &Numbers<'_>,
        found: &mut Findings,
    ) -> Result<Vec<Spelling>, Untyped> {
        let mut fitting = numbers.fitting(self.allowed);
        let &(first, between) = fitting.first().ok_or_else(other_separators)?;
        let with_point = numbers.examples.iter().find(|example| example.contains(&b'.'));
        let (value, (point, is_sure)) = match (numbers.in_doubt(self.allowed), with_point) {
            (Some(value), _) => (value, self.point_of(value, numbers)?),
            // Only a value such as `1,5` says that `1.250` has thousands.
            (None, Some(value)) if between == Some('.') && self.allowed.contains(&PLAIN) => {
                let has_commas = numbers.examples.concat().contains(&b',');
                (
                    &value[..],
                    (
                        first,
                        self.delimiter == b';' || !has_commas || numbers.have_point_and_comma(),
                    ),
                )
            }
            (None, _) => return Ok(fitting),
        };
        if !is_sure {
            let meaning = if value.contains(&point) { "decimals" } else { "thousands" };
            let value = String::from_utf8_lossy(value);
            found.warnings.push(format!(
                "column '{name}' has {value}, which is read with {meaning}; {ADVICE}"
            ));
        }
        fitting.retain(|spelling| spelling.0 == point);
        Ok(fitting)
    }

    /// The decimal separator of a column whose values are like `1.250` or `1,250`, and whether nothing speaks against it.
    fn point_of(&self, value: &[u8], numbers: &Numbers<'_>) -> Result<(u8, bool), Untyped> {
        let (has_points, has_commas) =
            (self.witnesses(b'.').next().is_some(), self.witnesses(b',').next().is_some());
        if value.contains(&b'.') && self.delimiter != b';' {
            // Versions and lists look like `1.200.300` and `38,40`, but only amounts look like `1.200,50`.
            let are_thousands =
                !has_points && self.witnesses(b',').any(Numbers::have_point_and_comma);
            return Ok(if are_thousands { (b',', false) } else { (b'.', !has_commas) });
        }
        let is_usual = |point| match self.delimiter {
            b';' => value.contains(&point),
            _ => point == b'.',
        };
        match (has_points, has_commas) {
            _ if self.delimiter == b',' && numbers.are_whole_dollars_or_pounds() => {
                Ok((b'.', !has_commas))
            }
            (true, false) => Ok((b'.', is_usual(b'.'))),
            (false, true) => Ok((b',', is_usual(b','))),
            _ => {
                let value = String::from_utf8_lossy(value);
                Err(Untyped(format!("has {value}, which may have decimals or thousands; {ADVICE}")))
            }
        }
    }

    /// The columns that can only be read with this decimal separator.
    fn witnesses(&self, point: u8) -> impl Iterator<Item = &Numbers<'_>> {
        self.numbers.iter().flatten().filter(move |column| {
            let fitting = column.fitting(self.allowed);
            !fitting.is_empty() && fitting.iter().all(|spelling| spelling.0 == point)
        })
    }
}
