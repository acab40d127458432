//! The columns of all files of a pattern, with the values that were seen in each.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use cortado_engine::csv::Dialect;
use cortado_engine::{Renamed, Type};
use cortado_protocol::job::FileSpec;
use percent_encoding::percent_decode_str;

use super::witnesses::{Place, Witness, Witnesses};
use crate::error::Untyped;
use crate::parquet::Shape;

/// What databases export for null. Among values that are no texts, these have no other meaning.
pub(super) const MARKERS: [&str; 4] = ["NULL", "Null", "null", "\\N"];
/// What Hive and Spark write in the name of a folder for null.
const NULL_FOLDER: &str = "__HIVE_DEFAULT_PARTITION__";

/// What the files of a pattern hold.
#[derive(Default)]
pub(super) struct Contents {
    pub(super) columns: Columns,
    /// The files with their headers, if their format has headers.
    pub(super) headers: Vec<FileSpec>,
    /// About how many rows they have.
    pub(super) rows: u64,
    /// Whether the types are certain: all values were seen, or the files declare them.
    pub(super) is_whole: bool,
    /// Whether some are workbooks, and whether all are.
    pub(super) has_sheets: bool,
    pub(super) are_sheets: bool,
    /// The number of a file with blank lines, if they have one column.
    pub(super) with_blank_lines: Option<usize>,
    pub(super) renamed: Renamed,
    /// The structs whose fields are columns.
    pub(super) structs: Vec<String>,
}

impl Contents {
    pub(super) fn of(columns: Columns) -> Self {
        Self { columns, is_whole: true, ..Self::default() }
    }
}

/// One of the meanings of a value such as `1.250` or `04/01/2025`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reading {
    /// The separator before decimals.
    Point(u8),
    /// The format of the day.
    Day(&'static str),
}

/// A column, and what is known about its values.
#[derive(Default)]
pub(super) struct Column {
    pub(super) name: String,
    /// The type that the files give it.
    pub(super) declared: Option<Type>,
    /// What each file has in it. Of lists, the declared type is that of the items.
    pub(super) shapes: BTreeSet<Shape>,
    /// Whether only the names of folders have it.
    pub(super) is_folder: bool,
    /// Whether a file declares decimals.
    pub(super) has_decimals: bool,
    /// What its integers count, if files declare durations.
    pub(super) units_of_time: BTreeSet<String>,
    /// Whether its values are all strings of JSON.
    pub(super) is_quoted: bool,
    /// Whether a workbook says of a value that may have another type that it is a text.
    pub(super) has_text_cells: bool,
    /// Whether it has an empty text that is not null.
    pub(super) has_empty_texts: bool,
    pub(super) may_have_nan: bool,
    /// Whether a value has blanks around it. Its witness has none.
    pub(super) is_padded: bool,
    /// For each reading that a file alone gives to values with two, one of these values. `None` is no reading.
    pub(super) alone: BTreeMap<Option<Reading>, Witness>,
    /// Those of [`MARKERS`] that it has.
    pub(super) markers: BTreeSet<&'static str>,
    /// Of its other values that are not null.
    witnesses: Witnesses,
}

impl Column {
    pub(super) fn named(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::default() }
    }

    /// Adds a value, unless it is one of the words for null.
    pub(super) fn add(&mut self, written: &[u8], nulls: &[String], place: Place) {
        let is_null = |value: &[u8]| nulls.iter().any(|null| null.as_bytes() == value);
        let value = Dialect { trim: true, ..Dialect::default() }.trimmed(written);
        self.is_padded |= value.len() < written.len();
        match MARKERS.into_iter().find(|marker| marker.as_bytes() == value) {
            _ if is_null(value) && (!value.is_empty() || written.is_empty()) => {}
            Some(marker) => _ = self.markers.insert(marker),
            None if value.is_empty() => self.has_empty_texts = true,
            None => self.witnesses.add(value, place),
        }
    }

    /// Adds what is known about the same column elsewhere.
    pub(super) fn absorb(&mut self, other: &Self) {
        self.declare(other.declared);
        self.is_quoted &= other.is_quoted;
        self.is_padded |= other.is_padded;
        self.has_text_cells |= other.has_text_cells;
        self.has_empty_texts |= other.has_empty_texts;
        self.markers.extend(&other.markers);
        other.witnesses.iter().for_each(|(value, place)| self.witnesses.add(value, place));
    }

    /// The values that decide its type.
    pub(super) fn values(&self) -> impl Iterator<Item = &[u8]> + Clone {
        self.witnesses.iter().map(|(value, _)| value)
    }

    /// Where one of those values stands that is a text, or else has it.
    pub(super) fn place_of(&self, text: &[u8]) -> Option<Place> {
        let mut all = self
            .witnesses
            .iter()
            .chain(self.alone.values().map(|(value, place)| (&value[..], *place)));
        let part = || all.clone().find(|(value, _)| memchr::memmem::find(value, text).is_some());
        let part = part();
        all.find(|(value, _)| *value == text).or(part).map(|(_, place)| place)
    }

    /// The sentence about why it stays text. `files` are the names of all files.
    pub(super) fn sentence(
        &self,
        Untyped { example, why, .. }: &Untyped,
        files: &[String],
    ) -> String {
        let place = match self.place_of(example).filter(|_| !self.is_folder) {
            Some(Place { file, line }) if let Some(file) = files.get(file) => {
                line.map_or_else(|| format!("{file}: "), |line| format!("{file}, line {line}: "))
            }
            _ => String::new(),
        };
        format!("{place}column '{}' {why}", self.name)
    }

    /// Widens the declared type, so that it also holds the type of another file.
    pub(super) fn declare(&mut self, other: Option<Type>) {
        use Type::{Date, Decimal, Float, Int, LocalTimestamp, Text, Timestamp};
        self.has_decimals |= matches!(other, Some(Decimal(_)));
        self.declared = self.declared.into_iter().chain(other).reduce(|a, b| match (a, b) {
            _ if a == b => a,
            (Decimal(a), Decimal(b)) => Decimal(a.max(b)),
            (Int, Decimal(scale)) | (Decimal(scale), Int) => Decimal(scale),
            (Int | Decimal(_), Float) | (Float, Int | Decimal(_)) => Float,
            (Date, LocalTimestamp) | (LocalTimestamp, Date) => LocalTimestamp,
            (Date | LocalTimestamp, Timestamp) | (Timestamp, Date | LocalTimestamp) => Timestamp,
            _ => Text,
        });
    }
}

