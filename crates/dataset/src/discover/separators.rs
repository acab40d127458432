//! Gives each column of numbers its separators. All files must agree in them.

use cortado_engine::TableSchema;

use super::columns::{Column, Contents, Reading};
use crate::error::Untyped;
use crate::numbers::{Numbers, PLAIN, Spelling};
use crate::sniff::sample::Findings;
use crate::sniff::separators::{Judge, adopt, two_readings};

/// The separators of a table's columns.
pub(super) struct Separators {
    /// Those of each column, or the reason why its numbers can't be read.
    pub(super) columns: Vec<Result<Spelling, Untyped>>,
    /// Those of the columns that do not name their own.
    pub(super) usual: Spelling,
    /// Whether more rows may give others, even if no value contradicts these.
    pub(super) is_in_doubt: bool,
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
            Some(numbers) => agreed(column, judge.readings(numbers, contents.has_sheets)?),
            None => Ok(allowed.clone()),
        }));
        let shared = allowed
            .iter()
            .find(|spelling| readings.iter().flatten().all(|own| own.contains(spelling)));
        let usual = shared.or(allowed.first()).copied().unwrap_or(PLAIN);
        if !table.files.is_converted() {
            adopt(table, usual, false, found);
        }
        // With more separators than its sample needs, a column would read a later `1.250` without a judgement.
        let choose = |own: Vec<Spelling>| match own.first() {
            Some(first) if !(contents.is_whole && own.contains(&usual)) => *first,
            _ => usual,
        };
        let is_in_doubt = numbers.iter().flatten().any(|column| judge.in_doubt(column).is_some());
        let columns = readings.into_iter().map(|own| own.map(choose)).collect();
        Self { columns, usual, is_in_doubt }
    }
}

/// The spellings of a column, unless a file alone would read it otherwise.
fn agreed(column: &Column, spellings: Vec<Spelling>) -> Result<Vec<Spelling>, Untyped> {
    let point = spellings.first().map(|(point, _)| Reading::Point(*point));
    let other = column.alone.iter().find(|(reading, _)| **reading != point);
    other.map_or(Ok(spellings), |(_, (value, _))| Err(two_readings(value)))
}
