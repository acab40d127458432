//! Computes a function over whole columns.

use cortado_types::Type;

use crate::arena::{Built, StringArena};
use crate::arguments::Arguments;
use crate::function::{Function, RegexUse};
use crate::kernels::{
    casts, choices, conditions, dates, numbers, numerics, searches, texts, times,
};
use crate::registry::Form;

impl<'a> Arguments<'a> {
    pub(super) fn apply(&self, function: Function, arena: &mut StringArena<'a>) -> Built {
        let (rows, texts, ty) = (self.rows, self.texts, self.gives);
        let first = self.types.first().copied().unwrap_or(ty);
        let is_compound = ty.is_compound() || first.is_compound();
        let has_numerics = ty.is_numeric() || first.is_numeric();
        Ok(match function {
            Function::Scalar(scalar) | Function::Regex(RegexUse::By(scalar)) => {
                match scalar.entry().form {
                    Form::Rowwise(signature) => {
                        self.rowwise(signature.strict, arena, &signature.compute)?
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
            Function::Greatest => choices::extreme(true, self),
            Function::Least => choices::extreme(false, self),
            Function::Same => conditions::same(self.take(), rows, texts),
            Function::MayHold => conditions::may_hold(self.one(), rows),
            Function::Sign => numbers::sign(self.one(), rows),
            Function::Quotient => numbers::quotient(self.take(), rows, ty),
            Function::Absolute => numbers::absolute(self.one(), rows, ty),
            Function::Round(rounding, by, times) => numbers::round(rounding, by, times, self),
            Function::Float(function) => numbers::float(function, self.one(), rows),
            Function::Concat => texts::concat(self, arena)?,
            Function::Substring => texts::substring(self)?,
            Function::Trim(side) => texts::trim(side, self)?,
            Function::Like(escape) if self.matcher.is_none() => searches::like(escape, self),
            Function::In | Function::Like(_) | Function::Regex(RegexUse::Matches) => {
                searches::matches(self)
            }
            Function::Regex(RegexUse::Extract(group)) => searches::extract(group, self)?,
            Function::Regex(RegexUse::Replace { all }) => searches::replace(all, self, arena)?,
            Function::FromEpoch => times::from_epoch(self.one(), rows),
            Function::Bin(width) => times::bin(width, self.take(), rows),
            Function::WriteTime => times::write(self, arena)?,
            Function::ReadTime => times::read(self.take(), rows, texts),
            Function::Clock(part) => times::clock(part, self.one(), rows),
            Function::Epoch => times::epoch(self.one(), rows, ty),
            Function::Midnight => times::midnight(self.one(), rows),
            Function::Truncate(unit) => times::truncate(unit, self.one(), rows),
            Function::TruncateIn(unit) => times::truncate_in(unit, self),
            Function::Shift(interval) => times::shift(interval, self.one(), rows),
            Function::InZone => times::in_zone(self),
            Function::FromZone => times::from_zone(self),
            Function::AddDays => dates::add_days(self.take(), rows),
            Function::Difference(unit) => times::difference(unit, self.take(), rows),
            Function::Cast { .. } if ty == Type::Text && self.operands.len() == 1 => {
                casts::to_text(self, arena)?
            }
            Function::Cast { digits, lenient, strict } => {
                let mut column = match ty.is_numeric() {
                    _ if is_compound => {
                        self.rowwise(1, arena, &|row| casts::compound(row, ty, digits))?
                    }
                    _ if self.operands.len() == 2 => times::cast_in(self, arena)?,
                    true => numerics::convert(self, arena)?,
                    false => casts::convert(digits, self),
                };
                if strict {
                    casts::refuse_loose(&mut column, self);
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
