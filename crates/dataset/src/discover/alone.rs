//! Finds how one file of a pattern alone would read its values that have two meanings. Another file is no evidence: it may
//! come from another program or country.

use cortado_engine::{ColumnSchema, TableSchema};

use super::columns::{Column, Reading};
use super::times::{self, Spelling};
use super::witnesses::Witness;
use crate::Error;
use crate::numbers::{Numbers, any_number};
use crate::sniff::separators::{Judge, spellings};

pub(super) struct Alone<'t> {
    table: &'t TableSchema,
    /// A column that reads any number.
    reader: ColumnSchema,
}

impl<'t> Alone<'t> {
    pub(super) fn new(table: &'t TableSchema) -> Result<Self, Error> {
        Ok(Self { table, reader: any_number()? })
    }

    /// For each column of a file that has such values: its field, the file's reading if it has one, and a value.
    pub(super) fn readings(&self, columns: &[Column]) -> Vec<(usize, Option<Reading>, Witness)> {
        let spellings = spellings(self.table);
        let as_numbers = |column: &Column| {
            let notation = (self.table.files.unit_of(&column.name), &spellings[..]);
            Numbers::of(column.values(), &self.reader, notation).filter(|own| !own.are_codes())
        };
        let numbers = Vec::from_iter(columns.iter().map(as_numbers));
        let judge = Judge::new(self.table, &numbers);
        let days = times::evident_days(columns.iter().map(Column::values));
        let reading = |(field, column): (usize, &Column)| {
            let (value, reading) = match &numbers[field] {
                Some(own) => {
                    let value = judge.in_doubt(own)?;
                    (value, judge.point_of(value, own).map(Reading::Point))
                }
                None => {
                    let [one, other] = times::find(column.values())[..] else { return None };
                    let day = times::shown([one, other], &days).and_then(Spelling::day);
                    (column.values().next()?, day.map(Reading::Day))
                }
            };
            Some((field, reading, (value.to_vec(), column.place_of(value)?)))
        };
        columns.iter().enumerate().filter_map(reading).collect()
    }
}
