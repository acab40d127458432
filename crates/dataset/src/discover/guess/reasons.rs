//! Says why a column that looks like another type stays text.

use std::collections::BTreeSet;

use cortado_engine::ColumnSchema;
use cortado_engine::sql::Doubted;

use crate::discover::columns::Column;
use crate::discover::{lookalikes, times};
use crate::error::Untyped;
use crate::numbers::{Numbers, Spelling};
use crate::text::is_bool;

/// Most different words among numbers or times that a doubt names.
const STRAY_WORDS: usize = 3;

pub(super) struct Reasons<'r> {
    /// A column that reads any number.
    pub(super) reader: &'r ColumnSchema,
    /// Those that the table's numbers may have.
    pub(super) spellings: &'r [Spelling],
}

impl Reasons<'_> {
    /// The reason, if all values look like dates or amounts.
    pub(super) fn unknown_spelling(&self, column: &Column) -> Option<Untyped> {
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
        let is_amount = |number: &[u8]| {
            lookalikes::has_fraction(number)
                || column.is_quoted && memchr::memchr_iter(b'.', number).count() == 1
        };
        let example = column.values().zip(&numbers).find(|(_, number)| is_amount(number))?.0;
        Numbers::of(numbers.into_iter(), self.reader, (None, self.spellings))?;
        let shown = String::from_utf8_lossy(example);
        let whole = Numbers::of(column.values(), self.reader, (None, self.spellings));
        let why = format!("has amounts such as {shown} that are not taken for numbers");
        Some(match whole {
            Some(numbers) => self.may_be_numbers(name, &numbers, example, &why),
            None => Untyped::new(example, format!("{why}; convert them with functions of texts")),
        })
    }

    /// The reason for texts that can be read as numbers.
    pub(super) fn may_be_numbers(
        &self,
        name: &str,
        all: &Numbers<'_>,
        example: &[u8],
        why: &str,
    ) -> Untyped {
        let is_plain = all.mean_what_a_cast_reads(self.spellings);
        let about = if is_plain { Doubted::Strings } else { Doubted::Column };
        let why = format!("{why}; --types '{name}=decimal' reads them as numbers");
        Untyped { about, ..Untyped::new(example, why) }
    }

    /// The reason, if only a few words or other notations keep a column from having numbers or times.
    pub(super) fn stray_words(&self, column: &Column) -> Option<Untyped> {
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
        let spellings = times::find(others.clone());
        let is_for_words = match &numbers {
            Some(numbers) => numbers.mean_what_a_cast_reads(self.spellings),
            None => spellings.iter().all(|spelling| spelling.format.is_none()),
        };
        let what = match numbers {
            Some(numbers) if numbers.are_codes() || column.is_quoted => return None,
            Some(numbers) if words.is_empty() => return two_notations(&numbers),
            Some(_) => "numbers",
            None if !spellings.is_empty() => "times",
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
}

pub(super) fn two_orders(column: &Column, value: &[u8], both: [&times::Spelling; 2]) -> Untyped {
    let [one, other] = both.map(|spelling| {
        let format = spelling.format.as_deref().unwrap_or_default();
        format!("--types '{}={}({format})'", column.name, spelling.ty)
    });
    let shown = String::from_utf8_lossy(value);
    let why = format!(
        "has {shown}, whose parts can be read in more than one order; say {one} or {other}"
    );
    Untyped::new(value, why)
}

/// Why the integers of a column are not taken as they are, if they count units of time.
pub(super) fn durations(column: &Column, is_given: bool) -> Option<Untyped> {
    let why = match Vec::from_iter(&column.units_of_time)[..] {
        [unit] if !is_given => {
            format!(
                "has durations or periods; --types '{}=bigint' reads them as numbers of {unit}",
                column.name
            )
        }
        [one, other, ..] => {
            format!("has durations in {one} and in {other}; read such files one by one")
        }
        _ => return None,
    };
    Some(Untyped::new(&[], why))
}

/// The reason, if each value is a number, and no notation reads them all.
fn two_notations(numbers: &Numbers<'_>) -> Option<Untyped> {
    let last_mark = |number: &[u8]| number.iter().copied().rfind(|byte| b".,".contains(byte));
    let with = |mark| numbers.examples.iter().find(|number| last_mark(number) == Some(mark));
    let (point, comma) = (with(b'.')?, with(b',')?);
    let [one, other] = [point, comma].map(|value| String::from_utf8_lossy(value));
    let why = format!(
        "has numbers in two notations, such as {one} and {other}; correct them in the file"
    );
    Some(Untyped::new(comma, why))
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
