//! Chooses the type of a calculation, and the type in which two values meet.

use cortado_types::{Choice, MAX_SCALE, Type, number};

use super::arrays::unbounded;
use super::{Compiled, Compiler};
use crate::error::CompileError;
use crate::program::{Arithmetic, NodeId, Op, quotient_scale};
use crate::remarks::Correction;

/// With more fractional digits, the 38 digits of a decimal leave too few for ordinary amounts.
const FIXED_SCALE: u8 = 24;

impl Compiler<'_> {
    /// Gives two values one type: the same scale to numbers, and to a text literal or a bare null the type of the
    /// other side.
    pub(super) fn unify(
        &mut self,
        l: NodeId,
        r: NodeId,
        verb: &str,
    ) -> Result<(NodeId, NodeId), CompileError> {
        let (l, r) = self.adapted(l, r);
        let (lt, rt) = (self.ty(l), self.ty(r));
        let mismatch = || format!("{lt:#} can't be {verb} with {rt:#}");
        if lt == rt {
            return Ok((l, r));
        }
        if let Some(ty) = self.common_numeric(lt, rt).or_else(|| self.common_time([l, r])) {
            return Ok((self.convert(l, ty)?, self.convert(r, ty)?));
        }
        if let (Some(ls), Some(rs)) = (lt.scale(), rt.scale()) {
            let scale = ls.max(rs);
            return Ok((self.rescale(l, scale)?, self.rescale(r, scale)?));
        }
        if lt.is_number() && rt.is_number() {
            return Ok((self.float(l)?, self.float(r)?));
        }
        if let Some(ty) = self.common_compound([l, r]) {
            let mut coerce = |node| {
                self.coerce(verb, node, ty)
                    .map_err(|why| if self.is_untyped(node) { why } else { mismatch().into() })
            };
            return Ok((coerce(l)?, coerce(r)?));
        }
        if let Some(r) = self.literal_as(r, lt)? {
            return Ok((l, r));
        }
        if let Some(l) = self.literal_as(l, rt)? {
            return Ok((l, r));
        }
        Err(mismatch().into())
    }

    /// The type in which an array or an oid meets another value.
    fn common_compound(&mut self, nodes: [NodeId; 2]) -> Option<Type> {
        match nodes.map(|node| self.ty(node)) {
            [Type::NamedOid, Type::Int] | [Type::Int, Type::NamedOid] => Some(Type::Int),
            [Type::Array(l), Type::Array(r)] => {
                let items = [l, r].map(|item| self.null(item.into()));
                Type::array_of(self.common_type(&items).ok()?)
            }
            [array @ Type::Array(_), _] | [_, array @ Type::Array(_)] => Some(unbounded(array)),
            _ => None,
        }
    }

    fn rescale(&mut self, node: NodeId, scale: u8) -> Compiled {
        let ty = self.program.ty(node);
        let by = scale - ty.ty.scale().unwrap_or(scale);
        if by == 0 {
            return Ok(node);
        }
        let factor = number::power_of_ten(by).ok_or("scale is out of range")?;
        if let Op::Number(value) = self.program.nodes[node].op {
            let value = value.checked_mul(factor).ok_or("literal is out of range")?;
            return Ok(self.program.apply(Op::Number(value), Type::Decimal(scale)));
        }
        let fails = !(self.is_query() && ty.ty.always_fits(scale));
        Ok(self.node(Op::Rescale(node, factor), Type::Decimal(scale), fails))
    }

    pub fn arithmetic(&mut self, op: Arithmetic, l: NodeId, r: NodeId) -> Compiled {
        if let Some(node) = self.interval_arithmetic(op, l, r)? {
            return Ok(node);
        }
        let (l, r) = (self.adapt(l, Type::Int), self.adapt(r, Type::Int));
        if let Some(ty) = self.numeric_result(op, l, r) {
            return Ok(self.node(Op::Arithmetic(op, l, r), ty, true));
        }
        let (Some(ls), Some(rs)) = (self.ty(l).scale(), self.ty(r).scale()) else {
            if self.ty(l).is_number() && self.ty(r).is_number() {
                let (l, r) = (self.float(l)?, self.float(r)?);
                return Ok(self.node(Op::Arithmetic(op, l, r), Type::Float, true));
            }
            return self.date_arithmetic(op, l, r);
        };
        let whole = self.ty(l) == Type::Int && self.ty(r) == Type::Int;
        let typed = |scale| if whole { Type::Int } else { Type::Decimal(scale) };
        let (l, r, ty) = match op {
            Arithmetic::Add | Arithmetic::Subtract | Arithmetic::Remainder => {
                let scale = ls.max(rs);
                (self.rescale(l, scale)?, self.rescale(r, scale)?, typed(scale))
            }
            Arithmetic::Multiply if ls + rs > MAX_SCALE => {
                return Err(format!("product has more than {MAX_SCALE} fractional digits").into());
            }
            Arithmetic::Multiply => (l, r, typed(ls + rs)),
            Arithmetic::Divide => (l, r, Type::Decimal(quotient_scale(ls, rs))),
        };
        Ok(self.node(Op::Arithmetic(op, l, r), ty, true))
    }

    /// The type of a calculation with exact numbers, unless its point is fixed.
    fn numeric_result(&mut self, op: Arithmetic, l: NodeId, r: NodeId) -> Option<Type> {
        let types = [self.ty(l), self.ty(r)];
        let (ls, rs) = (types[0].shown_scale()?, types[1].shown_scale()?);
        let scale = match op {
            Arithmetic::Divide => quotient_scale(ls, rs),
            Arithmetic::Multiply if ls + rs <= MAX_SCALE => ls + rs,
            _ => ls.max(rs),
        };
        let is_inexact = op == Arithmetic::Divide && !self.divides_evenly(l, r, scale);
        if is_inexact && self.program.has(Choice::RoundedQuotients) {
            return Some(Type::Numeric(ls.max(rs)));
        }
        if is_inexact || types.iter().any(|ty| matches!(ty, Type::Quotient(_))) {
            let least =
                if self.program.has(Choice::LongQuotients) { Choice::QUOTIENT_SCALE } else { 0 };
            return self
                .program
                .corrects(Correction::Quotient)
                .then_some(Type::Quotient(scale.max(least)));
        }
        let is_long = match op {
            Arithmetic::Multiply => ls + rs > FIXED_SCALE,
            _ => ls != rs && scale > FIXED_SCALE,
        };
        let floats = is_long || types.iter().any(|ty| ty.is_numeric());
        (floats && self.program.is_corrected()).then_some(Type::Numeric(scale))
    }

    /// Whether the divisor is a constant by which every quotient has at most this scale, as in `cents / 100`.
    fn divides_evenly(&self, l: NodeId, r: NodeId, scale: u8) -> bool {
        let (Op::Number(divisor), Some(ls), Some(rs)) =
            (&self.program.nodes[r].op, self.ty(l).scale(), self.ty(r).scale())
        else {
            return false;
        };
        number::power_of_ten(scale + rs - ls).and_then(|factor| factor.checked_rem(*divisor))
            == Some(0)
    }

    /// The type that holds two exact numbers, unless its point is fixed.
    fn common_numeric(&self, l: Type, r: Type) -> Option<Type> {
        let scale = l.shown_scale()?.max(r.shown_scale()?);
        match (l, r) {
            (Type::Numeric(_), _) | (_, Type::Numeric(_)) => Some(Type::Numeric(scale)),
            (Type::Quotient(_), _) | (_, Type::Quotient(_)) => Some(Type::Quotient(scale)),
            _ => {
                (scale > FIXED_SCALE && self.program.is_corrected()).then_some(Type::Numeric(scale))
            }
        }
    }

    /// The type in which dates and timestamps meet. A date is as local as the other side, and so is a literal under
    /// the default settings.
    fn common_time(&self, nodes: [NodeId; 2]) -> Option<Type> {
        let types = nodes.map(|node| self.ty(node));
        let is_instant = |node: &NodeId| {
            self.ty(*node) == Type::Timestamp
                && (self.program.literal(*node).is_none()
                    || !self.program.remarks.settings.is_default())
        };
        let is_local = types.contains(&Type::LocalTimestamp) && !nodes.iter().any(is_instant);
        let are_times = types.iter().all(|ty| ty.is_timestamp() || *ty == Type::Date);
        are_times.then_some(if is_local { Type::LocalTimestamp } else { Type::Timestamp })
    }
}
