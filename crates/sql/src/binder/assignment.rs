//! Converts a value for the column of a table. A declared scale rounds, and any other gives way.

use cortado_expr::{
    Comparison, CompileError, Compiled, Correction, Declared, Function, NodeId, Op,
};
use cortado_logical::{Misfit, StoredColumn};
use cortado_types::Type;
use cortado_types::decimal::MAX_DIGITS;

use super::Binder;

/// The stored value. If it may not fit: what happens then, and the condition for that.
type Assigned = (NodeId, Option<(Misfit, NodeId)>);

impl Binder<'_> {
    pub(super) fn assign(
        &mut self,
        node: NodeId,
        column: &StoredColumn,
        began_empty: bool,
    ) -> Result<Assigned, CompileError> {
        let (from, to) = (self.ty(node), column.ty);
        if !self.is_corrected() {
            return Ok((self.converted(node, to)?, None));
        }
        let declared = column.declared.unwrap_or(Declared::Nothing);
        if (from, to, declared) == (Type::Text, Type::Date, Declared::Nothing) {
            let written = self.converted(node, Type::LocalTimestamp)?;
            return self.assign(written, column, began_empty);
        }
        let value = self.compiler().convert_within(node, to, declared.digits(), false)?;
        let value = match declared {
            Declared::Padded(_) => self.compiler().unpadded(value)?,
            _ => value,
        };
        Ok(match (declared, to.shown_scale()) {
            (Declared::Length(most) | Declared::Padded(most), _) => {
                let length = self.compiler().kernel("length", &[value]);
                let most = self.constant(most.into(), Type::Int);
                let is_longer = self.compiler().compare(Comparison::Greater, length, most)?;
                (value, Some((Misfit::TooLong, is_longer)))
            }
            (Declared::Nothing, None) if to == Type::Date && from.is_timestamp() => {
                (value, Some((Misfit::LostTime, self.changes(node, to)?)))
            }
            (Declared::Nothing, Some(scale)) if !holds(to, from) => {
                if from.scale().is_none_or(|own| own > scale) {
                    self.corrects(Correction::Assignment);
                }
                let wider = match from {
                    Type::Quotient(own) if own <= scale => Type::Quotient(scale),
                    _ => Type::Numeric(scale),
                };
                let exact = self.converted(node, wider)?;
                let changes =
                    self.changes(exact, if to.is_numeric() { Type::Decimal(scale) } else { to })?;
                // Rules 2 have stored `numeric` as a decimal without fractional digits.
                match column.declared.is_none() && began_empty && to != Type::Decimal(0) {
                    true => (value, Some((Misfit::Rounded, changes))),
                    false => (exact, Some((Misfit::Widened(wider), changes))),
                }
            }
            _ => (value, None),
        })
    }

    /// The condition that a type has no equal value.
    fn changes(&mut self, node: NodeId, ty: Type) -> Compiled {
        let there = self.compiler().convert_within(node, ty, MAX_DIGITS, true)?;
        let back = self.converted(there, self.ty(node))?;
        let is_same = self.logic(Op::Call(Function::Same, [node, back].into()));
        Ok(self.logic(Op::Not(is_same)))
    }
}

/// Whether a column of numbers holds and shows every value of a type.
fn holds(column: Type, values: Type) -> bool {
    match (column, values) {
        (Type::Numeric(_), _) => true,
        (Type::Decimal(scale), _) if values.always_fits(scale) => true,
        (Type::Quotient(scale), Type::Quotient(own)) => own <= scale,
        _ => column == values,
    }
}

/// The type in which values of several types reach a column without a change.
pub(super) fn carrier(column: &StoredColumn) -> Type {
    match (column.declared.unwrap_or(Declared::Nothing), column.ty) {
        (Declared::Nothing, Type::Date) => Type::LocalTimestamp,
        (Declared::Nothing, ty) if ty.shown_scale().is_some() => Type::Numeric(0),
        (_, ty) => ty,
    }
}

/// Whether a value is converted without a cast.
pub(super) fn is_assignable(from: Type, to: Type) -> bool {
    let (from, to) = from.element().zip(to.element()).unwrap_or((from, to));
    match (from, to) {
        (Type::Time, Type::Interval)
        | (Type::NamedOid, Type::Int)
        | (Type::Text, _)
        | (_, Type::Text) => true,
        (_, Type::Date | Type::Time) if from.is_timestamp() => true,
        _ if to.is_timestamp() => from.is_timestamp() || from == Type::Date,
        _ => from == to || (from.is_number() && to.is_number()),
    }
}
