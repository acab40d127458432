//! Parses the tables of a plan.

use std::sync::Arc;

use cortado_protocol::limits::TABLES;
use cortado_types::decimal::{self, MAX_DIGITS};
use cortado_types::number::Spelling;
use cortado_types::time_format::{FormatError, TimeFormat};
use cortado_types::{ColumnType, Type, float};
use jiff::tz::TimeZone;

use super::document::{PlanError, Table, Value};
use super::files::{self, FileOptions};
use super::layout::{Filler, HeaderError, Layout, is_like};
use super::pattern::FilePattern;

/// Most columns of a table in a TOML plan.
const COLUMNS: usize = 64;

/// A table: files of one kind, and their needed columns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableSchema {
    /// Its name in the plan.
    pub name: String,
    /// Pattern of its files below the dataset's directory; see [`TableSchema::matches`].
    pub pattern: String,
    /// The needed columns, in the order of the text.
    pub columns: Vec<ColumnSchema>,
    /// What is said about its files.
    pub files: FileOptions,
}

/// A needed column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColumnSchema {
    /// Its name in headers.
    pub name: String,
    /// Its type.
    pub ty: ColumnType,
    /// Most digits of a decimal.
    pub(crate) digits: u8,
    /// How times are written.
    pub(crate) time: TimeFormat,
    /// Where times without an offset were written; UTC if it is not said.
    pub(crate) zone: Option<TimeZone>,
    /// Whether the type was guessed from values. Then a value that the type would change does not fit.
    pub is_guessed: bool,
    /// The words that mean null in this column only, which has no texts.
    pub(crate) nulls: Vec<String>,
    /// Whether blanks around its values do not count, although they do in other columns.
    pub(crate) trims: bool,
    /// How its numbers are written, if that differs from the table.
    spelling: Option<Spelling>,
}

impl ColumnSchema {
    /// How its numbers are written in files with these options.
    #[must_use]
    pub fn spelling(&self, files: &FileOptions) -> Spelling {
        let usual = files.spelling();
        self.spelling.map_or(usual, |own| Spelling { has_dash: usual.has_dash, ..own })
    }

    /// A number with these separators, as one that differs wherever the values do; `None` if the column
    /// is not numeric, or the text is no number of its type.
    #[must_use]
    pub fn number(&self, text: &[u8], decimal: u8, thousands: Option<char>) -> Option<i128> {
        let spelling = Spelling { decimal, thousands, is_lenient: true, has_dash: true };
        match self.ty.ty.scale() {
            Some(scale) => decimal::parse(text, scale, self.digits, spelling).ok(),
            None if self.is_numeric() => float::parse(text, spelling).ok().map(i128::from),
            None => None,
        }
    }

    /// The float nearest to what [`ColumnSchema::number`] gave.
    #[must_use]
    pub fn approximate(&self, number: i128) -> f64 {
        self.ty
            .ty
            .scale()
            .map_or_else(|| float::unpack(number as i64), |scale| float::nearest(number, scale))
    }

    /// Whether the plan says how its times are written.
    #[must_use]
    pub fn has_format(&self) -> bool {
        self.time != TimeFormat::Iso
    }

    /// Whether the plan says where its times were written.
    #[must_use]
    pub fn has_zone(&self) -> bool {
        self.zone.is_some()
    }

    /// Whether this is its name in a header, apart from case, blanks and underscores.
    #[must_use]
    pub fn is_called(&self, name: &str) -> bool {
        is_like(&self.name, name)
    }

    /// Whether its values are numbers.
    #[must_use]
    pub fn is_numeric(&self) -> bool {
        self.ty.ty.is_number()
    }
}

impl TableSchema {
    /// Finds all columns in the header of a file. The empty header of an empty file is accepted.
    ///
    /// # Errors
    /// If a column is missing or occurs twice.
    pub fn bind(&self, header: &[String]) -> Result<Layout, HeaderError> {
        self.layout(&header.into(), |_| None)
    }

