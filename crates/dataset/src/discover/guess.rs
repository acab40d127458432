//! Chooses the type of each column, and says why a column that looks like another type stays text.

use std::collections::BTreeSet;

use cortado_engine::sql::FileTable;
use cortado_engine::{ColumnSchema, Format, TableSchema, Type};
use cortado_protocol::Rules;

use super::columns::{Column, Contents};
use super::given::{Given, Wanted};
use super::numbers::Numbers;
use super::times;
use super::witnesses::is_uuid;
use crate::Error;
use crate::sniff::numbers::{self, SPELLINGS, Spelling};
use crate::sniff::sample::{Findings, Value};

/// Most different words among numbers or times that a warning names.
const STRAY_WORDS: usize = 3;

/// The names and types of all columns.
pub(super) struct Guess {
    pub(super) columns: Vec<(String, toml::Value)>,
    /// Whether more rows may give other types, even if no value contradicts these.
    pub(super) is_in_doubt: bool,
}

/// Guesses the types that are not given. The table gets the spelling and the units of its numbers.
///
/// # Errors
/// If the user says that a column has numbers or times, and they can be read in two ways.
pub(super) fn types(
    table: &mut TableSchema,
    contents: &Contents,
    given: &Given<'_>,
    found: &mut Findings,
) -> Result<Guess, Error> {
    let (reader, columns) = (any_number()?, contents.columns.all());
    let (spellings, has_rules_3) = (spellings(table), table.files.rules >= Rules::V3);
    let as_numbers = |column: &Column| {
        let notation = (table.files.unit_of(&column.name), &spellings[..]);
        let numbers = Numbers::of(column.values(), &reader, notation)?;
        let is_number = given.of(&column.name).map_or_else(
            || !numbers.are_codes() && (!column.is_quoted || numbers.are_amounts()),
            Wanted::is_number,
        );
        (is_number && spellings.iter().any(|of| numbers.fit(*of))).then_some(numbers)
    };
    let mut numbers: Vec<_> = columns.iter().map(as_numbers).collect();
    for (Column { name, has_text_cells, .. }, numbers) in columns.iter().zip(&mut numbers) {
        if numbers.take_if(|_| *has_text_cells && given.of(name).is_none()).is_some() {
            found.warnings.push(format!("column '{name}' is text, as the workbook says; --types '{name}=numeric' reads numbers"));
        }
    }
    let is_said = has_separators(table);
    let spelling = spelling(table, &reader, &numbers, found);
    if let Some(spelling) = spelling.filter(|_| !is_said) {
        found.warnings.extend(borrowed_separators((table, spelling), columns, &numbers));
    }
    let said = std::mem::take(&mut table.files.units);
    let mut chooser = Chooser {
        reader: &reader,
        spelling,
        is_in_doubt: spelling.is_none(),
        has_rules_3,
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
            if contents.has_sheets && unit == "%" {
                chooser.warnings.push(format!(
                    "column '{name}' has percentages, so 7% is read as 7, not as 0.07"
                ));
            }
            table.files.units.push((name.clone(), unit.clone()));
        }
        let is_open = given.of(name).is_none() && column.declared.is_none();
        let mut keys = if has_rules_3 {
            chooser.nulls(column, &choice, &mut found.words)
        } else {
            toml::Table::new()
        };
        let is_unseen = column.values().next().is_none();
        let is_empty = is_unseen && column.markers.is_empty() && !column.has_empty_texts;
        chooser.is_in_doubt |= given.of(name) == Some(&Wanted::Decimal(None));
        if is_open && !contents.is_whole && (is_unseen || !choice.is_text()) {
            keys.insert("guessed".to_owned(), true.into());
        } else if is_open && is_empty && has_rules_3 {
            keys.insert("empty".to_owned(), true.into());
        }
        types.push((name.clone(), choice.described(keys)));
    }
    Ok(Guess { columns: types, is_in_doubt: chooser.is_in_doubt })
}

/// Whether the options say how numbers are written.
fn has_separators(table: &TableSchema) -> bool {
    table.files.decimal_separator.is_some() || table.files.thousands_separator.is_some()
}

