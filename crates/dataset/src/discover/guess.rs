//! Chooses the type of each column, and says why a column that looks like another type stays text.

use std::collections::BTreeSet;

use cortado_engine::sql::FileTable;
use cortado_engine::{ColumnSchema, TableSchema, Type, is_code};
use cortado_protocol::Rules;

use super::columns::{Column, Contents};
use super::given::{Given, Wanted};
use super::numbers::Numbers;
use super::separators::{Separators, spellings};
use super::witnesses::is_uuid;
use super::{lookalikes, times};
use crate::Error;
use crate::error::Untyped;
use crate::parquet::Shape;
use crate::sniff::numbers::Spelling;
use crate::sniff::sample::Findings;
use crate::text::is_bool;

/// Most different words among numbers or times that a warning names.
const STRAY_WORDS: usize = 3;

/// The names and types of all columns.
pub(super) struct Guess {
    pub(super) columns: Vec<(String, toml::Value)>,
    /// The columns that are texts because of a value such as `007`, each with that value.
    pub(super) codes: Vec<(String, String)>,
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
        // Writers of JSON put a whole column in quotes if a number in it is long.
        let is_meant = !column.is_quoted
            || numbers.are_amounts()
            || has_rules_3 && numbers.are_plain() && numbers.has_long(b'.');
        let is_number =
            given.of(&column.name).map_or(is_meant && !numbers.are_codes(), Wanted::is_number);
        (is_number && !numbers.fitting(&spellings).is_empty()).then_some(numbers)
    };
    let numbers = Vec::from_iter(columns.iter().map(as_numbers));
    let separators = Separators::find(table, contents, &numbers, found);
    let said = std::mem::take(&mut table.files.units);
    let mut chooser = Chooser {
        reader: &reader,
        spellings: &spellings,
        days: columns.iter().filter_map(only_day).collect(),
        is_in_doubt: separators.is_in_doubt,
        has_rules_3,
        warnings: &mut found.warnings,
    };
    let (mut types, mut codes) = (Vec::new(), Vec::new());
    for ((column, numbers), own) in columns.iter().zip(&numbers).zip(separators.columns) {
        let name = &column.name;
        if let Some(described) = of_nested(column).filter(|_| given.of(name).is_none()) {
            types.push((name.clone(), described));
            continue;
        }
        let spelled =
            numbers.as_ref().map(|numbers| own.clone().map(|(point, _)| (numbers, point)));
        let choice = match given.of(name) {
            Some(wanted) => chooser.complete(wanted, column, spelled).map_err(|why| {
                Error::BadInput(format!("table {}: column '{name}' {why}", table.name))
            })?,
            None => chooser.guess(column, spelled),
        };
        let said = said.iter().rfind(|(other, _)| other == name).map(|(_, unit)| unit);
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
        if let Some((point, thousands)) =
            own.ok().filter(|own| choice.is_number && *own != separators.usual)
        {
            keys.insert("point".to_owned(), char::from(point).to_string().into());
            keys.insert("thousands".to_owned(), String::from_iter(thousands).into());
        }
        let is_unseen = column.values().next().is_none();
        let is_empty = is_unseen && column.markers.is_empty() && !column.has_empty_texts;
        chooser.is_in_doubt |= given.of(name) == Some(&Wanted::Decimal(None));
        let digits = (is_open && choice.is_text() && numbers.is_none())
            .then(|| Numbers::of(column.values(), &reader, (None, &spellings)))
            .flatten();
        let code = column.values().find(|value| digits.is_some() && is_code(value, b'.'));
        codes.extend(code.map(|code| (name.clone(), String::from_utf8_lossy(code).into_owned())));
        if code.is_some() && has_rules_3 && column.is_folder && column.values().all(is_counter) {
            keys.insert(
                "otherwise".to_owned(),
                Choice::from(Type::Int).described(toml::Table::new()),
            );
        }
        if is_open
            && column.is_quoted
            && choice.is_number
            && numbers.as_ref().is_some_and(|numbers| !numbers.are_amounts())
        {
            // With this key, a query that needs the text gets it.
            keys.entry("null").or_insert_with(|| toml::Value::Array(Vec::new()));
        }
        let may_get_long = column.is_quoted
            && digits.is_some_and(|digits| digits.are_plain() && !digits.are_codes());
        if is_open && !contents.is_whole && (is_unseen || may_get_long || !choice.is_text()) {
            keys.insert("guessed".to_owned(), true.into());
        } else if is_open && is_empty && has_rules_3 {
            keys.insert("empty".to_owned(), true.into());
        }
        let described =
            match is_open && has_rules_3 && column.has_text_cells && choice.rewrites(column) {
                true => chooser.keep_text(name, choice, keys),
                false => choice.described(keys),
            };
        types.push((name.clone(), described));
    }
    Ok(Guess { columns: types, codes, is_in_doubt: chooser.is_in_doubt })
}

