//! Chooses the type of each column, and says why a column that looks like another type stays text.

use std::collections::BTreeSet;

use cortado_engine::sql::{Doubt, Doubted, FileTable};
use cortado_engine::{ColumnSchema, TableSchema, Type, is_code};
use cortado_protocol::Rules;

use super::columns::{Column, Contents, Reading};
use super::given::{Given, Wanted};
use super::numbers::{Numbers, any_number};
use super::separators::{Separators, spellings, two_readings};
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

/// Guesses the types that are not given. `files` are the names of all files. The table gets the spelling and the units of its numbers.
///
/// # Errors
/// If the user says that a column has numbers or times, and they can be read in two ways.
pub(super) fn types(
    table: &mut TableSchema,
    contents: &Contents,
    (given, files): (&Given<'_>, &[String]),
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
    let is_point_said = table.files.decimal_separator.is_some();
    let separators = Separators::find(table, contents, &numbers, found);
    let said = std::mem::take(&mut table.files.units);
    let mut chooser = Chooser {
        reader: &reader,
        spellings: &spellings,
        days: times::evident_days(columns.iter().map(Column::values)),
        is_in_doubt: separators.is_in_doubt,
        has_rules_3,
        files,
        doubts: &mut found.doubts,
        notes: Vec::new(),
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
            Some(wanted) => chooser
                .complete(wanted, column, spelled)
                .map_err(|why| Error::BadInput(column.sentence(&why, files)))?,
            None => chooser.guess(column, spelled),
        };
        let said = said.iter().rfind(|(other, _)| other == name).map(|(_, unit)| unit);
        let unit = said.or_else(|| numbers.as_ref()?.units.first()).filter(|_| choice.is_number);
        if let Some(unit) = unit.filter(|unit| !unit.is_empty()) {
            found.words.push(format!("'{name}' in {unit}"));
            table.files.units.push((name.clone(), unit.clone()));
        }
        let is_open = given.of(name).is_none() && column.declared.is_none();
        let mut keys = if has_rules_3 {
            chooser.nulls(column, &choice, &mut found.words)
        } else {
            toml::Table::new()
        };
        if let (Some(numbers), Ok((point, thousands)), true) = (numbers, &own, choice.is_number) {
            // Only all rows show whether each file has its own evidence.
            chooser.is_in_doubt |= files.len() > 1 && (*point == b',' || thousands.is_some());
            let is_of_text = !contents.are_sheets || column.has_text_cells;
            let value =
                numbers.in_doubt(&spellings).filter(|value| is_of_text && value.contains(point));
            if let Some(value) = value.filter(|_| !is_point_said) {
                let message = column.sentence(&two_readings(value), files);
                chooser.doubts.push(Doubt::new(Doubted::Integers(name.clone()), message));
            }
        }
        chooser.is_in_doubt |= files.len() > 1 && choice.format.is_some();
        if column.is_padded && !choice.is_text() {
            keys.insert("trim".to_owned(), true.into());
        }
        if choice.is_local {
            keys.insert(FileTable::LOCAL.to_owned(), true.into());
        }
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
                true if column.values().all(|value| value.iter().all(u8::is_ascii_digit)) => {
                    keep_text(choice, keys)
                }
                true => {
                    // With this key, a query that needs the text gets it.
                    keys.entry("null").or_insert_with(|| toml::Value::Array(Vec::new()));
                    choice.described(keys)
                }
                false => choice.described(keys),
            };
        types.push((name.clone(), described));
    }
    found.words.append(&mut chooser.notes);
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
        [Shape::List] => {
            Some(format!("{}[]", Choice::from(column.declared.unwrap_or(Type::Text)).name))
        }
        [Shape::Json] => Some("jsonb".to_owned()),
        _ => None,
    };
    let keys = seen_as.map(|ty| (FileTable::AS.to_owned(), ty.into()));
    Some(Choice::from(Type::Text).described(toml::Table::from_iter(keys)))
}