/// The warning if other columns give a column separators that are unusual beside the delimiter. Versions and lists can
/// cause that.
fn borrowed_separators(
    (table, (point, _)): (&TableSchema, Spelling),
    columns: &[Column],
    numbers: &[Option<Numbers<'_>>],
) -> Option<String> {
    let has_semicolons = table.files.dialect().delimiter == b';';
    let has_commas = numbers.iter().flatten().any(|of| of.examples.concat().contains(&b','));
    let is_unusual = |value: &&[u8]| match point {
        b',' => !(has_semicolons && has_commas),
        _ => has_semicolons && value.contains(&b','),
    };
    let (name, value) = columns.iter().zip(numbers).find_map(|(column, of)| {
        Some((&column.name, of.as_ref()?.in_doubt().filter(is_unusual)?))
    })?;
    Some(format!(
        "column '{name}' has {}, which is read with {} because of other columns; say --read \
         decimal_separator=. or --read decimal_separator=,",
        String::from_utf8_lossy(value),
        if value.contains(&point) { "decimals" } else { "thousands" }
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
    format: Option<toml::Value>,
    is_number: bool,
}

impl From<Type> for Choice {
    fn from(ty: Type) -> Self {
        Self { name: ty.to_string(), format: None, is_number: ty.is_number() }
    }
}

impl Choice {
    fn is_text(&self) -> bool {
        self.name == Type::Text.to_string()
    }

    /// As a column of a [`FileTable`], with these further keys.
    fn described(self, mut keys: toml::Table) -> toml::Value {
        let ty = toml::Value::from(format!("{}?", self.name));
        keys.extend(self.format.map(|format| ("format".to_owned(), format)));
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
    is_in_doubt: bool,
    has_rules_3: bool,
    warnings: &'c mut Vec<String>,
}

impl Chooser<'_> {
    /// The key with the words that are null in a column, if it needs one.
    fn nulls(&mut self, column: &Column, choice: &Choice, words: &mut Vec<String>) -> toml::Table {
        let (name, mut nulls) = (
            &column.name,
            Vec::from_iter(column.markers.iter().copied().filter(|_| !choice.is_text())),
        );
        words.extend(nulls.iter().map(|null| format!("{null} in '{name}' is null")));
        if column.may_have_nan && column.declared == Some(Type::Float) && choice.is_number {
            self.warnings.push(format!("any NaN in the column '{name}' is read as null"));
            nulls.push("NaN");
        }
        toml::Table::from_iter((!nulls.is_empty()).then(|| ("null".to_owned(), nulls.into())))
    }

    fn guess(&mut self, column: &Column, numbers: Option<&Numbers<'_>>) -> Choice {
        let guessed = match (column.declared, numbers) {
            (Some(ty), _) => Ok(ty.into()),
            (None, Some(numbers)) => self.of_numbers(numbers).map(Choice::from),
            (None, None) => self.of_others(column),
        };
        let guessed = guessed.and_then(|choice| {
            match self.has_rules_3 || choice.is_text() || column.markers.is_empty() {
                true => Ok(choice),
                false => Err(null_advice(column.markers.iter().copied(), "other values")),
            }
        });
        let name = &column.name;
        if column.has_decimals && column.declared == Some(Type::Float) {
            self.warnings.push(format!(
                "column '{name}' has floats in some files, so its decimals in others keep 15 digits; --types \
                 '{name}=decimal(38, SCALE)' reads all as decimals"
            ));
        }
        if let Ok(Choice { name: ty, format: Some(toml::Value::String(format)), .. }) = &guessed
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
    fn of_numbers(&mut self, numbers: &Numbers<'_>) -> Result<Type, String> {
        if !numbers.add_up() {
            let mut units = Vec::from_iter(numbers.units.iter().map(|unit| format!("in {unit}")));
            units.extend((units.len() == 1).then(|| "without a unit".to_owned()));
            return Err(format!("has numbers {}, which do not add up", units.join(" and ")));
        }
        let spelling = self.spelling_of(numbers)?;
        let ty = numbers.ty(spelling.0);
        self.is_in_doubt |= ty != Type::Float && numbers.has_computed(spelling.0);
        match ty {
            Type::Numeric(_) if self.has_rules_3 => Ok(ty),
            Type::Text | Type::Numeric(_) if numbers.scale(spelling.0) > 0 => Err(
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
    fn of_others(&mut self, column: &Column) -> Result<Choice, String> {
        if column.values().next().is_none() {
            Ok(Type::Text.into())
        } else if column.values().all(is_bool) && !column.is_quoted {
            Ok(Type::Bool.into())
        } else if column.values().all(is_uuid) {
            Ok(Type::Uuid.into())
        } else if let Some(choice) = of_times(column).inspect_err(|_| self.is_in_doubt = true)? {
            Ok(choice)
        } else if column.values().all(times::is_time) {
            self.is_in_doubt = true;
            if let Some(all) = times::find_mixed(column.values()).filter(|_| self.has_rules_3) {
                let ty = if all.iter().all(|of| of.ty == Type::Date) {
                    Type::Date
                } else {
                    Type::Timestamp
                };
                let formats = Vec::from_iter(all.iter().filter_map(|of| of.format.clone()));
                return Ok(Choice { format: Some(formats.into()), ..ty.into() });
            }

            Err("has times in several spellings; read their files one by one, or convert them in the query".to_owned())
        } else if column.has_text_cells
            && column.values().all(|value| !value.iter().any(u8::is_ascii_alphabetic))
        {
            Ok(Type::Text.into())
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
        if words.iter().any(|word| is_bool(word.as_bytes())) {
            return None;
        }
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
        Some(null_advice(words.iter().map(|word| &**word), what))
    }

    /// Takes from the values what a given type leaves open.
    fn complete(
        &mut self,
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
            Wanted::Decimal(None)
                if self.has_rules_3
                    && numbers
                        .zip(point)
                        .map_or(column.declared == Some(Type::Float), |(of, point)| {
                            !of.fit_decimals(point)
                        }) =>
            {
                Type::Numeric(0).into()
            }
            Wanted::Decimal(None) => Type::Decimal(match (column.declared, numbers.zip(point)) {
                (Some(Type::Decimal(scale)), _) => scale,
                (_, Some((numbers, point))) => numbers.scale(point),
                _ => 2,
            })
            .into(),
            Wanted::Time(Type::LocalTimestamp, format) => {
                self.warnings.push(format!(
                    "'{}' is read as instants in UTC; for local times, cast it to timestamp \
                     without time zone",
                    column.name
                ));
                self.complete(&Wanted::Time(Type::Timestamp, format.clone()), column, numbers)?
            }
            Wanted::Time(ty, format) => {
                let format = match format {
                    Some(format) => Some(format.as_str().into()),
                    None => of_times(column)?.and_then(|choice| choice.format),
                };
                Choice { format, ..(*ty).into() }
            }
        })
    }
}

fn is_bool(value: &[u8]) -> bool {
    value.eq_ignore_ascii_case(b"true") || value.eq_ignore_ascii_case(b"false")
}

/// Says how some words become null. Empty fields stay null with it.
fn null_advice<'w>(words: impl Iterator<Item = &'w str>, among: &str) -> String {
    // A string of JSON is one of TOML, and never stands in the single quotes that the shell needs.
    let words =
        Vec::from_iter(words.map(|word| serde_json::Value::from(word).to_string())).join(", ");
    let quoted = words.replace('\'', r"\u0027");
    format!(
        "has [{words}] among {among}; if that means no value, say --read 'null=[\"\", {quoted}]'"
    )
}

/// The type of a column of dates or timestamps. Fails if day and month can't be told apart.
fn of_times(column: &Column) -> Result<Option<Choice>, String> {
    match times::find(column.values())[..] {
        [] => Ok(None),
        [only] => {
            Ok(Some(Choice { format: only.format.clone().map(Into::into), ..only.ty.into() }))
        }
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