/// The union of the columns of several files, in the order of their first appearance.
#[derive(Default)]
pub(super) struct Columns {
    all: Vec<Column>,
    by_name: HashMap<String, usize>,
    /// The first column for each [`folded`] name.
    by_likeness: HashMap<String, usize>,
}

impl Columns {
    pub(super) fn all(&self) -> &[Column] {
        &self.all
    }

    pub(super) fn at(&mut self, column: usize) -> &mut Column {
        &mut self.all[column]
    }

    pub(super) fn named(&mut self, name: &str) -> Option<&mut Column> {
        self.all.get_mut(*self.by_name.get(name)?)
    }

    /// Adds a column, or its values to the one of the same name.
    pub(super) fn unite(&mut self, column: Column) {
        match self.named(&column.name) {
            Some(known) => known.absorb(&column),
            None => _ = self.push(column),
        }
    }

    fn push(&mut self, column: Column) -> usize {
        let at = self.all.len();
        self.by_name.insert(column.name.clone(), at);
        if let Some(folded) = folded(&column.name) {
            self.by_likeness.entry(folded).or_insert(at);
        }
        self.all.push(column);
        at
    }

    /// Removes the last column.
    pub(super) fn pop(&mut self) {
        self.all.pop();
        let count = self.all.len();
        self.by_name.retain(|_, at| *at < count);
        self.by_likeness.retain(|_, at| *at < count);
    }

    /// The column of each name of a header; adds the new ones. Names match as they do when the file is read.
    pub(super) fn place(&mut self, header: &[String]) -> Vec<usize> {
        let mut placed = Vec::with_capacity(header.len());
        for name in header {
            let alike = || {
                let is_free =
                    |at: &usize| !placed.contains(at) && !header.contains(&self.all[*at].name);
                self.by_likeness.get(&folded(name)?).copied().filter(is_free)
            };
            let known = self.by_name.get(name).copied().or_else(alike);
            placed.push(known.unwrap_or_else(|| self.push(Column::named(name))));
        }
        placed
    }

    /// Adds a column for each key of folders `key=value`, or their values to the column of that name.
    pub(super) fn add_folders(&mut self, files: &[String]) {
        let paths = files.iter().filter_map(|name| name.rsplit_once('/'));
        let folders = paths.flat_map(|(folders, _)| folders.split('/'));
        let mut seen = BTreeSet::new();
        let text = |encoded: &str| {
            percent_decode_str(encoded).decode_utf8().unwrap_or(encoded.into()).into_owned()
        };
        for (key, value) in folders.filter_map(|folder| folder.split_once('=')) {
            if seen.insert((key, value)) && folded(&text(key)).is_some() {
                let count = self.all.len();
                let column = self.place(&[text(key)])[0];
                let (is_new, column) = (column == count, &mut self.all[column]);
                column.is_folder |= is_new;
                column.add(text(value).as_bytes(), &[NULL_FOLDER.to_owned()], Place::default());
            }
        }
    }
}

/// A name without case, blanks and underscores; `None` if nothing is left.
pub(super) fn folded(name: &str) -> Option<String> {
    let letters = name.chars().filter(|c| !c.is_whitespace() && *c != '_');
    Some(letters.flat_map(char::to_lowercase).collect()).filter(|name: &String| !name.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn floats_in_one_file_and_decimals_in_another_are_numbers() {
        for types in [[Type::Float, Type::Decimal(2)], [Type::Decimal(2), Type::Float]] {
            let mut column = Column::named("cost");
            types.into_iter().for_each(|ty| column.declare(Some(ty)));
            assert_eq!((column.declared, column.has_decimals), (Some(Type::Float), true));
        }
    }
}
