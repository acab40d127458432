//! The text of a cell.
//!
//! A cell stores a float, and its format says what people see of it: a date, a percentage, so many digits. A column
//! of the plan gets all digits that it can hold; if it can't hold them, it gets those that the cell shows.

use std::borrow::Cow;

use calamine::{DataRef, ExcelDateTime};
use cortado_engine::{ColumnSchema, FileOptions, Type};
use cortado_protocol::Rules;

/// Significant digits that spreadsheets show at most.
const DIGITS: usize = 15;
const MILLIS_PER_DAY: f64 = 86_400_000.0;

/// The text of a value in a format, with this `point` before decimals; `None` for an empty cell.
pub(super) fn text<'v>(
    value: &'v DataRef<'_>,
    (format, point): (&str, char),
    column: Option<&ColumnSchema>,
    options: &FileOptions,
) -> Option<Cow<'v, str>> {
    let ty = column.map(|column| column.ty.ty);
    Some(match value {
        DataRef::Empty => return None,
        DataRef::SharedString(text) => (*text).into(),
        DataRef::DateTimeIso(text) if ty == Some(Type::Date) => {
            text.trim_end_matches('Z').trim_end_matches("T00:00:00").into()
        }
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => {
            text.into()
        }
        DataRef::Bool(value) => if *value { "TRUE" } else { "FALSE" }.into(),
        DataRef::Error(error) => error.to_string().into(),
        DataRef::Int(value) => value.to_string().into(),
        DataRef::Float(value) => {
            let mut codes = codes(format);
            // A plan has to say which of both it means.
            let is_plain =
                |own: &ColumnSchema| options.units.contains(&(own.name.clone(), String::new()));
            if codes.contains('%') && options.rules >= Rules::V4 && column.is_none_or(is_plain) {
                codes.clear();
            }
            number(*value, &codes, ty).replace('.', point.encode_utf8(&mut [0; 4])).into()
        }
        DataRef::DateTime(value) => time(value, &codes(format), ty, options.tidies()).into(),
    })
}

/// The format of positive numbers in small letters, without literal texts, colours and conditions.
fn codes(format: &str) -> String {
    let (mut codes, mut rest) = (String::new(), format.chars());
    while let Some(code) = rest.next().filter(|code| *code != ';') {
        match code {
            '"' => drop(rest.find(|end| *end == '"')),
            '[' => drop(rest.find(|end| *end == ']')),
            '\\' | '_' | '*' => drop(rest.next()),
            code => codes.push(code.to_ascii_lowercase()),
        }
    }
    codes
}

fn number(value: f64, codes: &str, ty: Option<Type>) -> String {
    let (value, sign) = if codes.contains('%') { (value * 100.0, "%") } else { (value, "") };
    let stored = format!("{value:.*e}", DIGITS - 1).parse().unwrap_or(value) + 0.0;
    let (whole, fraction) = codes.split_once('.').unwrap_or((codes, ""));
    let count =
        |codes: &str, wanted: &str| codes.chars().filter(|code| wanted.contains(*code)).count();
    let shown = (count(codes, "0#") > 0 && count(codes, "e/") == 0)
        .then(|| count(fraction, "0#?").min(DIGITS));
    let decimals = stored.to_string().split_once('.').map_or(0, |(_, fraction)| fraction.len());
    let fits = |scale: u8| shown.filter(|shown| decimals > scale.into() && *shown <= scale.into());
    let rounded = |shown: usize| {
        // Spreadsheets round the decimal digits, halves away from zero.
        let shifted: f64 = format!("{stored}e{shown}").parse().unwrap_or(stored);
        format!("{}e-{shown}", shifted.round()).parse().unwrap_or(stored) + 0.0
    };
    let digits = match ty {
        Some(Type::Int) => fits(0).map_or(stored, rounded).to_string(),
        Some(Type::Decimal(scale)) => fits(scale).map_or(stored, rounded).to_string(),
        // Such as postal codes with zeros in front.
        Some(Type::Text) if shown.is_some() && count(codes, "0.%") == codes.len() => {
            let shown = shown.unwrap_or(0);
            let length = count(whole, "0").min(2 * DIGITS)
                + shown
                + usize::from(shown > 0)
                + usize::from(stored < 0.0);
            format!("{:0length$.shown$}", rounded(shown))
        }
        None if count(codes, "0") == codes.len() && decimals == 0 => {
            format!("{stored:0length$}", length = codes.len().min(2 * DIGITS))
        }
        _ => stored.to_string(),
    };
    digits + sign
}

