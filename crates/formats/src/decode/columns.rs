//! Reads one column of a batch: from texts to values.

use cortado_types::batch::{Column, NULL, Span, Texts, VALUE, Values};
use cortado_types::instant::Days;
use cortado_types::number::{NumberError, parse_decimal, parse_eight};
use cortado_types::{Type, bool_uuid, decimal, float};

use super::value::ValueProblem;
use super::{fixed, guessed};
use crate::csv::Dialect;
use crate::schema::{ColumnSchema, FileOptions};

/// Most fractional digits of a number of eight bytes.
const EIGHT_SCALE: u8 = 7;
/// `10^EIGHT_SCALE`. It and each mantissa with this scale are floats, so a division rounds once.
const EIGHT_POWER: f64 = 1e7;

/// Reads a column of a table.
#[derive(Clone, Copy)]
pub(super) struct ColumnReader<'t> {
    pub(super) column: &'t ColumnSchema,
    pub(super) files: &'t FileOptions,
    pub(super) dialect: Dialect,
    /// Whether the batch has columns instead of text.
    pub(super) of_columns: bool,
}

/// A null in a batch of columns, whose mark stands there.
pub(super) const NULL_SPAN: Span = (0, 0);

/// Why a field gives no number of 64 bits. It is small, since every field of a column returns one or
/// a number.
enum Other {
    /// It is a longer number.
    Wide,
    Problem(ValueProblem),
}

impl From<ValueProblem> for Other {
    fn from(problem: ValueProblem) -> Self {
        Self::Problem(problem)
    }
}

