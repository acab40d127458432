//! Calculations whose operands or results are numerics.

use cortado_types::batch::{Column, ERROR, VALUE};
use cortado_types::number::Rounding;
use cortado_types::{Numeric, Type, float};

use super::{checked, worst};
use crate::arena::{Built, StringArena};
use crate::arguments::Arguments;
use crate::program::Arithmetic;

/// The value of an operand in a row. It may be any number, or a text.
pub(crate) fn value(args: &Arguments<'_>, at: usize, row: usize) -> Option<Numeric> {
    let operand = args.operands[at];
    match args.types[at] {
        Type::Numeric(_) | Type::Quotient(_) => Numeric::decode(args.texts.get(operand.span(row))),
        Type::Text => Numeric::parse(args.texts.get(operand.span(row)).trim_ascii()).ok(),
        Type::Float => Numeric::of_float(float::unpack(operand.narrow(row))),
        ty => Some(Numeric::of_decimal(operand.number(row), ty.scale().unwrap_or(0))),
    }
}

/// The numerics that `f` gives for the rows whose operands all have a value. `None` is an error.
fn numerics(
    args: &Arguments<'_>,
    arena: &mut StringArena<'_>,
    f: &dyn Fn(usize) -> Option<Numeric>,
) -> Built {
    let (mut bytes, mut failed) = (Vec::new(), Vec::new());
    let mut column = args.spans(|row| {
        bytes.clear();
        f(row).map_or_else(|| failed.push(row), |value| value.encode(&mut bytes));
        arena.push(&bytes)?;
        Ok(arena.close())
    })?;
    for row in failed {
        column.states.resize(args.rows, VALUE);
        column.states[row] = ERROR;
    }
    Ok(column)
}

/// A result of the type `Quotient` has 38 digits. One of the type `Numeric` is exact, or a quotient as PostgreSQL rounds it.
pub(crate) fn calculate(
    op: Arithmetic,
    args: &Arguments<'_>,
    arena: &mut StringArena<'_>,
) -> Built {
    if let (Arithmetic::Divide, Type::Numeric(scale)) = (op, args.gives) {
        return numerics(args, arena, &|row| {
            value(args, 0, row)?.divided_to(value(args, 1, row)?, scale)
        });
    }
    let f: fn(Numeric, Numeric) -> Option<Numeric> = match (op, args.gives) {
        (Arithmetic::Divide, _) => Numeric::divided,
        (Arithmetic::Remainder, _) => |l, r| Some(l.divided_whole(r)?.1),
        (Arithmetic::Add, Type::Quotient(_)) => Numeric::plus_approximately,
        (Arithmetic::Subtract, Type::Quotient(_)) => |l, r| l.plus_approximately(r.negated()),
        (Arithmetic::Multiply, Type::Quotient(_)) => Numeric::times_approximately,
        (Arithmetic::Add, _) => Numeric::plus,
        (Arithmetic::Subtract, _) => |l, r| l.plus(r.negated()),
        (Arithmetic::Multiply, _) => Numeric::times,
    };
    numerics(args, arena, &|row| f(value(args, 0, row)?, value(args, 1, row)?))
}

pub(crate) fn convert(args: &Arguments<'_>, arena: &mut StringArena<'_>) -> Built {
    numerics(args, arena, &|row| value(args, 0, row))
}

pub(crate) fn absolute(args: &Arguments<'_>, arena: &mut StringArena<'_>) -> Built {
    numerics(args, arena, &|row| value(args, 0, row).map(Numeric::absolute))
}

pub(crate) fn round(
    rounding: Rounding,
    digits: i16,
    args: &Arguments<'_>,
    arena: &mut StringArena<'_>,
) -> Built {
    numerics(args, arena, &|row| value(args, 0, row)?.rounded(rounding, digits.into()))
}

pub(crate) fn sign(args: &Arguments<'_>) -> Column {
    checked(worst(&args.operands), args.rows, Type::Int, |row| {
        value(args, 0, row).map(Numeric::sign)
    })
}

pub(crate) fn whole_quotient(args: &Arguments<'_>) -> Column {
    checked(worst(&args.operands), args.rows, Type::Decimal(0), |row| {
        value(args, 0, row)?.divided_whole(value(args, 1, row)?)?.0.to_decimal(0)
    })
}
