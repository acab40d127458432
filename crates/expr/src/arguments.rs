//! What a kernel gets.

use cortado_types::batch::{Column, Span, Texts, VALUE, Values};
use cortado_types::{Type, steps};

use crate::arena::{Built, Full};
use crate::floats;
use crate::kernels::{Operand, ROW_STEPS, worst};
use crate::matcher::Matcher;

/// The operands of a function, and their types.
pub(super) struct Arguments<'a> {
    pub(super) operands: Vec<Operand<'a>>,
    pub(super) types: Vec<Type>,
    /// The type of the result.
    pub(super) gives: Type,
    pub(super) rows: usize,
    pub(super) texts: Texts<'a>,
    pub(super) matcher: Option<&'a Matcher>,
}

impl<'a> Arguments<'a> {
    /// The first operands; the compiler gives each function as many as it takes.
    pub(super) fn take<const N: usize>(&self) -> [Operand<'a>; N] {
        *self.operands.first_chunk().expect("the compiler has counted them")
    }

    pub(super) fn one(&self) -> Operand<'a> {
        self.take::<1>()[0]
    }

    /// The spans that `f` gives for the rows whose operands all have a value.
    pub(super) fn spans(&self, mut f: impl FnMut(usize) -> Result<Span, Full>) -> Built {
        let states = worst(&self.operands);
        let mut spans = vec![(0, 0); self.rows];
        for (row, span) in spans.iter_mut().enumerate() {
            if states.get(row).is_none_or(|state| *state == VALUE) {
                steps::take(ROW_STEPS)?;
                *span = f(row)?;
            }
        }
        Ok(Column { values: Values::Texts(spans), states })
    }

    /// Applies a function to floats. Take it from `libm`: those of operating systems differ in the last bit.
    pub(super) fn floats(&self, f: fn(f64) -> f64) -> Column {
        floats::zip(self.one(), self.one(), self.rows, |value, _| f(value))
    }
}
