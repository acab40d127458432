//! The schema of a file pattern that SQL names. Its columns were found in the files, so any of them may be needed.

use serde::{Deserialize, Serialize};
use toml::de::DeTable;

use super::document::{PlanError, Source, Table};
use super::files::{self, FileOptions};
use super::tables::{self, TableSchema};

/// The files of a pattern, described like a table of a TOML plan.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FileTable {
    /// The pattern below the dataset's folder.
    pub pattern: String,
    /// Keys that say how the files are read, such as `delimiter`.
    pub options: toml::Table,
    /// All columns in the order of the files. The value is a type such as `"decimal(2)?"`, or a table with `type`,
    /// `format`, `zone` and `guessed`. A value that a guessed type would change, such as `007`, does not fit.
    /// A guessed text had no value in the sample. Rules 3 add `null` for the words of one column, `empty` for a column
    /// without any value, `point` and `thousands` for its own separators, and a list of formats, which stand beside
    /// ISO 8601. A text may have the description that it gets `otherwise`, in a statement that can't take a text. A
    /// query may see a text `as` `"jsonb"` or as an array such as `"int[]"`. Timestamps without offsets are `local`, and
    /// values with blanks around them need `trim`.
    pub columns: Vec<(String, toml::Value)>,
    /// About how many rows they have. It only guides the order of joins.
    pub rows: u64,
}

/// What was seen in the files of a pattern, and only matters while a statement is planned for the first time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileRemarks {
    /// The columns that are texts because of a value such as `007`, each with that value.
    pub codes: Vec<(String, String)>,
    /// The columns that name more than one currency.
    pub currencies: Vec<String>,
    /// The structs whose fields are columns. A query that names one gets all of it as `jsonb`.
    pub structs: Vec<String>,
    /// What may be meant otherwise than it is described.
    pub doubts: Vec<Doubt>,
}

/// Something in the files that has two readings. It fails a statement that depends on it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Doubt {
    pub about: Doubted,
    /// It names the file, the cause, and the option that decides.
    pub message: String,
}

/// What depends on a [`Doubt`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Doubted {
    /// Every statement: it is open which lines are rows.
    Rows,
    /// A statement to which rows of nulls matter, as they do to all but sums, counts and extremes of a column.
    Nulls,
    /// A statement that names no column. One that does has confirmed the header.
    Header,
    /// A statement that takes all columns, since one of them can't be read.
    Wildcard,
    /// A statement that reads this column, unless it takes the column's characters.
    Column(String),
    /// The same for a column that only a few words keep from its type. A publisher makes dead letters of these.
    Words(String),
    /// The same for strings that look like numbers. A cast, or a column of numbers that gets them, says that they are.
    Strings(String),
    /// A statement that stores this column as integers.
    Integers(String),
    /// A statement that reads the first of these columns without the second, which some files have in its place.
    Renamed(String, String),
}

impl Doubt {
    #[must_use]
    pub fn new(about: Doubted, message: impl Into<String>) -> Self {
        Self { about, message: message.into() }
    }
}

impl FileTable {
    /// The key of a column with the type that queries see.
    pub const AS: &str = "as";
    /// Most columns of a pattern.
    pub const COLUMNS: usize = 1_024;
    /// The option of rules 3 that sets [`FileOptions::is_sampled`].
    pub const SAMPLED: &str = "sampled";
    /// The option that sets [`FileOptions::is_strict`].
    pub const STRICT: &str = "strict";
    /// The key of a column whose timestamps have no offsets.
    pub const LOCAL: &str = "local";

    /// The table with the columns at these positions, in this order. Its name is the pattern in single quotes.
    ///
    /// # Errors
    /// A sentence that says what is wrong with the pattern, an option or the type of a needed column.
    pub fn schema(&self, needed: &[usize]) -> Result<TableSchema, String> {
        let name = format!("'{}'", self.pattern);
        tables::check_pattern(&self.pattern).map_err(|error| error.to_string())?;
        if self.columns.len() > Self::COLUMNS {
            let (count, most) = (self.columns.len(), Self::COLUMNS);
            return Err(format!("{name} has {count} columns, and a table has at most {most}"));
        }
        let mut options = self.options.clone();
        let is_sampled = options.remove(Self::SAMPLED).is_some();
        let is_strict = options.remove(Self::STRICT).is_some();
        let options = read(&options, "--read", |options| {
            options.only(&files::KEYS)?;
            FileOptions::parse(options, None, None)
        });
        let mut files = options.map_err(|error| format!("{name}: {}", error.message))?;
        let mut columns = Vec::with_capacity(needed.len());
        for at in needed {
            let (column, ty) =
                self.columns.get(*at).ok_or_else(|| format!("{name} has no column {at}"))?;
            let entry = toml::Table::from_iter([("type".to_owned(), ty.clone())]);
            let parsed = read(&entry, "the column", |entry| {
                let keys = [
                    "type",
                    "format",
                    "zone",
                    "guessed",
                    "null",
                    "empty",
                    "point",
                    "thousands",
                    "otherwise",
                    "trim",
                    Self::AS,
                    Self::LOCAL,
                ];
                tables::column(column.clone(), &entry.required("type")?, &keys)
            });
            columns.push(
                parsed.map_err(|error| format!("{name}: column '{column}': {}", error.message))?,
            );
        }
        files.units.retain(|(unit, _)| {
            columns.iter().any(|column| column.name == *unit && column.is_numeric())
        });
        (files.is_sampled, files.is_strict) = (is_sampled, is_strict);
        files.discovered = Some(self.columns.iter().map(|(name, _)| name.clone()).collect());
        Ok(TableSchema { name, pattern: self.pattern.clone(), columns, files })
    }
}

/// Hands keys to a parser of plans. Errors call them `name`.
fn read<T>(
    keys: &toml::Table,
    name: &str,
    parse: impl FnOnce(&Table<'_>) -> Result<T, PlanError>,
) -> Result<T, PlanError> {
    let text = toml::to_string(keys).map_err(|error| Source("").error(0, error))?;
    let document =
        DeTable::parse(&text).map_err(|error| Source(&text).error(0, error.message()))?;
    parse(&Table::root(Source(&text), name, &document))
}
