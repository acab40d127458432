//! Chooses the type of each column, and says why a column that looks like another type stays text.

use std::collections::BTreeSet;

use cortado_engine::sql::FileTable;
use cortado_engine::{ColumnSchema, Format, TableSchema, Type};

use super::columns::{Column, Contents};
use super::given::{Given, Wanted};
use super::numbers::Numbers;
use super::times;
use crate::Error;
use crate::sniff::numbers::{self, SPELLINGS, Spelling};
use crate::sniff::sample::{Findings, Value};

/// Most different words among numbers or times that a warning names.
const STRAY_WORDS: usize = 3;

/// The names and types of all columns. The table gets the spelling and the units of its numbers.
///
/// # Errors
/// If the user says that a column has numbers or times, and they can be read in two ways.
pub(super) fn types(
    table: &mut TableSchema,
    contents: &Contents,
    given: &Given<'_>,
    found: &mut Findings,
) -> Result<Vec<(String, toml::Value)>, Error> {
    let (reader, columns) = (any_number()?, contents.columns.all());
    let spellings = spellings(table);
    let as_numbers = |column: &Column| {
        let notation = (table.files.unit_of(&column.name), &spellings[..]);
        let numbers = Numbers::of(column.values(), &reader, notation)?;
        let is_number = given.of(&column.name).map_or_else(
            || !numbers.are_codes() && (!column.is_quoted || numbers.are_amounts()),
            Wanted::is_number,
        );
        (is_number && spellings.iter().any(|of| numbers.fit(*of))).then_some(numbers)
    };
    let numbers: Vec<_> = columns.iter().map(as_numbers).collect();
    let is_said = has_separators(table);
    let spelling = spelling(table, &reader, &numbers, found);
    if !is_said && spelling.is_some_and(|(_, thousands)| thousands == Some('.')) {
        found.warnings.extend(doubtful_thousands(columns, &numbers));
    }
    let said = std::mem::take(&mut table.files.units);
    let mut chooser = Chooser {
        reader: &reader,
        spelling,
        is_whole: contents.is_whole,
        warnings: &mut found.warnings,
    };
    let mut types = Vec::new();
    for (column, numbers) in columns.iter().zip(&numbers) {
        let name = &column.name;
        let choice = match given.of(name) {
            Some(wanted) => chooser.complete(wanted, column, numbers.as_ref()).map_err(|why| {
                Error::BadInput(format!("table {}: column '{name}' {why}", table.name))
            })?,
            None => chooser.guess(column, numbers.as_ref()),
        };
        let said = said.iter().rfind(|(of, _)| of == name).map(|(_, unit)| unit);
        let unit = said.or_else(|| numbers.as_ref()?.units.first()).filter(|_| choice.is_number);
        if let Some(unit) = unit.filter(|unit| !unit.is_empty()) {
            found.words.push(format!("'{name}' in {unit}"));
            table.files.units.push((name.clone(), unit.clone()));
        }
        let is_guessed =
            given.of(name).is_none() && column.declared.is_none() && !contents.is_whole;
        types.push((name.clone(), choice.described(is_guessed)));
    }
    Ok(types)
}

/// Whether the options say how numbers are written.
fn has_separators(table: &TableSchema) -> bool {
    table.files.decimal_separator.is_some() || table.files.thousands_separator.is_some()
}