fn time(value: &ExcelDateTime, codes: &str, ty: Option<Type>, keeps_time: bool) -> String {
    let (shows_day, shows_time) = (codes.contains(['y', 'd']), codes.contains(['h', 's']));
    let millis = (value.as_f64() * MILLIS_PER_DAY).round() as i64;
    if value.is_duration() || (!shows_day && shows_time && value.as_f64() < 1.0) {
        return format!("{}{}", if millis < 0 { "-" } else { "" }, clock(millis.unsigned_abs()));
    }
    // Spreadsheets show no date for these, and the library would give its first or last day.
    if !(0.0..2_958_466.0).contains(&value.as_f64()) {
        return value.as_f64().to_string();
    }
    let (year, month, day, ..) = value.to_ymd_hms_milli();
    let (date, millis) =
        (format!("{year:04}-{month:02}-{day:02}"), millis.unsigned_abs() % MILLIS_PER_DAY as u64);
    let is_date = match ty {
        Some(Type::Date) => millis == 0 || !shows_time,
        Some(Type::Timestamp) => false,
        _ => !shows_time && (millis == 0 || !keeps_time),
    };
    if is_date { date } else { format!("{date} {}", clock(millis)) }
}

fn clock(millis: u64) -> String {
    let seconds = millis / 1_000;
    let clock = format!("{:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60);
    if millis.is_multiple_of(1_000) { clock } else { format!("{clock}.{:03}", millis % 1_000) }
}

#[cfg(test)]
mod tests {
    use calamine::ExcelDateTimeType;

    use super::*;

    #[test]
    fn a_column_gets_the_digits_that_it_can_hold_or_else_those_that_are_shown() {
        let (cents, text) = (Some(Type::Decimal(2)), Some(Type::Text));
        for (value, format, ty, expected) in [
            (0.1 + 0.2, "General", cents, "0.3"),
            (1234.56, "#,##0", cents, "1234.56"),
            (10.0 / 3.0, "0.00", cents, "3.33"),
            (2.675, r##"_("$"* #,##0.00_);[Red]\(0.0\)"##, cents, "2.68"),
            (-0.001, "0.00", cents, "0"),
            (10.0 / 3.0, "General", cents, "3.33333333333333"),
            (10.0 / 3.0, "0.00", Some(Type::Float), "3.33333333333333"),
            (0.07, "0%", cents, "7%"),
            (501.0, "00000", text, "00501"),
            (501.0, "00000", None, "00501"),
            (1.5, "0.00", text, "1.50"),
            (4_006_381_333_931.0, "General", text, "4006381333931"),
        ] {
            assert_eq!(number(value, &codes(format), ty), expected, "{format}");
        }
    }

    #[test]
    fn times_are_written_as_in_csv() {
        for (value, is_1904, format, ty, expected) in [
            (45_306.0, false, "mm-dd-yy", Type::Date, "2024-01-15"),
            (43_844.0, true, "mm-dd-yy", Type::Text, "2024-01-15"),
            (45_306.75, false, "mm-dd-yy", Type::Date, "2024-01-15"),
            (45_306.75, false, "mm-dd-yy", Type::Timestamp, "2024-01-15 18:00:00"),
            (45_306.416_666_666_66, false, "d.m.y h:mm", Type::Text, "2024-01-15 10:00:00"),
            (45_306.999_999_999_9, false, "d.m.y h:mm", Type::Timestamp, "2024-01-16 00:00:00"),
            (0.5, false, "h:mm", Type::Text, "12:00:00"),
            (-3.0, false, "mm-dd-yy", Type::Date, "-3"),
        ] {
            let value = ExcelDateTime::new(value, ExcelDateTimeType::DateTime, is_1904);
            assert_eq!(time(&value, &codes(format), Some(ty), false), expected);
        }
    }

    #[test]
    fn a_cell_without_a_type_keeps_the_time_that_its_format_hides() {
        for (value, keeps_time, expected) in [
            (45_306.75, false, "2024-01-15"),
            (45_306.75, true, "2024-01-15 18:00:00"),
            (45_306.0, true, "2024-01-15"),
        ] {
            let value = ExcelDateTime::new(value, ExcelDateTimeType::DateTime, false);
            assert_eq!(time(&value, "yyyy-mm-dd", None, keeps_time), expected);
        }
    }
}