    /// Like [`TableSchema::bind`], for the file with this path below the dataset. Its folders may stand in for
    /// columns, and it may lack those that can be null.
    ///
    /// # Errors
    /// If another column is missing, if the file has none of the columns of a plan, or if one occurs twice.
    pub fn bind_file(&self, path: &str, header: &Arc<[String]>) -> Result<Layout, HeaderError> {
        let checks = self.files.rules.checks_files();
        let layout = self.layout(header, |column| {
            let filler = self.filler(path, column);
            (checks && (column.ty.nullable || filler != Filler::Absent)).then_some(filler)
        })?;
        let has_none = layout.columns().is_empty() && layout.absent().next().is_some();
        if has_none && !self.files.is_discovered() {
            return self.bind(header);
        }
        Ok(layout)
    }

    fn layout(
        &self,
        header: &Arc<[String]>,
        filler: impl Fn(&ColumnSchema) -> Option<Filler>,
    ) -> Result<Layout, HeaderError> {
        let names: Vec<_> = self.columns.iter().map(|column| column.name.as_str()).collect();
        let has_ends = self.files.checks_csv();
        let known = self.files.discovered.as_deref().unwrap_or_default();
        Layout::bind((&names, known), (header, has_ends), |index| filler(&self.columns[index]))
    }

    /// What a column has in a file that lacks it.
    #[must_use]
    pub fn filler(&self, path: &str, column: &ColumnSchema) -> Filler {
        match self.files.rules.checks_files() {
            true => Filler::of_folders(path, &column.name),
            false => Filler::Absent,
        }
    }

    /// The pattern of its files.
    #[must_use]
    pub fn file_pattern(&self) -> FilePattern {
        FilePattern::new(&self.pattern, self.files.rules)
    }

    /// Whether a path below the dataset's directory (parts separated by `/`) matches its [`FilePattern`].
    #[must_use]
    pub fn matches(&self, path: &str) -> bool {
        self.file_pattern().matches(path)
    }
}

const TYPES: &str = "int, decimal, decimal(SCALE), decimal(DIGITS, SCALE), float64, bool, uuid, \
                     text, date or timestamp, with '?' if it may be empty";

/// Reads the tables; `sniffed` and `given` have a table of options for some of them.
pub fn parse(
    value: &Value<'_>,
    sniffed: Option<&Value<'_>>,
    given: Option<&Value<'_>>,
) -> Result<Vec<TableSchema>, PlanError> {
    let sniffed = sniffed.map(Value::table).transpose()?;
    let given = given.map(Value::table).transpose()?;
    let mut keys = vec!["files", "columns"];
    keys.extend(files::KEYS);
    let mut tables = Vec::new();
    for (name, table) in value.table()?.entries() {
        let table = table.table()?;
        table.only(&keys)?;
        let sniffed = options_of(&name.text, sniffed.as_ref())?;
        let given = options_of(&name.text, given.as_ref())?;
        let files = FileOptions::parse(&table, sniffed.as_ref(), given.as_ref())?;
        let pattern = table.required("files")?;
        let columns_value = table.required("columns")?;
        let columns = columns_value.table()?;
        let columns: Vec<_> = columns
            .entries()
            .map(|(name, value)| column(name.text.clone(), value, &["type", "format", "zone"]))
            .collect::<Result<_, _>>()?;
        if columns.is_empty() || columns.len() > COLUMNS {
            return Err(columns_value.error(format!("a table has 1 to {COLUMNS} columns")));
        }
        let is_numeric =
            |name: &str| columns.iter().any(|column| column.name == name && column.is_numeric());
        if let Some((name, _)) = files.units.iter().find(|(name, _)| !is_numeric(name)) {
            return Err(columns_value
                .error(format!("'units' names '{name}', which is no column of numbers")));
        }
        let path = pattern.text()?.text;
        check_pattern(&path).map_err(|error| pattern.error(error))?;
        tables.push(TableSchema { name: name.text.clone(), pattern: path, columns, files });
    }
    if tables.is_empty() || tables.len() > TABLES {
        return Err(value.error(format!("a plan has 1 to {TABLES} tables")));
    }
    let names: Vec<_> = tables.iter().map(|table| table.name.as_str()).collect();
    for section in [sniffed, given].into_iter().flatten() {
        section.only(&names)?;
    }
    Ok(tables)
}

/// A pattern that names nothing below the dataset's directory.
#[derive(Debug, thiserror::Error)]
#[error("'{0}' is no file pattern; expected a path below the dataset such as 'sales/*.csv'")]
pub(super) struct BadPattern<'p>(&'p str);

