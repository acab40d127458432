//! Computes a function row by row, for values that must be taken apart anyway.

use std::cell::OnceCell;

use cortado_types::batch::{Column, ERROR, NULL, VALUE, Values};
use cortado_types::interval::Interval;
use cortado_types::json::{Json, Stored};
use cortado_types::wire::Cell;
use cortado_types::zoned::TimeZone;
use cortado_types::{Item, Numeric, OBJECT_PARTS, PARTS, PRINTED_BYTES, Type, array, float, steps};

use super::texts::RESULT_BYTES;
use super::{ROW_STEPS, characters, numerics, worst};
use crate::arena::{Built, Full, StringArena};
use crate::arguments::Arguments;
use crate::matcher::Matcher;

/// A value or null; `None` is an error.
pub(crate) type Computed<'a> = Option<Option<Item<'a>>>;

#[expect(clippy::unnecessary_wraps, reason = "wrapping is its job")]
pub(crate) fn value<'a>(value: impl Into<Item<'a>>) -> Computed<'a> {
    Some(Some(value.into()))
}

#[expect(clippy::unnecessary_wraps, reason = "wrapping is its job")]
pub(crate) fn or_null<'a>(value: Option<impl Into<Item<'a>>>) -> Computed<'a> {
    Some(value.map(Into::into))
}

/// The arguments in one row.
pub(crate) struct Row<'a> {
    arguments: &'a Arguments<'a>,
    row: usize,
    zone: OnceCell<TimeZone>,
}

impl<'a> Row<'a> {
    pub(crate) fn types(&self) -> &[Type] {
        &self.arguments.types
    }

    /// A function may copy all its arguments, take them apart, and print them.
    fn check_size(&self) -> Result<(), Full> {
        let all = || self.types().iter().enumerate().map(|(at, ty)| (ty, self.bytes(at)));
        let bytes: usize = all().map(|(_, bytes)| bytes.len()).sum();
        steps::take(ROW_STEPS)?;
        let fits = bytes < PARTS / OBJECT_PARTS
            || bytes <= RESULT_BYTES
                && all().map(|(ty, bytes)| ty.parts(bytes)).sum::<usize>() <= PARTS
                && all().map(|(ty, bytes)| ty.printed_bytes(Cell::Text(bytes))).sum::<usize>()
                    <= PRINTED_BYTES;
        if fits { Ok(()) } else { Err(Full) }
    }

    /// `None` for an argument that is null or missing.
    pub(crate) fn cell(&self, at: usize) -> Option<Cell<'a>> {
        let operand =
            self.arguments.operands.get(at).filter(|operand| operand.state(self.row) == VALUE)?;
        Some(match operand.is_text() {
            true => Cell::Text(self.arguments.texts.get(operand.span(self.row))),
            false => Cell::Number(operand.number(self.row)),
        })
    }

    /// The arguments from this one on.
    pub(crate) fn cells(&self, from: usize) -> impl Iterator<Item = Option<Cell<'a>>> {
        (from..self.types().len()).map(|at| self.cell(at))
    }

    pub(crate) fn bytes(&self, at: usize) -> &'a [u8] {
        if let Some(Cell::Text(bytes)) = self.cell(at) { bytes } else { &[] }
    }

    pub(crate) fn text(&self, at: usize) -> &'a str {
        characters(self.bytes(at))
    }

    pub(crate) fn number(&self, at: usize) -> i128 {
        if let Some(Cell::Number(number)) = self.cell(at) { number } else { 0 }
    }

    pub(crate) fn narrow(&self, at: usize) -> i64 {
        self.number(at) as i64
    }

    pub(crate) fn float(&self, at: usize) -> f64 {
        float::unpack(self.narrow(at))
    }

    pub(crate) fn matcher(&self) -> Option<&'a Matcher> {
        self.arguments.matcher
    }

    pub(crate) fn numeric(&self, at: usize) -> Option<Numeric> {
        numerics::value(self.arguments, at, self.row)
    }

    pub(crate) fn items(
        &self,
        at: usize,
    ) -> impl Iterator<Item = Option<Item<'a>>> + Clone + use<'a> {
        array::items(self.bytes(at)).take_while(|_| steps::take(1).is_ok())
    }

    pub(crate) fn interval(&self, at: usize) -> Option<Interval> {
        Interval::decode(self.bytes(at))
    }

    pub(crate) fn stored(&self, at: usize) -> Option<Stored<'a>> {
        Stored::of(self.bytes(at))
    }

    /// A null is JSON's `null`.
    pub(crate) fn json(&self, at: usize) -> Option<Json> {
        self.cell(at).map_or(Some(Json::Null), |_| Json::decode(self.bytes(at)))
    }

    /// The zone that a literal names. The session has checked it.
    pub(crate) fn zone(&self, at: usize) -> Option<&TimeZone> {
        self.cell(at).map(|_| {
            self.zone.get_or_init(|| TimeZone::get(self.text(at)).unwrap_or(TimeZone::UTC))
        })
    }
}

impl<'a> Arguments<'a> {
    /// A null among the first `strict` arguments gives null.
    pub(crate) fn rowwise(
        &self,
        strict: usize,
        arena: &mut StringArena<'a>,
        compute: &dyn for<'r> Fn(&Row<'r>) -> Computed<'r>,
    ) -> Built {
        let mut states = worst(&self.operands);
        states.resize(self.rows, VALUE);
        let (mut numbers, mut wide, mut spans) =
            (vec![0; self.rows], Vec::new(), vec![(0, 0); self.rows]);
        let mut current = Row { arguments: self, row: 0, zone: OnceCell::new() };
        for (row, state) in states.iter_mut().enumerate() {
            current.row = row;
            if *state == ERROR
                || *state == NULL && current.cells(0).take(strict).any(|cell| cell.is_none())
            {
                continue;
            }
            current.check_size()?;
            *state = VALUE;
            match compute(&current) {
                None => *state = ERROR,
                Some(None) => *state = NULL,
                Some(Some(Item::Bytes(bytes))) => {
                    spans[row] = arena.push(&bytes).map(|()| arena.close())?
                }
                Some(Some(Item::Number(number))) => match i64::try_from(number) {
                    Ok(number) => numbers[row] = number,
                    Err(_) => wide.push((row, number)),
                },
            }
        }
        if states.iter().all(|state| *state == VALUE) {
            states.clear();
        }
        let values = if self.gives.is_bytes() {
            Values::Texts(spans)
        } else {
            Values::widened(numbers, &wide)
        };
        Ok(Column { values, states })
    }
}
