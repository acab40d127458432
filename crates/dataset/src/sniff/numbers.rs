//! Finds how the numbers of a table's files are written: what stands before decimals, and what between
//! groups of thousands. Only columns that the plan calls numeric are looked at.

use cortado_engine::{TableSchema, Type};

use super::sample::{Findings, Value, ambiguous, shown};
use crate::Error;

/// A decimal separator, and what stands between thousands.
pub(crate) type Spelling = (u8, Option<char>);

/// How SQL and JSON write numbers.
pub(crate) const PLAIN: Spelling = (b'.', None);

/// The spellings that are looked for, the most usual first.
pub(crate) const SPELLINGS: [Spelling; 9] = [
    PLAIN,
    (b',', None),
    (b'.', Some(',')),
    (b',', Some('.')),
    (b',', Some(' ')),
    (b',', Some('\u{a0}')),
    (b',', Some('\u{202f}')),
    (b'.', Some(' ')),
    (b'.', Some('\'')),
];

/// Whether a value is a whole number like `1.000`.
pub(crate) fn is_in_doubt(value: &Value<'_>, schema: &TableSchema) -> bool {
    matches!(value.column.ty.ty, Type::Int | Type::Decimal(0)) && schema.files.doubts(&value.text)
}

/// The spelling of a table's numbers, with what its plan says.
pub(crate) fn find(schema: &TableSchema, values: &[Value<'_>]) -> Result<Spelling, Error> {
    let (decimal, thousands) = (schema.files.decimal_separator, schema.files.thousands_separator);
    let allowed = |spelling: &Spelling| {
        decimal.is_none_or(|said| said == spelling.0)
            && thousands.is_none_or(|said| Some(said) == spelling.1)
    };
    let mut spellings: Vec<_> = SPELLINGS.into_iter().filter(allowed).collect();
    if let Some(said) = thousands.filter(|_| spellings.is_empty()) {
        // An unusual separator: only the decimals are open.
        let decimals = (*b".,").into_iter().filter(|byte| decimal.is_none_or(|d| d == *byte));
        let decimals = decimals.filter(|byte| char::from(*byte) != said);
        spellings.extend(decimals.map(|decimal| (decimal, Some(said))));
    }
    let said = decimal.is_some() || thousands.is_some();
    let Some(&usual) = spellings.first() else { return Ok((decimal.unwrap_or(b'.'), thousands)) };
    let all_usual = values.iter().all(|value| read(value, usual).is_some());
    // A semicolon between fields is the sign of a country where the comma stands before decimals.
    let doubtful = !said && schema.files.dialect().delimiter == b';'
        || values.iter().any(|value| is_in_doubt(value, schema));
    if spellings.len() == 1 || (all_usual && !doubtful) {
        return Ok(usual);
    }
    let count = |spelling| values.iter().filter(|value| read(value, spelling).is_some()).count();
    let counts: Vec<_> = spellings.iter().map(|spelling| count(*spelling)).collect();
    let most = counts.iter().copied().max().unwrap_or(0);
    let best = spellings.iter().zip(&counts).filter(|(_, count)| **count == most);
    let best: Vec<_> = best.map(|(spelling, _)| *spelling).collect();
    let chosen = best[0];
    for other in &best[1..] {
        let differs = |value: &&Value<'_>| {
            let (one, other) = (read(value, chosen), read(value, *other));
            // Where one reads nothing, the other one reads more elsewhere.
            one != other
        };
        let Some(value) = values.iter().find(differs) else { continue };
        if all_usual && chosen == usual && !groups_alone(values) {
            continue;
        }
        let text = String::from_utf8_lossy(&value.text).into_owned();
        let readings = [chosen, *other].map(|spelling| reading(&text, value, spelling));
        let keys = "decimal_separator = \".\" or \",\"";
        return Err(ambiguous(schema, value.file, readings, keys));
    }
    Ok(chosen)
}

/// Makes a spelling that of a table. Nodes reject `1.000` as a whole number unless the plan says what the point is,
/// so it says that if a value `has_doubts`.
pub(crate) fn adopt(
    table: &mut TableSchema,
    (decimal, thousands): Spelling,
    has_doubts: bool,
    found: &mut Findings,
) {
    let is_unusual = decimal != b'.' || has_doubts;
    if table.files.decimal_separator.is_none() && is_unusual {
        found.keys.push(("decimal_separator", char::from(decimal).to_string().into()));
    }
    if let (None, Some(thousands)) = (table.files.thousands_separator, thousands) {
        found.keys.push(("thousands_separator", thousands.to_string().into()));
    }
    if is_unusual || table.files.decimal_separator.is_some() {
        found.words.push(format!("{} before decimals", shown(char::from(decimal))));
    }
    found
        .words
        .extend(thousands.map(|thousands| format!("{} between thousands", shown(thousands))));
    (table.files.decimal_separator, table.files.thousands_separator) = (Some(decimal), thousands);
}

/// Whether every point among the values could be between thousands, so that it can't be
/// distinguished from a decimal point.
fn groups_alone(values: &[Value<'_>]) -> bool {
    let with_point = values.iter().filter(|value| value.text.contains(&b'.'));
    with_point.clone().count() > 0
        && with_point.clone().all(|v| read(v, (b',', Some('.'))).is_some())
}

fn read(value: &Value<'_>, (decimal, thousands): Spelling) -> Option<i128> {
    value.column.number(&value.text, decimal, thousands)
}

/// A value in a spelling, for a message.
fn reading(text: &str, value: &Value<'_>, spelling: Spelling) -> String {
    let (decimal, thousands) = spelling;
    let means = match (read(value, spelling), thousands) {
        (None, _) => format!("as no number, with {} before decimals", shown(char::from(decimal))),
        (Some(_), Some(thousands)) if text.contains(thousands) => {
            format!("with {} between thousands", shown(thousands))
        }
        (Some(_), _) => format!("with {} before decimals", shown(char::from(decimal))),
    };
    format!("{text} {means}")
}