/// Describes the text cells of a workbook that have only digits. They are mostly codes, unless the statement needs numbers.
fn keep_text(looks: Choice, keys: toml::Table) -> toml::Value {
    let otherwise = [("otherwise".to_owned(), looks.described(keys))];
    Choice::from(Type::Text).described(toml::Table::from_iter(otherwise))
}

/// The type of a column, as a plan spells it.
struct Choice {
    name: String,
    format: Option<toml::Value>,
    is_number: bool,
    /// Whether it has timestamps without offsets.
    is_local: bool,
}

impl From<Type> for Choice {
    fn from(ty: Type) -> Self {
        let is_local = ty == Type::LocalTimestamp;
        let name = if is_local { Type::Timestamp } else { ty }.to_string();
        Self { name, format: None, is_number: ty.is_number(), is_local }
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
    files: &'c [String],
    doubts: &'c mut Vec<Doubt>,
    /// Words for the line that says how the files are read.
    notes: Vec<String>,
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
            words.push(format!("NaN in '{name}' is null"));
            nulls.push("NaN");
        }
        toml::Table::from_iter((!nulls.is_empty()).then(|| ("null".to_owned(), nulls.into())))
    }

    fn guess(&mut self, column: &Column, numbers: Option<Spelled<'_>>) -> Choice {
        let guessed = match (column.declared, numbers) {
            (Some(ty), _) => Ok(ty.into()),
            (None, Some(Ok((numbers, point))))
                if column.has_text_cells
                    && numbers.differ_in_scale(point)
                    && column
                        .values()
                        .any(|value| value.contains(&point) && value.ends_with(b"0")) =>
            {
                let why = "has cells of text that may be numbers, or codes such as 1.1 and 1.10";
                Err(self.may_be_numbers(&column.name, numbers, &[], why))
            }
            (None, Some(numbers)) => self.of_numbers(&column.name, numbers).map(Choice::from),
            (None, None) => self.of_others(column),
        };
        let guessed = guessed.and_then(|choice| {
            match self.has_rules_3 || choice.is_text() || column.markers.is_empty() {
                true => Ok(choice),
                false => Err(null_advice(
                    &Vec::from_iter(column.markers.iter().copied()),
                    "other values",
                )),
            }
        });
        let name = &column.name;
        if column.has_decimals && column.declared == Some(Type::Float) {
            let why = format!(
                "has floats in some files, and decimals in others; say --types '{name}=decimal' or --types '{name}=double'"
            );
            self.doubt(column, &Untyped::new(&[], why));
        }
        if let Ok(choice) = &guessed
            && choice.only_format().is_some_and(|format| format.contains("%y"))
        {
            self.notes.push(format!("the years of '{name}' are 1969 to 2068"));
        }
        guessed.unwrap_or_else(|mut untyped| {
            untyped.why += &format!(". --types '{name}=text' keeps the characters");
            self.doubt(column, &untyped);
            Type::Text.into()
        })
    }

    fn doubt(&mut self, column: &Column, why: &Untyped) {
        self.notes.push(format!("'{}' is in doubt", column.name));
        let about = (why.about)(column.name.clone());
        self.doubts.push(Doubt::new(about, column.sentence(why, self.files)));
    }

    /// Fails with the reason why the numbers stay text.
    fn of_numbers(&mut self, name: &str, numbers: Spelled<'_>) -> Result<Type, Untyped> {
        let (numbers, point) = numbers?;
        if !numbers.add_up() {
            let mut units = Vec::from_iter(numbers.units.iter().map(|unit| format!("in {unit}")));
            units.extend((units.len() == 1).then(|| "without a unit".to_owned()));
            let example = numbers.units.last().map_or("", String::as_str).as_bytes();
            return Err(Untyped::new(
                example,
                format!("has numbers {}, which do not add up", units.join(" and ")),
            ));
        }
        if let Some(value) = numbers.may_be_code() {
            let shown = String::from_utf8_lossy(value);
            let why = format!(
                "has {shown}, which may be a code or have an exponent; --types '{name}=decimal' reads numbers"
            );
            return Err(Untyped::new(value, why));
        }
        let ty = numbers.ty(point);
        self.is_in_doubt |= ty != Type::Float && numbers.may_widen(point);
        match ty {
            Type::Numeric(_) if self.has_rules_3 => Ok(ty),
            Type::Text | Type::Numeric(_) if numbers.scale(point) > 0 => {
                let why = format!(
                    "has numbers of more than 38 digits; --types '{name}=double' rounds them"
                );
                Err(Untyped::new(&[], why))
            }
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
                    kind_of_times(column)
                };
                let formats =
                    Vec::from_iter(all.iter().filter_map(|spelling| spelling.format.clone()));
                return Ok(Choice { format: Some(formats.into()), ..ty.into() });
            }
            Err(Untyped::new(
                &[],
                "has times in several spellings; read their files one by one, or convert them with strptime",
            ))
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
            let is_other = |reading: &Option<Reading>| *reading != spelling.day().map(Reading::Day);
            if let Some((_, (value, _))) =
                column.alone.iter().find(|(reading, _)| is_other(reading))
                && let [one, other] = times::find(std::iter::once(&value[..]))[..]
            {
                return Err(two_orders(column, value, [one, other]));
            }
            let ty =
                if spelling.ty == Type::Timestamp { kind_of_times(column) } else { spelling.ty };
            let format =
                spelling.format.clone().map(|format| match may_be_text && self.has_rules_3 {
                    true => vec![format].into(),
                    false => format.into(),
                });
            Ok(Some(Choice { format, ..ty.into() }))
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
                let why = format!(
                    "may have dates, times or versions; for dates, say --types '{name}={}({format})'",
                    only.ty
                );
                return Err(Untyped::new(&[], why));
            }
            [one, other, ..] => [one, other],
        };
        self.is_in_doubt = true;
        match times::shown([one, other], &self.days) {
            Some(shown) => choice(shown, true),
            None => {
                Err(two_orders(column, column.values().next().unwrap_or_default(), [one, other]))
            }
        }
    }

    /// The reason, if all values look like dates or amounts.
    fn unknown_spelling(&self, column: &Column) -> Option<Untyped> {
        let name = &column.name;
        if column.values().all(lookalikes::is_date) {
            let value = column.values().next()?;
            let example = String::from_utf8_lossy(value);
            return Some(Untyped::new(
                value,
                format!(
                    "has dates such as {example} in an unknown spelling; say --types '{name}=date(FORMAT)' or \
                 '{name}=timestamp(FORMAT)' with directives such as %d %m %b %Y %H %M, or convert them with strptime"
                ),
            ));
        }
        let numbers =
            column.values().map(lookalikes::number_of_amount).collect::<Option<Vec<_>>>()?;
        let example =
            column.values().zip(&numbers).find(|(_, number)| lookalikes::has_fraction(number))?.0;
        Numbers::of(numbers.into_iter(), self.reader, (None, self.spellings))?;
        let (shown, whole) = (
            String::from_utf8_lossy(example),
            Numbers::of(column.values(), self.reader, (None, self.spellings)),
        );
        let why = format!("has amounts such as {shown} that are not taken for numbers");
        Some(match whole {
            Some(numbers) => self.may_be_numbers(name, &numbers, example, &why),
            None => Untyped::new(example, format!("{why}; convert them with functions of texts")),
        })
    }

    /// The reason for texts that can be read as numbers.
    fn may_be_numbers(&self, name: &str, all: &Numbers<'_>, example: &[u8], why: &str) -> Untyped {
        let is_plain = all.mean_what_a_cast_reads(self.spellings);
        Untyped {
            about: if is_plain { Doubted::Strings } else { Doubted::Column },
            ..Untyped::new(
                example,
                format!("{why}; --types '{name}=decimal' reads them as numbers"),
            )
        }
    }

    /// The reason, if only a few words or other notations keep a column from having numbers or times.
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
        let numbers = Numbers::of(others.clone(), self.reader, notation);
        let is_for_words = match &numbers {
            Some(numbers) => numbers.mean_what_a_cast_reads(self.spellings),
            None => times::find(others.clone()).iter().all(|spelling| spelling.format.is_none()),
        };
        let what = match numbers {
            Some(numbers) if numbers.are_codes() || column.is_quoted => return None,
            Some(numbers) if words.is_empty() => return two_notations(&numbers),
            Some(_) => "numbers",
            None if !times::find(others.clone()).is_empty() => "times",
            None => {
                let is_no_version =
                    |time: &&[u8]| time.len() > "25.08.23".len() || !time.contains(&b'.');
                // Such as the number of a day, whose cell has lost its format.
                let (times, odd): (Vec<_>, Vec<_>) =
                    others.partition(|value| times::is_time(value));
                let value = odd
                    .first()
                    .filter(|_| times.iter().any(is_no_version) && odd.len() <= STRAY_WORDS)?;
                let why = format!(
                    "has {} among times; correct it in the file",
                    String::from_utf8_lossy(value)
                );
                return Some(Untyped::new(value, why));
            }
        };
        Some(Untyped {
            about: if is_for_words { Doubted::Words } else { Doubted::Column },
            ..null_advice(&Vec::from_iter(words.iter().map(|word| &**word)), what)
        })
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
            Wanted::Time(ty, format) => {
                let is_instant = column.declared == Some(Type::Timestamp)
                    || format
                        .as_ref()
                        .is_some_and(|own| own.starts_with("unix") || own.contains("%z"))
                    || column.values().any(times::has_offset);
                let format = match format {
                    Some(format) => Some(format.as_str().into()),
                    None => self.of_times(column)?.and_then(|choice| choice.format),
                };
                let ty =
                    if *ty == Type::LocalTimestamp && is_instant { Type::Timestamp } else { *ty };
                Choice { format, ..ty.into() }
            }
        })
    }
}

