//! The types that the user gives columns, in the spellings of SQL or of plans.

use cortado_engine::Type;

use super::columns::folded;
use crate::Error;

const TYPES: &str = "text, bigint, numeric(DIGITS, SCALE), double, boolean, uuid, date or timestamp; \
                     the last two may have a format, as in date(%d/%m/%Y)";

/// A type as the user gives it. The values decide what it leaves open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Wanted {
    /// A type that is no decimal and no time.
    Plain(Type),
    /// A decimal, with what a plan has in its brackets.
    Decimal(Option<String>),
    /// A date or a timestamp, with its format. A local time is an instant if its values have offsets.
    Time(Type, Option<String>),
}

impl Wanted {
    fn parse(text: &str) -> Option<Self> {
        let text = text.trim().trim_end_matches('?');
        let (name, inner) = match text.split_once('(') {
            Some((name, rest)) => (name, Some(rest.strip_suffix(')')?.trim())),
            None => (text, None),
        };
        let name = name.split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase();
        let is_length = inner.is_none_or(|inner| inner.parse::<u32>().is_ok());
        let format =
            inner.filter(|_| !is_length).map(|format| format.trim_matches('\'').to_owned());
        Some(match name.as_str() {
            // One number is the scale in plans, and the digits in SQL.
            "decimal" => Self::Decimal(inner.map(str::to_owned)),
            "numeric" | "dec" | "number" => Self::Decimal(
                inner.map(|size| format!("{size}{}", if is_length { ", 0" } else { "" })),
            ),
            "hugeint" | "ubigint" if inner.is_none() => Self::Decimal(Some("0".to_owned())),
            "int32" | "long" if is_length => Self::Plain(Type::Int),
            "char" | "character" if is_length => Self::Plain(Type::Text),
            name => match Type::named(name)? {
                Type::Timestamp if name == "timestamp" || name == "datetime" => {
                    Self::Time(Type::LocalTimestamp, format)
                }
                ty @ (Type::Date | Type::Timestamp | Type::LocalTimestamp) => {
                    Self::Time(ty, format)
                }
                ty @ (Type::Int | Type::Float | Type::Text | Type::Bool | Type::Uuid)
                    if is_length =>
                {
                    Self::Plain(ty)
                }
                _ => return None,
            },
        })
    }

    pub(super) const fn is_number(&self) -> bool {
        matches!(self, Self::Plain(Type::Int | Type::Float) | Self::Decimal(_))
    }
}

/// Types by the names of columns.
pub(super) struct Given<'t>(Vec<(&'t str, Wanted)>);

impl<'t> Given<'t> {
    pub(super) fn parse(types: &'t [(String, String)]) -> Result<Self, Error> {
        let parsed = |(name, ty): &'t (String, String)| {
            let wanted = Wanted::parse(ty).ok_or_else(|| {
                Error::BadInput(format!("--types {name}: '{ty}' is no type; expected {TYPES}"))
            })?;
            Ok((name.as_str(), wanted))
        };
        types.iter().map(parsed).collect::<Result<_, _>>().map(Self)
    }

    /// The type of a column. The last one counts, and an exact name counts before one that is alike.
    pub(super) fn of(&self, column: &str) -> Option<&Wanted> {
        let like = folded(column);
        let alike = || self.0.iter().rfind(|(name, _)| like.is_some() && folded(name) == like);
        self.0.iter().rfind(|(name, _)| *name == column).or_else(alike).map(|(_, wanted)| wanted)
    }
}