/// Refuses a pattern that leaves the dataset's directory.
pub(super) fn check_pattern(path: &str) -> Result<(), BadPattern<'_>> {
    if path.is_empty() || path.starts_with('/') || path.split('/').any(|part| part == "..") {
        return Err(BadPattern(path));
    }
    Ok(())
}

/// What a section says about the files of a table.
fn options_of<'a>(
    table: &str,
    section: Option<&Table<'a>>,
) -> Result<Option<Table<'a>>, PlanError> {
    let options = section.and_then(|section| section.optional(table));
    options.map(|options| options.table()).transpose()
}

/// Reads a column: its type, or a table with some of these keys.
pub(super) fn column(
    name: String,
    value: &Value<'_>,
    keys: &[&str],
) -> Result<ColumnSchema, PlanError> {
    let (mut is_guessed, mut trims, mut nulls, mut spelling) = (false, false, Vec::new(), None);
    let (ty_value, format, zone) = if value.is_table() {
        let table = value.table()?;
        table.only(keys)?;
        is_guessed = table.optional("guessed").map_or(Ok(false), |guessed| guessed.truth())?;
        trims = table.optional("trim").map_or(Ok(false), |trim| trim.truth())?;
        nulls = table.optional("null").as_ref().map_or(Ok(nulls), files::null_words)?;
        if let Some(point) = table.optional("point") {
            let decimal = files::decimal_separator(&point)?;
            let thousands = files::thousands_separator(&table.required("thousands")?)?;
            spelling = Some(Spelling { decimal, thousands, is_lenient: true, has_dash: true });
        }
        (table.required("type")?, table.optional("format"), table.optional("zone"))
    } else {
        (value.clone(), None, None)
    };
    let text = ty_value.text()?.text;
    let is_of_sql = keys.contains(&"guessed");
    let (ty, digits) = ColumnType::parse(&text)
        .filter(|(parsed, _)| is_of_sql || !parsed.ty.is_numeric())
        .ok_or_else(|| ty_value.error(format!("'{text}' is no type; expected {TYPES}")))?;
    let time = match format {
        None => TimeFormat::Iso,
        Some(format) if matches!(ty.ty, Type::Timestamp | Type::Date) => {
            let parse = |text: &str| {
                TimeFormat::parse(text, ty.ty == Type::Date)
                    .map_err(|message| format.error(message))
            };
            match format.text() {
                Err(_) if is_of_sql => {
                    let all = format.texts()?.into_iter().map(|spelled| parse(&spelled.text));
                    TimeFormat::Any(
                        std::iter::once(Ok(TimeFormat::Iso))
                            .chain(all)
                            .collect::<Result<_, _>>()?,
                    )
                }
                one => parse(&one?.text)?,
            }
        }
        Some(format) => {
            return Err(format.error(format!("a column of type {} has no format", ty.ty)));
        }
    };
    let zone = match zone {
        None => None,
        Some(zone) if ty.ty != Type::Timestamp => {
            return Err(zone.error(FormatError::ZoneWithoutLocalTime));
        }
        Some(zone) => Some(time.zone(&zone.text()?.text).map_err(|message| zone.error(message))?),
    };
    let digits = digits.unwrap_or(MAX_DIGITS);
    Ok(ColumnSchema { name, ty, digits, time, zone, is_guessed, nulls, trims, spelling })
}

#[cfg(test)]
mod tests {
    use cortado_protocol::Rules;

    use super::FilePattern;

    #[test]
    fn patterns_stay_within_a_folder() {
        for (pattern, path, expected) in [
            ("sales/*.csv", "sales/2024.csv", true),
            ("sales/*.csv", "sales/a/b.csv", false),
            ("sales/*.csv", "sales/a.csv.bak", false),
            ("*/*.csv", "a/b.csv", true),
            ("*", "a/b", false),
            ("s?les.csv", "sales.csv", true),
            ("a/?.csv", "a//.csv", false),
            ("**", "abc", true),
            ("a*b*c", "aXbYbZc", true),
            ("a*b*c", "aXbYbZ", false),
            ("", "", true),
        ] {
            for rules in [Rules::V1, Rules::V2] {
                assert_eq!(
                    FilePattern::new(pattern, rules).matches(path),
                    expected,
                    "{pattern} {path}"
                );
            }
        }
    }
}