/// Times are local ones, unless one has an offset.
fn kind_of_times(column: &Column) -> Type {
    if column.values().any(times::has_offset) { Type::Timestamp } else { Type::LocalTimestamp }
}

fn two_orders(column: &Column, value: &[u8], both: [&times::Spelling; 2]) -> Untyped {
    let [one, other] = both.map(|spelling| {
        let format = spelling.format.as_deref().unwrap_or_default();
        format!("--types '{}={}({format})'", column.name, spelling.ty)
    });
    let shown = String::from_utf8_lossy(value);
    Untyped::new(
        value,
        format!(
            "has {shown}, whose parts can be read in more than one order; say {one} or {other}"
        ),
    )
}

/// The reason, if each value is a number, and no notation reads them all.
fn two_notations(numbers: &Numbers<'_>) -> Option<Untyped> {
    let with = |mark| {
        numbers
            .examples
            .iter()
            .find(|example| example.iter().rfind(|byte| b".,".contains(byte)) == Some(&mark))
    };
    let (point, comma) = (with(b'.')?, with(b',')?);
    let [one, other] = [point, comma].map(|value| String::from_utf8_lossy(value));
    Some(Untyped::new(
        comma,
        format!(
            "has numbers in two notations, such as {one} and {other}; correct them in the file"
        ),
    ))
}

/// Says how some words become null. Empty fields stay null with it.
fn null_advice(words: &[&str], among: &str) -> Untyped {
    // A string of JSON is one of TOML, and never stands in the single quotes that the shell needs.
    let all = Vec::from_iter(words.iter().map(|word| serde_json::Value::from(*word).to_string()))
        .join(", ");
    let quoted = all.replace('\'', r"\u0027");
    let why = format!(
        "has [{all}] among {among}; if that means no value, say --read 'null=[\"\", {quoted}]'"
    );
    Untyped::new(words.first().map_or(&[], |word| word.as_bytes()), why)
}