impl ColumnReader<'_> {
    /// Reads a column. Rows whose value can't be read get any value, and are reported to
    /// `on_problem`.
    pub(super) fn read(
        self,
        mut spans: Vec<Span>,
        texts: Texts<'_>,
        valid_utf8: bool,
        on_problem: impl FnMut(usize, ValueProblem),
    ) -> Column {
        if self.dialect.trim {
            spans.iter_mut().for_each(|span| *span = self.trimmed(*span, texts));
        }
        let converted = self.files.is_converted();
        match &self.files.null {
            None if !converted => {
                if let Some(values) = self.fixed(&spans, texts) {
                    return Column { values: Values::Numbers(values), states: Vec::new() };
                }
                self.values(spans, texts, valid_utf8, |span: Span| span.0 == span.1, on_problem)
            }
            words => {
                let words = words.as_deref().unwrap_or_default();
                // An empty field is no number and no time, so it is null whatever the words are.
                let empty = self.column.ty.ty != Type::Text;
                // In what clients convert, null has no bytes at all: an empty text has quotes, and what
                // was trimmed has blanks beside it.
                let nothing = |(start, end): Span| {
                    if self.of_columns {
                        return (start, end) == NULL_SPAN;
                    }
                    let before = (start as usize).checked_sub(1).map(|at| texts.payload.get(at));
                    let starts = matches!(before, None | Some(Some(b',' | b'\n')));
                    converted && starts && texts.payload.get(end as usize) == Some(&b',')
                };
                let is_null = |span: Span| {
                    let text = texts.get(span);
                    (text.is_empty() && (empty || nothing(span)))
                        || words.iter().any(|word| word.as_bytes() == text)
                };
                self.values(spans, texts, valid_utf8, is_null, on_problem)
            }
        }
    }

    /// A column that a file lacks.
    pub(super) fn nulls(self, rows: usize, on_problem: impl FnMut(usize, ValueProblem)) -> Column {
        self.values(
            vec![(0, 0); rows],
            Texts { payload: &[], side: &[] },
            true,
            |_| true,
            on_problem,
        )
    }

    /// The numbers of a column of [`fixed`] form, if all fit its type.
    fn fixed(self, spans: &[Span], texts: Texts<'_>) -> Option<Vec<i64>> {
        let (point, scale) = (self.column.spelling(self.files).decimal, self.column.ty.ty.scale()?);
        let values = fixed::read(texts.payload, spans, point, scale)?;
        let limit = 10i64.checked_pow(u32::from(self.column.digits));
        limit.is_none_or(|limit| values.iter().all(|value| *value < limit)).then_some(values)
    }

    fn trimmed(self, span: Span, texts: Texts<'_>) -> Span {
        let text = texts.get(span);
        let front = text.len() - self.dialect.trimmed_start(text).len();
        let start = span.0 + front as u32;
        (start, start + self.dialect.trimmed(text).len() as u32)
    }

    fn values(
        self,
        spans: Vec<Span>,
        texts: Texts<'_>,
        valid_utf8: bool,
        is_null: impl Fn(Span) -> bool,
        on_problem: impl FnMut(usize, ValueProblem),
    ) -> Column {
        let ty = self.column.ty;
        let time = &self.column.time;
        let malformed = || Other::Problem(ValueProblem::Malformed);
        match ty.ty {
            own if own.is_bytes() => {
                read_texts(ty.nullable, spans, texts, valid_utf8, is_null, on_problem)
            }
            Type::Timestamp => {
                let mut days = Days::default();
                let zone = self.column.zone.as_ref();
                let read =
                    |span| time.timestamp(texts.get(span), &mut days, zone).ok_or_else(malformed);
                read_numbers(ty.nullable, &spans, is_null, read, on_problem).0
            }
            Type::Date => {
                let read = |span| time.date(texts.get(span)).ok_or_else(malformed);
                read_numbers(ty.nullable, &spans, is_null, read, on_problem).0
            }
            Type::Bool => {
                let value = |span| bool_uuid::parse_bool(texts.get(span)).map(i64::from);
                let read = |span| value(span).ok_or_else(malformed);
                read_numbers(ty.nullable, &spans, is_null, read, on_problem).0
            }
            Type::Uuid => {
                let read = |span| bool_uuid::parse_uuid(texts.get(span)).ok_or_else(malformed);
                let (values, states, _) =
                    read_values(ty.nullable, &spans, is_null, read, on_problem);
                Column { values: Values::Wide(values), states }
            }
            _ if self.column.spelling(self.files).decimal == b',' => {
                self.numbers::<b','>(&spans, texts, is_null, on_problem)
            }
            _ => self.numbers::<b'.'>(&spans, texts, is_null, on_problem),
        }
    }

    fn numbers<const POINT: u8>(
        self,
        spans: &[Span],
        texts: Texts<'_>,
        is_null: impl Fn(Span) -> bool,
        on_problem: impl FnMut(usize, ValueProblem),
    ) -> Column {
        let nullable = self.column.ty.nullable;
        let Some(scale) = self.column.ty.ty.scale() else {
            let read = |span| self.float::<POINT>(texts, span);
            return read_numbers(nullable, spans, is_null, read, on_problem).0;
        };
        let limit = 10u64.checked_pow(u32::from(self.column.digits));
        let (column, wide) = match limit {
            None => {
                let read = |span| self.fast::<POINT>(texts, span, scale);
                read_numbers(nullable, spans, is_null, read, on_problem)
            }
            Some(limit) => {
                let read = |span| match self.fast::<POINT>(texts, span, scale) {
                    Ok(value) if value.unsigned_abs() >= limit => {
                        Err(Other::Problem(ValueProblem::OutOfRange))
                    }
                    other => other,
                };
                read_numbers(nullable, spans, is_null, read, on_problem)
            }
        };
        let (Values::Numbers(values), false) = (&column.values, wide.is_empty()) else {
            return column;
        };
        // They were read before, so they can be read again.
        let wide: Vec<_> = wide
            .into_iter()
            .map(|row| (row, self.wide(texts.get(spans[row])).unwrap_or_default()))
            .collect();
        Column { values: Values::widened(values.clone(), &wide), states: column.states }
    }

    /// Reads a number, most of them within a word.
    #[inline(always)]
    fn fast<const POINT: u8>(&self, texts: Texts<'_>, span: Span, scale: u8) -> Result<i64, Other> {
        let short = texts.last_eight::<POINT>(span, scale == 0);
        let widens = || {
            self.column.is_guessed
                && self.files.is_sampled
                && guessed::widens(texts.get(span), POINT, scale)
        };
        match short.and_then(|(eight, len)| parse_eight::<POINT>(eight, len, scale)) {
            Some(value) if scale > 0 => Ok(value),
            _ if widens() => Err(ValueProblem::Changed.into()),
            Some(value) => Ok(value),
            None if POINT == b'.' => match parse_decimal(texts.get(span), scale) {
                Ok(_) if scale == 0 && self.files.doubts(texts.get(span)) => {
                    Err(ValueProblem::InDoubt.into())
                }
                Ok(value) => Ok(value),
                Err(_) => self.exact(texts.get(span)),
            },
            None => self.exact(texts.get(span)),
        }
    }

    /// Reads a float, most of them within a word.
    #[inline(always)]
    fn float<const POINT: u8>(&self, texts: Texts<'_>, span: Span) -> Result<i64, Other> {
        let short = texts.last_eight::<POINT>(span, false);
        let short = short.and_then(|(eight, len)| parse_eight::<POINT>(eight, len, EIGHT_SCALE));
        match short.and_then(|mantissa| float::pack(mantissa as f64 / EIGHT_POWER)) {
            Some(value) => Ok(value),
            None => float::parse(texts.get(span), self.column.spelling(self.files))
                .map_err(|error| Other::Problem(error.into())),
        }
    }

    /// Reads a number in any spelling.
    #[inline(never)]
    fn exact(self, text: &[u8]) -> Result<i64, Other> {
        let value = self.wide(text).map_err(|error| Other::Problem(error.into()))?;
        match i64::try_from(value) {
            Ok(value) => Ok(value),
            Err(_) if self.column.ty.ty == Type::Int => Err(ValueProblem::OutOfRange.into()),
            Err(_) => Err(Other::Wide),
        }
    }

    fn wide(self, text: &[u8]) -> Result<i128, NumberError> {
        let scale = self.column.ty.ty.scale().unwrap_or(0);
        decimal::parse(text, scale, self.column.digits, self.column.spelling(self.files))
    }
}

