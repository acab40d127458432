//! Chooses the type of a column from its values, and from what the user says.

use std::collections::BTreeSet;

use cortado_engine::Type;

use super::choice::Choice;
use super::reasons::{Reasons, two_orders};
use crate::discover::columns::{Column, Reading};
use crate::discover::given::Wanted;
use crate::discover::times;
use crate::discover::witnesses::is_uuid;
use crate::error::Untyped;
use crate::numbers::Numbers;
use crate::sniff::sample::Findings;
use crate::text::is_bool;

/// The numbers of a column with their decimal separator, or the reason why they have none.
pub(super) type Spelled<'n> = Result<(&'n Numbers<'n>, u8), Untyped>;

pub(super) struct Chooser<'c> {
    pub(super) reasons: Reasons<'c>,
    /// How the columns that leave no doubt write days.
    pub(super) days: BTreeSet<&'static str>,
    pub(super) is_in_doubt: bool,
    pub(super) files: &'c [String],
    pub(super) found: &'c mut Findings,
}

impl Chooser<'_> {
    pub(super) fn guess(&mut self, column: &Column, numbers: Option<Spelled<'_>>) -> Choice {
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
                Err(self.reasons.may_be_numbers(&column.name, numbers, &[], why))
            }
            (None, Some(numbers)) => self.of_numbers(&column.name, numbers).map(Choice::from),
            (None, None) => self.of_others(column),
        };
        let name = &column.name;
        if column.has_decimals && column.declared == Some(Type::Float) {
            let why = format!(
                "has floats in some files, and decimals in others; say --types '{name}=decimal' or --types '{name}=double'"
            );
            self.doubt(column, &Untyped::new(&[], why));
        }
        if let Ok(choice) = &guessed
            && choice.format.as_ref().is_some_and(|format| format.to_string().contains("%y"))
        {
            self.found.words.push(format!("the years of '{name}' are 1969 to 2068"));
        }
        guessed.unwrap_or_else(|mut untyped| {
            untyped.why += &format!(". --types '{name}=text' keeps the characters");
            self.doubt(column, &untyped);
            Type::Text.into()
        })
    }

    pub(super) fn doubt(&mut self, column: &Column, why: &Untyped) {
        self.found.words.push(format!("'{}' is in doubt", column.name));
        self.found.doubt((why.about)(column.name.clone()), column.sentence(why, self.files));
    }

    /// Fails with the reason why the numbers stay text.
    fn of_numbers(&mut self, name: &str, numbers: Spelled<'_>) -> Result<Type, Untyped> {
        let (numbers, point) = numbers?;
        if !numbers.add_up() {
            let mut units = Vec::from_iter(numbers.units.iter().map(|unit| format!("in {unit}")));
            units.extend((units.len() == 1).then(|| "without a unit".to_owned()));
            let example = numbers.units.last().map_or("", String::as_str).as_bytes();
            let why = format!("has numbers {}, which do not add up", units.join(" and "));
            return Err(Untyped::new(example, why));
        }
        if let Some(value) = numbers.may_be_code() {
            let shown = String::from_utf8_lossy(value);
            let why = format!(
                "has {shown}, which may be a code or have an exponent; --types '{name}=decimal' reads numbers"
            );
            return Err(Untyped::new(value, why));
        }
        let ty = numbers.ty(point);
        self.is_in_doubt |= numbers.may_widen(point);
        match ty {
            Type::Text if numbers.scale(point) > 0 => {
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
            if let Some(all) = times::find_mixed(column.values()) {
                let are_dates = all.iter().all(|spelling| spelling.ty == Type::Date);
                let ty = if are_dates { Type::Date } else { kind_of_times(column) };
                let formats =
                    Vec::from_iter(all.iter().filter_map(|spelling| spelling.format.clone()));
                return Ok(Choice { format: Some(formats.into()), ..ty.into() });
            }
            Err(Untyped::new(
                &[],
                "has times in several spellings; read their files one by one, or convert them with strptime",
            ))
        } else {
            let why =
                self.reasons.stray_words(column).or_else(|| self.reasons.unknown_spelling(column));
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
            let format = spelling.format.clone().map(|format| match may_be_text {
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

    /// Takes from the values what a given type leaves open.
    pub(super) fn complete(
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
                if numbers.map_or(column.declared == Some(Type::Float), |(numbers, point)| {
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
