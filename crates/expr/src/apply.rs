//! Computes a function over whole columns.

use cortado_types::Type;
use cortado_types::batch::Column;

use crate::arena::{Full, StringArena};
use crate::arguments::Arguments;
use crate::function::{Function, RegexUse};
use crate::kernels::{
    casts, choices, conditions, dates, numbers, numerics, searches, texts, times,
};
use crate::registry::Form;

impl<'a> Arguments<'a> {
    pub(super) fn apply(
        &self,
        function: Function,
        arena: &mut StringArena<'a>,
    ) -> Result<Column, Full> {
        let (rows, texts, ty) = (self.rows, self.texts, self.gives);
        let is_compound =
            ty.is_compound() || self.types.first().is_some_and(|first| first.is_compound());
        let has_numerics =
            ty.is_numeric() || self.types.first().is_some_and(|first| first.is_numeric());
        Ok(match function {
            Function::Scalar(scalar) | Function::Regex(RegexUse::By(scalar)) => {
                match scalar.entry().form {
                    Form::Rowwise(signature) => {
                        self.rowwise(signature.strict, arena, signature.compute)?
                    }
                    Form::Kernel { compute, .. } => compute(self, arena)?,
                    Form::Bound(_) | Form::Syntax => unreachable!("they become other operations"),
                }
            }
            Function::Relabel => self.one().to_column(rows),
            Function::Sign if has_numerics => numerics::sign(self),
            Function::Absolute if has_numerics => numerics::absolute(self, arena)?,
            Function::Quotient if has_numerics => numerics::whole_quotient(self),
            Function::RoundNumeric(rounding, digits) => {
                numerics::round(rounding, digits, self, arena)?
            }
            Function::If => choices::choose(self.take(), rows),
            Function::Greatest => choices::extreme(true, self.take(), rows, texts),
            Function::Least => choices::extreme(false, self.take(), rows, texts),
            Function::Same => conditions::same(self.take(), rows, texts),
            Function::MayHold => conditions::may_hold(self.one(), rows),
            Function::Sign => numbers::sign(self.one(), rows),
            Function::Quotient => numbers::quotient(self.take(), rows, ty),
            Function::Absolute => numbers::absolute(self.one(), rows, ty),
            Function::Round(rounding, by, times) => {
                numbers::round(rounding, (by, times), self.one(), rows, ty)
            }
            Function::Float(function) => numbers::float(function, self.one(), rows),
            Function::Concat => texts::concat(&self.operands, rows, arena)?,
            Function::Substring => {
                let length = self.operands.get(2).copied();
                texts::substring(self.take(), length, rows, texts)?
            }
            Function::Trim(side) => texts::trim(side, self.take(), rows, texts)?,
            Function::Like(escape) if self.matcher.is_none() => {
                searches::like(self.take(), escape, rows, texts)
            }
            Function::In | Function::Like(_) | Function::Regex(RegexUse::Matches) => {
                searches::matches(self.one(), self.matcher, rows, texts)
            }
            Function::Regex(RegexUse::Extract(group)) => {
                searches::extract(self.one(), self.matcher, group, rows, texts)?
            }
            Function::Regex(RegexUse::Replace { all }) => {
                searches::replace(self.take(), self.matcher, all, rows, arena)?
            }
            Function::FromEpoch => times::from_epoch(self.one(), rows),
            Function::Bin(width) => times::bin(width, self.take(), rows),
            Function::WriteTime => times::write(self.take(), rows, arena)?,
            Function::ReadTime => times::read(self.take(), rows, texts),
            Function::Clock(part) => times::clock(part, self.one(), rows),
            Function::Epoch => times::epoch(self.one(), rows, ty),
            Function::Midnight => times::midnight(self.one(), rows),
            Function::Truncate(unit) => times::truncate(unit, self.one(), rows),
            Function::TruncateIn(unit) => times::truncate_in(unit, self.take(), rows, texts),
            Function::Shift(interval) => times::shift(interval, self.one(), rows),
            Function::InZone => times::in_zone(self.take(), rows, texts),
            Function::FromZone => times::from_zone(self.take(), rows, texts),
            Function::AddDays => dates::add_days(self.take(), rows),
            Function::Difference(unit) => times::difference(unit, self.take(), rows),
            Function::Cast { .. } if ty == Type::Text && self.operands.len() == 1 => {
                casts::to_text(self.one(), self.types[0], rows, arena)?
            }
            Function::Cast { digits, lenient, strict } => {
                let mut column = match ty.is_numeric() {
                    _ if is_compound => {
                        self.rowwise(1, arena, |row| casts::compound(row, ty, digits))?
                    }
                    _ if self.operands.len() == 2 => times::cast_in(self.take(), rows, arena)?,
                    true => numerics::convert(self, arena)?,
                    false => casts::convert(self.one(), (self.types[0], ty), digits, rows, texts),
                };
                if strict {
                    casts::refuse_loose(&mut column, self.one(), ty, rows, texts);
                }
                if lenient { casts::excuse(column, self.one()) } else { column }
            }
            Function::Narrow { bits, lenient } => {
                let column = casts::narrow(self.one(), bits, rows);
                if lenient { casts::excuse(column, self.one()) } else { column }
            }
        })
    }
}