/// Reads numbers; also returns the rows whose number needs more than 64 bits.
fn read_numbers(
    nullable: bool,
    spans: &[Span],
    is_null: impl Fn(Span) -> bool,
    read: impl FnMut(Span) -> Result<i64, Other>,
    on_problem: impl FnMut(usize, ValueProblem),
) -> (Column, Vec<usize>) {
    let (values, states, wide) = read_values(nullable, spans, is_null, read, on_problem);
    (Column { values: Values::Numbers(values), states }, wide)
}

/// Reads values; returns them, their states, and the rows whose value is [`Other::Wide`].
#[inline(always)]
fn read_values<T: Default>(
    nullable: bool,
    spans: &[Span],
    is_null: impl Fn(Span) -> bool,
    mut read: impl FnMut(Span) -> Result<T, Other>,
    mut on_problem: impl FnMut(usize, ValueProblem),
) -> (Vec<T>, Vec<u8>, Vec<usize>) {
    let mut nulls = Nulls::new(nullable);
    let mut values = Vec::with_capacity(spans.len());
    let mut wide = Vec::new();
    for (row, span) in spans.iter().enumerate() {
        let value = if is_null(*span) {
            nulls.add(row).map(|()| T::default()).map_err(Other::from)
        } else {
            read(*span)
        };
        values.push(value.unwrap_or_else(|other| {
            match other {
                Other::Wide => wide.push(row),
                Other::Problem(problem) => on_problem(row, problem),
            }
            T::default()
        }));
    }
    (values, nulls.close(spans.len()), wide)
}

fn read_texts(
    nullable: bool,
    spans: Vec<Span>,
    texts: Texts<'_>,
    valid_utf8: bool,
    is_null: impl Fn(Span) -> bool,
    mut on_problem: impl FnMut(usize, ValueProblem),
) -> Column {
    let mut nulls = Nulls::new(nullable);
    for (row, span) in spans.iter().enumerate() {
        let checked = if is_null(*span) {
            nulls.add(row)
        } else if !valid_utf8 && simdutf8::basic::from_utf8(texts.get(*span)).is_err() {
            Err(ValueProblem::NotUtf8)
        } else {
            Ok(())
        };
        if let Err(problem) = checked {
            on_problem(row, problem);
        }
    }
    let states = nulls.close(spans.len());
    Column { values: Values::Texts(spans), states }
}

/// The rows of a column without a value.
pub(super) struct Nulls {
    allowed: bool,
    states: Vec<u8>,
}

impl Nulls {
    pub(super) fn new(allowed: bool) -> Self {
        Self { allowed, states: Vec::new() }
    }

    pub(super) fn add(&mut self, row: usize) -> Result<(), ValueProblem> {
        if !self.allowed {
            return Err(ValueProblem::Empty);
        }
        self.states.resize(row, VALUE);
        self.states.push(NULL);
        Ok(())
    }

    pub(super) fn close(mut self, rows: usize) -> Vec<u8> {
        if !self.states.is_empty() {
            self.states.resize(rows, VALUE);
        }
        self.states
    }
}
