//! Writes reports as NDJSON.

use std::io::{self, Write};

use cortado_engine::Type;

use super::report::Report;
use crate::Error;

/// Most digits that every program keeps of a number: those that a double holds.
const SAFE_DIGITS: usize = 15;

/// How the values of a column are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Style {
    /// As they are in the CSV.
    Literal,
    /// The same, unless a number has too many digits.
    Exact,
    Text,
}

/// Writes each row as an object. A column of numbers is one of texts if any of them has more digits
/// than a double holds: most programs would round it unseen.
pub(super) fn write(
    report: &Report<'_>,
    out: &mut impl Write,
    failed: impl Fn(io::Error) -> Error,
) -> Result<(), Error> {
    let styles = styles(report)?;
    let mut rows = report.rows()?;
    let names = report.columns.iter().map(|(name, _)| serde_json::json!(name).to_string());
    let names: Vec<_> = names.collect();
    while let Some(row) = rows.next()? {
        let mut line = Vec::new();
        for (at, name) in names.iter().enumerate() {
            line.push(if at == 0 { b'{' } else { b',' });
            line.extend_from_slice(name.as_bytes());
            line.push(b':');
            match report.value(row, at) {
                None => line.extend_from_slice(b"null"),
                Some(value) if styles[at] != Style::Text => line.extend_from_slice(value),
                Some(value) => {
                    let text = serde_json::json!(String::from_utf8_lossy(value));
                    line.extend_from_slice(text.to_string().as_bytes());
                }
            }
        }
        line.extend_from_slice(b"}\n");
        out.write_all(&line).map_err(&failed)?;
    }
    Ok(())
}

fn styles(report: &Report<'_>) -> Result<Vec<Style>, Error> {
    let style = |ty: Type| match ty {
        Type::Int | Type::Decimal(_) => Style::Exact,
        Type::Float | Type::Bool => Style::Literal,
        Type::Text
        | Type::Uuid
        | Type::Date
        | Type::Timestamp
        | Type::Time
        | Type::YearMonth
        | Type::YearHalf => Style::Text,
    };
    let mut styles: Vec<_> = report.columns.iter().map(|(_, column)| style(column.ty)).collect();
    let mut rows = report.rows()?;
    while let Some(row) = rows.next()? {
        for (style, value) in styles.iter_mut().zip(row.fields().map(Option::unwrap_or_default)) {
            if *style == Style::Exact && value.len() > SAFE_DIGITS && digits(value) > SAFE_DIGITS {
                *style = Style::Text;
            }
        }
    }
    Ok(styles)
}

/// Digits of a number without zeros in front.
fn digits(number: &[u8]) -> usize {
    let digits = number.iter().filter(|byte| byte.is_ascii_digit());
    digits.skip_while(|byte| **byte == b'0').count()
}