/// Whether a value may be a month, a day or an hour.
fn is_counter(value: &[u8]) -> bool {
    value.len() <= 3 && value.iter().all(u8::is_ascii_digit)
}

/// The description of a column of Parquet with lists, maps or structs. If the files disagree, it is their text.
fn of_nested(column: &Column) -> Option<toml::Value> {
    let seen_as = match Vec::from_iter(&column.shapes)[..] {
        [] | [Shape::Plain] => return None,
        [Shape::List] => Some(format!("{}[]", column.declared.unwrap_or(Type::Text))),
        [Shape::Json] => Some("jsonb".to_owned()),
        _ => None,
    };
    let keys = seen_as.map(|ty| (FileTable::AS.to_owned(), ty.into()));
    Some(Choice::from(Type::Text).described(toml::Table::from_iter(keys)))
}

/// How a column writes days, if its values leave no doubt about that.
fn only_day(column: &Column) -> Option<&'static str> {
    match times::find(column.values())[..] {
        [only] => only.day(),
        _ => None,
    }
}

/// A column that reads any number.
fn any_number() -> Result<ColumnSchema, Error> {
    let columns = vec![("number".to_owned(), "float64".into())];
    let table = FileTable { pattern: "*".to_owned(), columns, ..FileTable::default() };
    Ok(table.schema(&[0]).map_err(Error::BadInput)?.columns.remove(0))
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

    fn only_format(&self) -> Option<&str> {
        match self.format.as_ref()? {
            toml::Value::Array(formats) if formats.len() == 1 => formats[0].as_str(),
            format => format.as_str(),
        }
    }

    /// Whether results may write the values of a column otherwise than the files do.
    fn rewrites(&self, column: &Column) -> bool {
        let is_iso_date = |value: &[u8]| matches!(value, [_, _, _, _, b'-', _, _, b'-', _, _]);
        !self.is_text() && !column.values().all(|value| is_iso_date(value) || is_uuid(value))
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

/// The numbers of a column with their decimal separator, or the reason why they have none.
type Spelled<'n> = Result<(&'n Numbers<'n>, u8), Untyped>;

struct Chooser<'c> {
    /// A column that reads any number.
    reader: &'c ColumnSchema,
    /// Those that the table's numbers may have.
    spellings: &'c [Spelling],
    /// How the columns that leave no doubt write days.
    days: BTreeSet<&'static str>,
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

    fn guess(&mut self, column: &Column, numbers: Option<Spelled<'_>>) -> Choice {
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
        if let Ok(choice @ Choice { name: ty, .. }) = &guessed
            && let Some(format) = choice.only_format()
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

    /// Describes the text cells of a workbook, which look like another type.
    fn keep_text(&mut self, name: &str, looks: Choice, keys: toml::Table) -> toml::Value {
        let ty = &looks.name;
        self.warnings.push(format!(
            "column '{name}' is text, as the workbook says, unless the statement needs another \
             type; --types '{name}={ty}' converts it"
        ));
        let otherwise = [("otherwise".to_owned(), looks.described(keys))];
        Choice::from(Type::Text).described(toml::Table::from_iter(otherwise))
    }

    /// Fails with the reason why the numbers stay text.
    fn of_numbers(&mut self, numbers: Spelled<'_>) -> Result<Type, Untyped> {
        let (numbers, point) = numbers?;
        if !numbers.add_up() {
            let mut units = Vec::from_iter(numbers.units.iter().map(|unit| format!("in {unit}")));
            units.extend((units.len() == 1).then(|| "without a unit".to_owned()));
            return Err(Untyped(format!(
                "has numbers {}, which do not add up",
                units.join(" and ")
            )));
        }

        let ty = numbers.ty(point);
        // Only long values show that a program has printed floats.
        self.is_in_doubt |=
            if ty == Type::Float { !numbers.has_long(point) } else { numbers.has_computed(point) };
        match ty {
            Type::Numeric(_) if self.has_rules_3 => Ok(ty),
            Type::Text | Type::Numeric(_) if numbers.scale(point) > 0 => Err(Untyped(
                "has numbers that need more than 38 digits together; a cast to double rounds them"
                    .to_owned(),
            )),
            ty => Ok(ty),
        }
    }

    /// Fails with the reason why the column stays text, if the user may not expect that.
    fn of_others(&mut self, column: &Column) -> Result<Choice, Untyped> {
        if column.values().next().is_none() {
            Ok(Type::Text.into())
        } else if column.values().all(is_bool) && !column.is_quoted {
            Ok(Type::Bool.into())
        } else if column.values().all(is_uuid) {
            Ok(Type::Uuid.into())
        } else if let Some(choice) = self.of_times(column)? {
            Ok(choice)
        } else if column.values().all(times::is_time) {
            self.is_in_doubt = true;
            if let Some(all) = times::find_mixed(column.values()).filter(|_| self.has_rules_3) {
                let ty = if all.iter().all(|spelling| spelling.ty == Type::Date) {
                    Type::Date
                } else {
                    Type::Timestamp
                };
                let formats =
                    Vec::from_iter(all.iter().filter_map(|spelling| spelling.format.clone()));
                return Ok(Choice { format: Some(formats.into()), ..ty.into() });
            }

            Err(Untyped("has times in several spellings; read their files one by one, or convert them in the query".to_owned()))
        } else if column.has_text_cells
            && column.values().all(|value| !value.iter().any(u8::is_ascii_alphabetic))
        {
            Ok(Type::Text.into())
        } else {
            let why = self.stray_words(column).or_else(|| self.unknown_spelling(column));
            why.map_or(Ok(Type::Text.into()), Err)
        }
    }

    /// The type of a column of dates or timestamps. Fails if day and month can't be told apart.
    fn of_times(&mut self, column: &Column) -> Result<Option<Choice>, Untyped> {
        let fitting = times::find(column.values());
        // With a list of formats, a query that needs the text gets it.
        let choice = |spelling: &times::Spelling, may_be_text: bool| {
            let format =
                spelling.format.clone().map(|format| match may_be_text && self.has_rules_3 {
                    true => vec![format].into(),
                    false => format.into(),
                });
            Ok(Some(Choice { format, ..spelling.ty.into() }))
        };
        let [one, other] = match fitting[..] {
            [] => return Ok(None),
            [only] if only.day() != Some(times::SHORT_WITH_POINTS) => return choice(only, false),
            // Only a day behind the twelfth tells dates from versions.
            [only] if column.values().any(|value| value.trim_ascii() >= &b"13"[..]) => {
                return choice(only, true);
            }
            [only] => {
                self.is_in_doubt = true;
                let (name, format) = (&column.name, only.format.as_deref().unwrap_or_default());
                return Err(Untyped(format!(
                    "may have dates, times or versions; for dates, say --types '{name}={}({format})'",
                    only.ty
                )));
            }
            [one, other, ..] => [one, other],
        };
        self.is_in_doubt = true;
        let is_shown =
            |spelling: &&times::Spelling| spelling.day().is_some_and(|day| self.days.contains(day));
        if let [shown] = Vec::from_iter([one, other].into_iter().filter(is_shown))[..] {
            return choice(shown, true);
        }
        let example = String::from_utf8_lossy(column.values().next().unwrap_or_default());
        let [one, other] = [one, other].map(|spelling| {
            let format = spelling.format.as_deref().unwrap_or_default();
            format!("--types '{}={}({format})'", column.name, spelling.ty)
        });
        Err(Untyped(format!(
            "has {example}, whose parts can be read in more than one order; say {one} or {other}"
        )))
    }

    /// The reason, if all values look like dates or amounts.
    fn unknown_spelling(&self, column: &Column) -> Option<Untyped> {
        let name = &column.name;
        if column.values().all(lookalikes::is_date) {
            let example = String::from_utf8_lossy(column.values().next()?);
            return Some(Untyped(format!(
                "has dates such as {example} in an unknown spelling, so it is compared by its characters; say \
                 --types '{name}=date(FORMAT)' or '{name}=timestamp(FORMAT)' with directives such as %d %m %b %Y %H %M, or \
                 convert them in the query"
            )));
        }
        let numbers =
            column.values().map(lookalikes::number_of_amount).collect::<Option<Vec<_>>>()?;
        let example =
            column.values().zip(&numbers).find(|(_, number)| lookalikes::has_fraction(number))?.0;
        Numbers::of(numbers.into_iter(), self.reader, (None, self.spellings))?;
        let advice = match Numbers::of(column.values(), self.reader, (None, self.spellings)) {
            Some(_) => format!("--types '{name}=decimal' reads them as numbers"),
            None => "convert them in the query".to_owned(),
        };
        let example = String::from_utf8_lossy(example);
        Some(Untyped(format!(
            "has amounts such as {example} that are not taken for numbers, so it is compared by its characters; {advice}"
        )))
    }

    /// The reason, if only a few words or blanks keep a column from having numbers or times.
    fn stray_words(&self, column: &Column) -> Option<Untyped> {
        let notation = (None, self.spellings);
        // Words may have digits, as `#DIV/0!` and `about 12` do.
        let is_value = |value: &&[u8]| {
            let value = value.trim_ascii();
            value.iter().any(u8::is_ascii_digit)
                && (!value.iter().any(u8::is_ascii_alphabetic)
                    || times::is_time(value)
                    || Numbers::of(std::iter::once(value), self.reader, notation).is_some())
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
        let what = match Numbers::of(others.clone(), self.reader, notation) {
            Some(numbers) if numbers.are_codes() || column.is_quoted => return None,
            Some(_) => "numbers",
            None if times::find(others).is_empty() => return None,
            None => "times",
        };
        if words.is_empty() {
            return Some(Untyped(format!(
                "has blanks beside {what}; --read trim=true removes them"
            )));
        }
        Some(null_advice(words.iter().map(|word| &**word), what))
    }

    /// Takes from the values what a given type leaves open.
    fn complete(
        &mut self,
        wanted: &Wanted,
        column: &Column,
        numbers: Option<Spelled<'_>>,
    ) -> Result<Choice, Untyped> {
        let numbers = numbers.transpose()?;
        Ok(match wanted {
            Wanted::Plain(ty) => (*ty).into(),
            Wanted::Decimal(Some(size)) => {
                Choice { name: format!("decimal({size})"), ..Type::Decimal(0).into() }
            }
            Wanted::Decimal(None)
                if self.has_rules_3
                    && numbers
                        .map_or(column.declared == Some(Type::Float), |(numbers, point)| {
                            !numbers.fit_decimals(point)
                        }) =>
            {
                Type::Numeric(0).into()
            }
            Wanted::Decimal(None) => Type::Decimal(match (column.declared, numbers) {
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
                self.complete(&Wanted::Time(Type::Timestamp, format.clone()), column, None)?
            }
            Wanted::Time(ty, format) => {
                let format = match format {
                    Some(format) => Some(format.as_str().into()),
                    None => self.of_times(column)?.and_then(|choice| choice.format),
                };
                Choice { format, ..(*ty).into() }
            }
        })
    }
}

/// Says how some words become null. Empty fields stay null with it.
fn null_advice<'w>(words: impl Iterator<Item = &'w str>, among: &str) -> Untyped {
    // A string of JSON is one of TOML, and never stands in the single quotes that the shell needs.
    let words =
        Vec::from_iter(words.map(|word| serde_json::Value::from(word).to_string())).join(", ");
    let quoted = words.replace('\'', r"\u0027");
    Untyped(format!(
        "has [{words}] among {among}; if that means no value, say --read 'null=[\"\", {quoted}]'"
    ))
}