/// The warning if points are taken for thousands without any decimal comma. A column of versions can cause that.
fn doubtful_thousands(columns: &[Column], numbers: &[Option<Numbers<'_>>]) -> Option<String> {
    if numbers.iter().flatten().any(|of| of.examples.concat().contains(&b',')) {
        return None;
    }
    let (name, value) = columns
        .iter()
        .zip(numbers)
        .find_map(|(column, of)| Some((&column.name, of.as_ref()?.in_doubt()?)))?;
    Some(format!(
        "column '{name}' has {}, whose point is read as thousands; say --read \
         decimal_separator=. or --read decimal_separator=,",
        String::from_utf8_lossy(value)
    ))
}

/// A column that reads any number.
fn any_number() -> Result<ColumnSchema, Error> {
    let columns = vec![("number".to_owned(), "float64".into())];
    let table = FileTable { pattern: "*".to_owned(), columns, ..FileTable::default() };
    Ok(table.schema(&[0]).map_err(Error::BadInput)?.columns.remove(0))
}

/// The spellings that the numbers of a table may have.
fn spellings(table: &TableSchema) -> Vec<Spelling> {
    let said = table.files.thousands_separator.into_iter();
    match table.files.format.unwrap_or_default() {
        Format::Csv => {
            said.flat_map(|of| [(b'.', Some(of)), (b',', Some(of))]).chain(SPELLINGS).collect()
        }
        Format::Ndjson | Format::Parquet => vec![SPELLINGS[0]],
    }
}

/// Gives a table the spelling of its numbers; `None` if there are two.
fn spelling(
    table: &mut TableSchema,
    reader: &ColumnSchema,
    columns: &[Option<Numbers<'_>>],
    found: &mut Findings,
) -> Option<Spelling> {
    if table.files.is_converted() {
        return Some(SPELLINGS[0]);
    }
    let examples = columns.iter().flatten().flat_map(|numbers| &numbers.examples);
    let values = examples.map(|text| Value { column: reader, text: text.into(), file: "" });
    let by_currency = || {
        let (spelling, mut all) = ((b'.', Some(',')), columns.iter().flatten());
        let agrees = |of: &Numbers<'_>| {
            of.fit(spelling) && (of.in_doubt().is_none() || of.are_whole_dollars_or_pounds())
        };
        (!has_separators(table) && table.files.dialect().delimiter == b',' && all.all(agrees))
            .then_some(spelling)
    };
    let spelling = numbers::find(table, &values.collect::<Vec<_>>()).ok().or_else(by_currency)?;
    numbers::adopt(table, spelling, false, found);
    Some(spelling)
}

/// The type of a column, as a plan spells it.
struct Choice {
    name: String,
    format: Option<String>,
    is_number: bool,
}

impl From<Type> for Choice {
    fn from(ty: Type) -> Self {
        let is_number = matches!(ty, Type::Int | Type::Decimal(_) | Type::Float);
        Self { name: ty.to_string(), format: None, is_number }
    }
}

impl Choice {
    /// As a column of a [`FileTable`]. A type `is_guessed` unless it is known to hold all values.
    fn described(self, is_guessed: bool) -> toml::Value {
        let ty = toml::Value::from(format!("{}?", self.name));
        let is_guessed = is_guessed && self.name != Type::Text.to_string();
        let mut keys = toml::Table::new();
        keys.extend(self.format.map(|format| ("format".to_owned(), format.into())));
        keys.extend(is_guessed.then(|| ("guessed".to_owned(), true.into())));
        if keys.is_empty() {
            return ty;
        }
        keys.insert("type".to_owned(), ty);
        keys.into()
    }
}

struct Chooser<'c> {
    /// A column that reads any number.
    reader: &'c ColumnSchema,
    /// That of the table's numbers; `None` if they leave it open.
    spelling: Option<Spelling>,
    is_whole: bool,
    warnings: &'c mut Vec<String>,
}

