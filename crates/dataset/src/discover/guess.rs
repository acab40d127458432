//! Describes each column for the planner: its type, and the keys that say how its values are read.

mod choice;
mod chooser;
mod reasons;

use cortado_engine::sql::{Doubted, FileRemarks, FileTable};
use cortado_engine::{TableSchema, Type, is_code};

use self::choice::Choice;
use self::chooser::Chooser;
use self::reasons::Reasons;
use super::columns::{Column, Contents};
use super::given::{Given, Wanted};
use super::separators::Separators;
use super::{lookalikes, times};
use crate::Error;
use crate::numbers::{Numbers, any_number};
use crate::parquet::Shape;
use crate::sniff::sample::Findings;
use crate::sniff::separators::{spellings, two_readings};

/// The name and the description of each column.
pub(super) type Described = Vec<(String, toml::Value)>;

/// Guesses the types that are not given; `None` if they take more rows. `files` are the names of all files. The table gets
/// the spelling and the units of its numbers.
///
/// # Errors
/// If the user says that a column has numbers or times, and they can be read in two ways.
pub(super) fn types(
    table: &mut TableSchema,
    contents: &Contents,
    (given, files): (&Given<'_>, &[String]),
    found: &mut Findings,
) -> Result<Option<(Described, FileRemarks)>, Error> {
    let (reader, columns) = (any_number()?, contents.columns.all());
    let spellings = spellings(table);
    let as_numbers = |column: &Column| {
        let notation = (table.files.unit_of(&column.name), &spellings[..]);
        let numbers = Numbers::of(column.values(), &reader, notation)?;
        // Writers of JSON put a whole column in quotes if a number in it is long.
        let is_meant = !column.is_quoted
            || numbers.are_amounts()
            || numbers.are_plain() && numbers.has_long(b'.');
        let is_number =
            given.of(&column.name).map_or(is_meant && !numbers.are_codes(), Wanted::is_number);
        (is_number && !numbers.fitting(&spellings).is_empty()).then_some(numbers)
    };
    let numbers = Vec::from_iter(columns.iter().map(as_numbers));
    let is_point_said = table.files.decimal_separator.is_some();
    let separators = Separators::find(table, contents, &numbers, found);
    let said = std::mem::take(&mut table.files.units);
    let mut chooser = Chooser {
        reasons: Reasons { reader: &reader, spellings: &spellings },
        days: times::evident_days(columns.iter().map(Column::values)),
        is_in_doubt: separators.is_in_doubt,
        files,
        found,
    };
    let (mut types, mut codes) = (Vec::new(), Vec::new());
    for ((column, numbers), own) in columns.iter().zip(&numbers).zip(separators.columns) {
        let name = &column.name;
        if let Some(why) = reasons::durations(column, given.of(name).is_some()) {
            chooser.doubt(column, &why);
        }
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
            chooser.found.words.push(format!("'{name}' in {unit}"));
            table.files.units.push((name.clone(), unit.clone()));
        }
        let is_open = given.of(name).is_none() && column.declared.is_none();
        let mut keys = nulls(column, &choice, &mut chooser.found.words);
        if let (Some(numbers), Ok((point, thousands)), true) = (numbers, &own, choice.is_number) {
            // Only all rows show whether each file has its own evidence.
            chooser.is_in_doubt |= files.len() > 1 && (*point == b',' || thousands.is_some());
            let is_of_text = !contents.are_sheets || column.has_text_cells;
            let value =
                numbers.in_doubt(&spellings).filter(|value| is_of_text && value.contains(point));
            if let Some(value) = value.filter(|_| !is_point_said) {
                let message = column.sentence(&two_readings(value), files);
                chooser.found.doubt(Doubted::Integers(name.clone()), message);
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
        // Between semicolons, only all rows show that no number is like `1.250`.
        let is_point_open = !is_point_said && table.files.delimiter == Some(b';');
        chooser.is_in_doubt |= given.of(name).is_some_and(|wanted| {
            *wanted == Wanted::Decimal(None) || is_point_open && wanted.is_number()
        });
        let digits = (is_open && choice.is_text() && numbers.is_none())
            .then(|| Numbers::of(column.values(), &reader, (None, &spellings)))
            .flatten();
        let code = column.values().find(|value| digits.is_some() && is_code(value, b'.'));
        codes.extend(code.map(|code| (name.clone(), String::from_utf8_lossy(code).into_owned())));
        if code.is_some() && column.is_folder && column.values().all(is_counter) {
            let as_number = Choice::from(Type::Int).described(toml::Table::new());
            keys.insert("otherwise".to_owned(), as_number);
        }
        let is_rewritten = is_open && column.has_text_cells && choice.rewrites(column);
        let is_code_cell = is_rewritten && column.values().flatten().all(u8::is_ascii_digit);
        let is_long =
            is_open && column.is_quoted && numbers.as_ref().is_some_and(|own| !own.are_amounts());
        if is_long && choice.is_number || is_rewritten && !is_code_cell {
            // With this key, a query that needs the text gets it.
            keys.entry("null").or_insert_with(|| toml::Value::Array(Vec::new()));
        }
        let may_get_long = column.is_quoted
            && digits.is_some_and(|digits| digits.are_plain() && !digits.are_codes());
        if is_open && !contents.is_whole && (is_unseen || may_get_long || !choice.is_text()) {
            keys.insert("guessed".to_owned(), true.into());
        } else if is_open && is_empty {
            keys.insert("empty".to_owned(), true.into());
        }
        let described = if is_code_cell { keep_text(choice, keys) } else { choice.described(keys) };
        types.push((name.clone(), described));
    }
    let currencies = columns.iter().filter(|column| lookalikes::has_currencies(column));
    let currencies = currencies.map(|column| column.name.clone()).collect();
    let remarks =
        FileRemarks { codes, currencies, structs: contents.structs.clone(), doubts: Vec::new() };
    Ok((contents.is_whole || !chooser.is_in_doubt && !types.is_empty()).then_some((types, remarks)))
}

/// The key with the words that are null in a column, if it needs one.
fn nulls(column: &Column, choice: &Choice, words: &mut Vec<String>) -> toml::Table {
    let name = &column.name;
    let mut nulls = Vec::from_iter(column.markers.iter().copied().filter(|_| !choice.is_text()));
    words.extend(nulls.iter().map(|null| format!("{null} in '{name}' is null")));
    if column.may_have_nan && column.declared == Some(Type::Float) && choice.is_number {
        words.push(format!("NaN in '{name}' is null"));
        nulls.push("NaN");
    }
    toml::Table::from_iter((!nulls.is_empty()).then(|| ("null".to_owned(), nulls.into())))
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
