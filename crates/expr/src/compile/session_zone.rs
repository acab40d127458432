//! Applies the zone of the session. Kernels work in UTC, so an instant becomes a local time before it is cut into days.

use cortado_types::Type::{self, LocalTimestamp, Timestamp};
use cortado_types::interval::Interval;

use super::{Compiled, Compiler};
use crate::function::Function;
use crate::program::{NodeId, Op};

impl Compiler<'_> {
    /// What an operation becomes, if it depends on the zone and that is not UTC.
    pub(super) fn in_session_zone(&mut self, op: &Op, ty: Type) -> Option<NodeId> {
        self.program.remarks.settings.zone.as_ref()?;
        let operands = op.operands();
        let (&first, has_instant) =
            (operands.first()?, operands.iter().any(|node| self.ty(*node) == Timestamp));
        Some(match *op {
            Op::Call(Function::Difference(unit), _) if unit.is_of_clock() && has_instant => {
                let op = op.with_operands(|node| self.moved_to(Timestamp, node));
                self.program.apply(op, ty)
            }
            Op::DateOf(_)
            | Op::TimeOf(_)
            | Op::Call(Function::WriteTime | Function::Difference(_), _)
                if has_instant =>
            {
                let op = op.with_operands(|node| self.moved_to(LocalTimestamp, node));
                self.node(op, ty, true)
            }
            Op::Call(Function::Relabel, _) if ty.is_timestamp() => self.moved_to(ty, first),
            Op::Call(Function::Midnight, _) if ty == Timestamp => {
                let local = self.call(Function::Midnight, LocalTimestamp, &operands, false);
                self.moved_to(Timestamp, local)
            }
            Op::Call(Function::Truncate(unit), _) if has_instant => {
                let zone = self.session_zone();
                self.call(Function::TruncateIn(unit), ty, &[first, zone], true)
            }
            _ => return None,
        })
    }

    /// A time that is moved by an interval. The length of months and days depends on the zone.
    pub(super) fn moved_by(&mut self, time: NodeId, by: Interval) -> Compiled {
        let is_zoned = self.program.remarks.settings.zone.is_some() && self.ty(time) == Timestamp;
        if !is_zoned || (by.months, by.days) == (0, 0) {
            return Ok(self.call(Function::Shift(by), self.ty(time), &[time], true));
        }
        let by =
            self.program.bytes(&by.encode().ok_or("the interval is too long")?, Type::Interval);
        self.invoke("timestamp_plus", &[time, by])
    }

    /// A timestamp as one of this kind. Any other value stays.
    fn moved_to(&mut self, ty: Type, node: NodeId) -> NodeId {
        let function = match (self.ty(node), ty) {
            (Timestamp, LocalTimestamp) => Function::InZone,
            (LocalTimestamp, Timestamp) => Function::FromZone,
            _ => return node,
        };
        let zone = self.session_zone();
        self.call(function, ty, &[node, zone], true)
    }

    pub(super) fn session_zone(&mut self) -> NodeId {
        let name = self.program.remarks.settings.zone.clone();
        self.text_literal(name.as_deref().unwrap_or("UTC"))
    }

    /// A date as its start, for what PostgreSQL computes without a zone.
    pub(super) fn as_local(&mut self, node: NodeId) -> NodeId {
        if self.ty(node) == Type::Date && !self.program.remarks.settings.is_default() {
            return self.call(Function::Midnight, LocalTimestamp, &[node], false);
        }
        self.as_timestamp(node)
    }
}
