//! Computes a function over whole columns.

use cortado_types::Type;
use cortado_types::batch::{Column, Texts};

use crate::arena::{Full, StringArena};
use crate::function::{Function, RegexUse, Side};
use crate::kernels::{Operand, casts, choices, conditions, dates, numbers, searches, texts, times};
use crate::matcher::Matcher;

/// The operands of a function, and the type of the first.
pub(super) struct Arguments<'a> {
    pub(super) operands: Vec<Operand<'a>>,
    pub(super) first: Type,
    pub(super) rows: usize,
    pub(super) texts: Texts<'a>,
    pub(super) matcher: Option<&'a Matcher>,
}

impl<'a> Arguments<'a> {
    /// The first operands; the compiler gives each function as many as it takes.
    fn take<const N: usize>(&self) -> [Operand<'a>; N] {
        *self.operands.first_chunk().expect("the compiler has counted them")
    }

    /// A column of values of type `ty`.
    pub(super) fn apply(
        &self,
        function: Function,
        ty: Type,
        arena: &mut StringArena<'a>,
    ) -> Result<Column, Full> {
        let (rows, texts) = (self.rows, self.texts);
        let one = || self.take::<1>()[0];
        Ok(match function {
            Function::If => choices::choose(self.take(), rows),
            Function::Greatest => choices::extreme(true, self.take(), rows, texts),
            Function::Least => choices::extreme(false, self.take(), rows, texts),
            Function::Same => conditions::same(self.take(), rows, texts),
            Function::MayHold => conditions::may_hold(one(), rows),
            Function::Sign => numbers::sign(one(), rows),
            Function::Quotient => numbers::quotient(self.take(), rows, ty),
            Function::Power => numbers::power(self.take(), rows),
            Function::Absolute => numbers::absolute(one(), rows, ty),
            Function::Round(rounding, by, times) => {
                numbers::round(rounding, (by, times), one(), rows, ty)
            }
            Function::Float(function) => numbers::float(function, one(), rows),
            Function::Upper => texts::change_case(true, one(), rows, arena)?,
            Function::Lower => texts::change_case(false, one(), rows, arena)?,
            Function::Length => texts::length(one(), rows, texts),
            Function::Concat => texts::concat(&self.operands, rows, arena)?,
            Function::Replace => texts::replace(self.take(), rows, arena)?,
            Function::Substring => {
                let length = self.operands.get(2).copied();
                texts::substring(self.take(), length, rows, texts)?
            }
            Function::Left => texts::end_of_text(Side::Start, self.take(), rows, texts)?,
            Function::Right => texts::end_of_text(Side::End, self.take(), rows, texts)?,
            Function::Trim(side) => texts::trim(side, self.take(), rows, texts)?,
            Function::Like(escape) if self.matcher.is_none() => {
                searches::like(self.take(), escape, rows, texts)
            }
            Function::In | Function::Like(_) | Function::Regex(RegexUse::Matches) => {
                searches::matches(one(), self.matcher, rows, texts)
            }
            Function::Regex(RegexUse::Extract(group)) => {
                searches::extract(one(), self.matcher, group, rows, texts)?
            }
            Function::Regex(RegexUse::Replace { all }) => {
                searches::replace(self.take(), self.matcher, all, rows, arena)?
            }
            Function::Has(side) => searches::has(side, self.take(), rows, texts),
            Function::Position => searches::position(self.take(), rows, texts),
            Function::SplitPart => searches::split_part(self.take(), rows, texts)?,
            Function::Pad(side) => texts::pad(side, self.take(), rows, arena)?,
            Function::Repeat => texts::repeat(self.take(), rows, arena)?,
            Function::Reverse => texts::reverse(one(), rows, arena)?,
            Function::MakeDate => dates::make(self.take(), rows),
            Function::FromEpoch => times::from_epoch(one(), rows),
            Function::Bin(width) => times::bin(width, self.take(), rows),
            Function::WriteTime => times::write(self.take(), rows, arena)?,
            Function::ReadTime => times::read(self.take(), rows, texts),
            Function::Clock(part) => times::clock(part, one(), rows),
            Function::Epoch => times::epoch(one(), rows, ty),
            Function::Midnight => times::midnight(one(), rows),
            Function::Truncate(unit) => times::truncate(unit, one(), rows),
            Function::TruncateIn(unit) => times::truncate_in(unit, self.take(), rows, texts),
            Function::Shift(interval) => times::shift(interval, one(), rows),
            Function::InZone => times::in_zone(self.take(), rows, texts),
            Function::AddDays => dates::add_days(self.take(), rows),
            Function::Difference(unit) => times::difference(unit, self.take(), rows),
            Function::Cast { .. } if ty == Type::Text => {
                casts::to_text(one(), self.first, rows, arena)?
            }
            Function::Cast { digits, lenient } => {
                casts::convert(one(), (self.first, ty), (digits, lenient), rows, texts)
            }
        })
    }
}
