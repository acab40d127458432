//! Compiles functions of numbers.

use sqlparser::ast::{CeilFloorKind, DateTimeField, Expr};

use super::{Compiled, Compiler};
use crate::expr::call::whole_literal;
use crate::expr::function::{FloatFunction, Function, Rounding};
use crate::expr::program::{NodeId, Op};
use crate::number;
use crate::types::Type;

impl Compiler<'_> {
    /// Compiles the only argument of a function of numbers.
    fn numeric(&mut self, name: &str, args: &[&Expr]) -> Compiled {
        let [arg] = args[..] else {
            return Err(format!("'{name}' takes 1 argument, found {}", args.len()));
        };
        let node = self.expression(arg)?;
        match self.ty(node) {
            ty if ty.is_number() => Ok(node),
            ty => Err(format!("'{name}' can't be applied to {ty}; expected a number")),
        }
    }

    pub(in crate::expr) fn absolute(&mut self, args: &[&Expr]) -> Compiled {
        let node = self.numeric("abs", args)?;
        let op = Op::Call(Function::Absolute, [node].into());
        Ok(self.node(op, self.ty(node), &[node], true))
    }

    /// Compiles `sqrt(x)` and the like.
    pub(in crate::expr) fn float_call(
        &mut self,
        name: &str,
        function: FloatFunction,
        args: &[&Expr],
    ) -> Compiled {
        let node = self.numeric(name, args)?;
        let node = self.float(node)?;
        let op = Op::Call(Function::Float(function), [node].into());
        Ok(self.node(op, Type::Float, &[node], true))
    }

    /// Compiles `round(x)` and `round(x, digits)`.
    pub(in crate::expr) fn round(&mut self, args: &[&Expr]) -> Compiled {
        let (value, digits) = match args {
            [_, digits] => {
                let digits = whole_literal(digits)
                    .ok_or_else(|| format!("'{digits}' is no whole number; 'round' needs one"))?;
                (&args[..1], digits)
            }
            _ => (args, 0),
        };
        let node = self.numeric("round", value)?;
        self.rounded(Rounding::Nearest, node, digits)
    }

    /// Compiles `floor(x)` and `ceil(x)`.
    pub(in crate::expr) fn floor_or_ceil(
        &mut self,
        rounding: Rounding,
        value: &Expr,
        kind: &CeilFloorKind,
    ) -> Compiled {
        let name = if rounding == Rounding::Floor { "floor" } else { "ceil" };
        if *kind != CeilFloorKind::DateTimeField(DateTimeField::NoDateTime) {
            return Err(format!("'{name}' takes 1 argument"));
        }
        let node = self.numeric(name, &[value])?;
        self.rounded(rounding, node, 0)
    }

    /// A number with at most this many fractional digits; with less than none, the last whole digits
    /// are zeros.
    pub(super) fn rounded(&mut self, rounding: Rounding, node: NodeId, digits: i64) -> Compiled {
        let Some(scale) = self.ty(node).scale() else {
            if digits != 0 {
                return Err("a float64 has no decimal digits; expected for example \
                            round(cast(x as decimal(38, 6)), 2)"
                    .to_owned());
            }
            let function = Function::Float(FloatFunction::Round(rounding));
            return Ok(self.node(Op::Call(function, [node].into()), Type::Float, &[node], false));
        };
        if digits >= i64::from(scale) {
            return Ok(node);
        }
        let power = |exponent: i64| u8::try_from(exponent).ok().and_then(number::power_of_ten);
        let by = digits.checked_neg().and_then(|more| power(more.checked_add(scale.into())?));
        let (Some(by), Some(times)) = (by, power((-digits).max(0))) else {
            return Err(format!("numbers can't be rounded to {digits} digits"));
        };
        let ty = match self.ty(node) {
            Type::Int => Type::Int,
            _ => Type::Decimal(digits.max(0) as u8),
        };
        let op = Op::Call(Function::Round(rounding, by, times), [node].into());
        Ok(self.node(op, ty, &[node], true))
    }
}
