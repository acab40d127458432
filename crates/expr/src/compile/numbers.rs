//! Compiles functions of numbers, and some that make times.

use cortado_types::{Choice, MAX_SCALE, Type, number};
use sqlparser::ast::{CeilFloorKind, DateTimeField, Expr};

use super::{Compiled, Compiler};
use crate::call::{optional, text_literal, whole_literal};
use crate::constant::Constant;
use crate::error::{CompileError, inapplicable};
use crate::function::{FloatFunction, Function, Rounding};
use crate::program::{Arithmetic, NodeId, Op};

impl Compiler<'_> {
    /// Compiles an argument that must be a number.
    pub(super) fn numeric(&mut self, name: &str, arg: &Expr) -> Compiled {
        let node = self.any_number(arg)?;
        match self.ty(node) {
            ty if ty.is_number() => Ok(node),
            ty => inapplicable(name, ty, "a number"),
        }
    }

    /// An integer as a decimal, if the dialect would cut its quotients.
    pub(super) fn divisible(&mut self, node: NodeId) -> NodeId {
        let is_cut = self.ty(node) == Type::Int && self.program.has(Choice::WholeDivision);
        if is_cut { self.call(Function::Relabel, Type::Decimal(0), &[node], false) } else { node }
    }

    pub(crate) fn absolute(&mut self, [arg]: [&Expr; 1]) -> Compiled {
        let node = self.numeric("abs", arg)?;
        Ok(self.call(Function::Absolute, self.ty(node), &[node], true))
    }

    pub(crate) fn sign(&mut self, [arg]: [&Expr; 1]) -> Compiled {
        let node = self.numeric("sign", arg)?;
        let sign = self.call(Function::Sign, Type::Int, &[node], false);
        Ok(self.divisible(sign))
    }

    /// Compiles `log(x)`, whose base is 10, and `log(base, x)`.
    pub(crate) fn logarithm(&mut self, args: &[&Expr]) -> Compiled {
        let ([first], [second]) = optional("log", args)?;
        let mut log = |arg| {
            self.typed_argument("log", arg, Type::Float).map(|node| self.kernel("log10", &[node]))
        };
        let first = log(first)?;
        let Some(second) = second.map(log).transpose()? else { return Ok(first) };
        self.arithmetic(Arithmetic::Divide, second, first)
    }

    /// Compiles `x ^ y`.
    pub(crate) fn raised(&mut self, base: &Expr, exponent: &Expr) -> Compiled {
        self.only_in_sql("operator '^'")
            .map_err(|why| CompileError::unsupported(format!("{why}; write power(x, y)")))?;
        let (base, exponent) = (self.numeric("power", base)?, self.numeric("power", exponent)?);
        if !matches!(self.ty(base), Type::Int | Type::Float)
            && self.ty(exponent) == Type::Int
            && self.program.has(Choice::Functions)
        {
            let power = self.invoke("numeric_power", &[base, exponent])?;
            return Ok(self.unrounded(power));
        }
        let operands = [self.float(base)?, self.float(exponent)?];
        Ok(self.kernel("power", &operands))
    }

    /// A quotient as a `numeric`, if results show all their digits.
    pub(super) fn unrounded(&mut self, node: NodeId) -> NodeId {
        match self.ty(node) {
            Type::Quotient(scale) if self.program.has(Choice::ExactResults) => {
                self.call(Function::Relabel, Type::Numeric(scale), &[node], false)
            }
            _ => node,
        }
    }

    /// Compiles `num_nulls(x, …)`, or else `num_nonnulls`.
    pub(crate) fn null_count(&mut self, name: &str, args: &[&Expr], of_nulls: bool) -> Compiled {
        let counts = |arg: &&Expr| self.is_null(arg).map(|node| self.negate_if(!of_nulls, node));
        let truths = args.iter().map(counts).collect::<Result<Vec<_>, _>>()?;
        self.invoke_as(name, "num_truths", &truths)
    }

    /// Compiles `make_timestamptz(…, zone)`.
    pub(crate) fn made_instant(&mut self, name: &str, args: &[&Expr]) -> Compiled {
        let (parts, [zone]) = optional::<6, 1>(name, args)?;
        let parts = self.arguments(&parts)?;
        let local = self.invoke_as(name, "make_timestamp", &parts)?;
        let Some(zone) = zone else { return self.convert(local, Type::Timestamp) };
        let zone = self.zone(zone)?.unwrap_or_else(|| self.null(Type::Text));
        Ok(self.call(Function::FromZone, Type::Timestamp, &[local, zone], true))
    }

    /// Compiles `a // b`, the quotient without its fraction.
    pub(crate) fn quotient(&mut self, name: &str, [left, right]: [&Expr; 2]) -> Compiled {
        self.newer(name);
        let (l, r) = (self.numeric(name, left)?, self.numeric(name, right)?);
        let (l, r) = self.unify(l, r, "divided")?;
        Ok(match (self.ty(l), self.ty(r)) {
            (Type::Float, _) => {
                let quotient = self.arithmetic(Arithmetic::Divide, l, r)?;
                self.rounded(Rounding::TowardZero, quotient, 0)?
            }
            (Type::Int, Type::Int) if !self.program.has(Choice::WholeDivision) => {
                self.call(Function::Quotient, Type::Int, &[l, r], true)
            }
            _ => self.call(Function::Quotient, Type::Decimal(0), &[l, r], true),
        })
    }

    /// Compiles `round(x)`, `round(x, digits)` and the same with `trunc`.
    pub(crate) fn round(&mut self, name: &str, rounding: Rounding, args: &[&Expr]) -> Compiled {
        let ([value], [digits]) = optional(name, args)?;
        // PostgreSQL takes a text for a float here, whose halves round to the even number.
        let is_float = digits.is_none()
            && text_literal(value).is_some()
            && self.program.has(Choice::StrictCasts);
        let digits = match digits {
            None => Some(0),
            Some(digits) if !self.program.is_corrected() || whole_literal(digits).is_some() => {
                self.known_whole(digits, name)?
            }
            Some(digits) => {
                let digits = self.whole(name, digits)?;
                match self.known_value(digits) {
                    Some(Constant::Number(digits)) => Some(digits as i64),
                    Some(_) => None,
                    None => {
                        let node = self.numeric(name, value)?;
                        return self.invoke(&format!("{name}_by_row"), &[node, digits]);
                    }
                }
            }
        };
        let node = self.numeric(name, value)?;
        let node = if is_float { self.float(node)? } else { self.divisible(node) };
        match digits {
            Some(0)
                if rounding == Rounding::Nearest
                    && self.ty(node) == Type::Float
                    && self.program.has(Choice::Functions) =>
            {
                Ok(self.kernel("rint", &[node]))
            }
            Some(digits) => {
                self.rounded(rounding, node, digits).and_then(|node| self.padded(node, digits))
            }
            None => Ok(self.null(self.ty(node))),
        }
    }

    /// In PostgreSQL, a rounded number shows all the digits that were asked for.
    fn padded(&mut self, node: NodeId, digits: i64) -> Compiled {
        match (self.ty(node).shown_scale(), u8::try_from(digits)) {
            (Some(own), Ok(digits @ ..=MAX_SCALE))
                if own < digits && self.program.has(Choice::Functions) =>
            {
                self.convert(node, Type::Numeric(digits))
            }
            _ => Ok(node),
        }
    }

    /// Compiles `floor(x)` and `ceil(x)`.
    pub(crate) fn floor_or_ceil(
        &mut self,
        rounding: Rounding,
        value: &Expr,
        kind: &CeilFloorKind,
    ) -> Compiled {
        let name = if rounding == Rounding::Floor { "floor" } else { "ceil" };
        if *kind != CeilFloorKind::DateTimeField(DateTimeField::NoDateTime) {
            return Err(format!("'{name}' takes 1 argument").into());
        }
        let node = self.numeric(name, value)?;
        let node = self.divisible(node);
        self.rounded(rounding, node, 0)
    }

    fn rounded_numeric(&mut self, rounding: Rounding, node: NodeId, digits: i16) -> Compiled {
        let scale = digits.clamp(0, MAX_SCALE.into()) as u8;
        let shown = self.ty(node).shown_scale().filter(|shown| *shown > 0);
        let ty = Type::Numeric(shown.map_or(scale, |shown| shown.min(scale)));
        let rounded = self.call(Function::RoundNumeric(rounding, digits), ty, &[node], true);
        match self.ty(node) {
            Type::Quotient(own) if digits <= own.into() => {
                self.convert(rounded, Type::Decimal(scale))
            }
            _ => Ok(rounded),
        }
    }

    /// A number with at most this many fractional digits; with less than none, the last whole digits
    /// are zeros.
    pub fn rounded(&mut self, rounding: Rounding, node: NodeId, digits: i64) -> Compiled {
        let beyond = || format!("numbers can't be rounded to {digits} digits");
        if self.ty(node).is_numeric() {
            let digits = i16::try_from(digits).map_err(|_| beyond())?;
            return self.rounded_numeric(rounding, node, digits);
        }
        let Some(scale) = self.ty(node).scale() else {
            let function = match i8::try_from(digits).map_err(|_| beyond())? {
                0 => FloatFunction::Round(rounding),
                digits => {
                    self.newer("round of a float64 to digits");
                    FloatFunction::Digits(rounding, digits)
                }
            };
            return Ok(self.call(Function::Float(function), Type::Float, &[node], digits < 0));
        };
        if digits >= i64::from(scale) {
            return Ok(node);
        }
        let power = |exponent: i64| u8::try_from(exponent).ok().and_then(number::power_of_ten);
        let by = digits.checked_neg().and_then(|more| power(more.checked_add(scale.into())?));
        let (Some(by), Some(times)) = (by, power((-digits).max(0))) else {
            return Err(beyond().into());
        };
        let ty = match self.ty(node) {
            Type::Int => Type::Int,
            _ => Type::Decimal(digits.max(0) as u8),
        };
        let op = Op::Call(Function::Round(rounding, by, times), [node].into());
        Ok(self.node(op, ty, digits < 0 || !self.is_query()))
    }
}