impl Chooser<'_> {
    fn guess(&mut self, column: &Column, numbers: Option<&Numbers<'_>>) -> Choice {
        let guessed = match (column.declared, numbers) {
            (Some(ty), _) => Ok(ty.into()),
            (None, Some(numbers)) => self.of_numbers(numbers).map(Choice::from),
            (None, None) => self.of_others(column),
        };
        let name = &column.name;
        if column.has_decimals && column.declared == Some(Type::Float) {
            self.warnings.push(format!(
                "column '{name}' has floats in some files, so its decimals in others keep 15 digits; --types \
                 '{name}=decimal(38, SCALE)' reads all as decimals"
            ));
        }
        if let Ok(Choice { name: ty, format: Some(format), .. }) = &guessed
            && format.contains("%y")
        {
            self.warnings.push(format!(
                "column '{name}' has years of two digits, which are read as 1969 to 2068; --types \
                 '{name}={ty}({format})' ends this warning"
            ));
        }
        guessed.unwrap_or_else(|why| {
            self.warnings.push(format!("column '{}' is text, because it {why}", column.name));
            Type::Text.into()
        })
    }

    /// Fails with the reason why the numbers stay text.
    fn of_numbers(&self, numbers: &Numbers<'_>) -> Result<Type, String> {
        if !numbers.add_up() {
            let mut units = Vec::from_iter(numbers.units.iter().map(|unit| format!("in {unit}")));
            units.extend((units.len() == 1).then(|| "without a unit".to_owned()));
            return Err(format!("has numbers {}, which do not add up", units.join(" and ")));
        }
        let spelling = self.spelling_of(numbers)?;
        match numbers.ty(spelling.0, self.is_whole) {
            Type::Text if numbers.scale(spelling.0) > 0 => Err(
                "has numbers that need more than 38 digits together; a cast to double rounds them"
                    .to_owned(),
            ),
            ty => Ok(ty),
        }
    }

    fn spelling_of(&self, numbers: &Numbers<'_>) -> Result<Spelling, String> {
        const ADVICE: &str = "say --read decimal_separator=. or --read decimal_separator=,";
        let spelling = self.spelling.unwrap_or(SPELLINGS[0]);
        if let Some(value) = numbers.in_doubt().filter(|_| self.spelling.is_none()) {
            let value = String::from_utf8_lossy(value);
            return Err(format!("has {value}, which may have decimals or thousands; {ADVICE}"));
        }
        match numbers.fit(spelling) {
            true => Ok(spelling),
            false => Err(format!("has other separators than the other numbers; {ADVICE}")),
        }
    }

    /// Fails with the reason why the column stays text, if the user may not expect that.
    fn of_others(&self, column: &Column) -> Result<Choice, String> {
        let is_bool = |value: &[u8]| {
            value.eq_ignore_ascii_case(b"true") || value.eq_ignore_ascii_case(b"false")
        };
        // Other spellings would come out changed.
        let is_uuid = |value: &[u8]| {
            let is_usual = value.len() == 36 && !value.iter().any(u8::is_ascii_uppercase);
            is_usual && uuid::Uuid::try_parse_ascii(value).is_ok()
        };
        if column.values().next().is_none() {
            Ok(Type::Text.into())
        } else if column.values().all(is_bool) && !column.is_quoted {
            Ok(Type::Bool.into())
        } else if column.values().all(is_uuid) {
            Ok(Type::Uuid.into())
        } else if let Some(choice) = of_times(column)? {
            Ok(choice)
        } else if column.values().all(times::is_time) {
            Err("has times in several spellings; read their files one by one, or convert them in the query".to_owned())
        } else {
            self.stray_words(column).map_or(Ok(Type::Text.into()), Err)
        }
    }

    /// The reason, if only a few words or blanks keep a column from having numbers or times.
    fn stray_words(&self, column: &Column) -> Option<String> {
        let spelling = [self.spelling.unwrap_or(SPELLINGS[0])];
        // Words may have digits, as `#DIV/0!` and `about 12` do.
        let is_value = |value: &&[u8]| {
            let value = value.trim_ascii();
            value.iter().any(u8::is_ascii_digit)
                && (!value.iter().any(u8::is_ascii_alphabetic)
                    || times::is_time(value)
                    || Numbers::of(std::iter::once(value), self.reader, (None, &spelling))
                        .is_some())
        };
        let mut words = BTreeSet::new();
        for word in column.values().filter(|value| !is_value(value)) {
            words.insert(String::from_utf8_lossy(word.trim_ascii()));
            if words.len() > STRAY_WORDS {
                return None;
            }
        }
        words.remove("");
        let others = column.values().filter(is_value).map(<[u8]>::trim_ascii);
        others.clone().next()?;
        let what = match Numbers::of(others.clone(), self.reader, (None, &spelling)) {
            Some(numbers) if numbers.are_codes() || column.is_quoted => return None,
            Some(_) => "numbers",
            None if times::find(others).is_empty() => return None,
            None => "times",
        };
        if words.is_empty() {
            return Some(format!("has blanks beside {what}; --read trim=true removes them"));
        }
        let words = toml::Value::from(Vec::from_iter(words.iter().map(|word| &**word)));
        Some(format!("has {words} among {what}; if that means no value, say --read 'null={words}'"))
    }

    /// Takes from the values what a given type leaves open.
    fn complete(
        &self,
        wanted: &Wanted,
        column: &Column,
        numbers: Option<&Numbers<'_>>,
    ) -> Result<Choice, String> {
        let point = numbers.map(|numbers| self.spelling_of(numbers)).transpose()?.map(|of| of.0);
        Ok(match wanted {
            Wanted::Plain(ty) => (*ty).into(),
            Wanted::Decimal(Some(size)) => {
                Choice { name: format!("decimal({size})"), ..Type::Decimal(0).into() }
            }
            Wanted::Decimal(None) => Type::Decimal(match (column.declared, numbers.zip(point)) {
                (Some(Type::Decimal(scale)), _) => scale,
                (_, Some((numbers, point))) => numbers.scale(point),
                _ => 2,
            })
            .into(),
            Wanted::Time(ty, format) => {
                let format = match format {
                    Some(format) => Some(format.clone()),
                    None => of_times(column)?.and_then(|choice| choice.format),
                };
                Choice { format, ..(*ty).into() }
            }
        })
    }
}

/// The type of a column of dates or timestamps. Fails if day and month can't be told apart.
fn of_times(column: &Column) -> Result<Option<Choice>, String> {
    match times::find(column.values())[..] {
        [] => Ok(None),
        [only] => Ok(Some(Choice { format: only.format.clone(), ..only.ty.into() })),
        [one, other, ..] => {
            let example = String::from_utf8_lossy(column.values().next().unwrap_or_default());
            let [one, other] = [one, other].map(|of| {
                let format = of.format.as_deref().unwrap_or_default();
                format!("--types '{}={}({format})'", column.name, of.ty)
            });
            Err(format!(
                "has {example}, whose parts can be read in more than one order; say {one} or {other}"
            ))
        }
    }
}
