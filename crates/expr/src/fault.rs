//! Says why an expression can't be computed for a row.

use cortado_types::batch::{ERROR, VALUE};
use cortado_types::{SqlState, Type};

use crate::eval::Evaluation;
use crate::function::Function;
use crate::kernels::numerics;
use crate::program::{Arithmetic, NodeId, Op};

impl Evaluation<'_> {
    /// The code of the error that a node has in a row.
    pub fn fault(&self, mut node: NodeId, row: usize) -> SqlState {
        while let Some(operand) = self.failed_operand(node, row) {
            node = operand;
        }
        let (arguments, ty) = (self.arguments(node), self.program.ty(node).ty);
        let is_time = ty.is_timestamp() || matches!(ty, Type::Date | Type::Time | Type::Interval);
        let has_zero =
            || numerics::value(&arguments, 1, row).is_some_and(|divisor| divisor.sign() == 0);
        let is_number = || ty.is_number() && numerics::value(&arguments, 0, row).is_some();
        match self.program.nodes[node].op {
            Op::Arithmetic(Arithmetic::Divide | Arithmetic::Remainder, ..)
            | Op::Call(Function::Quotient, _)
                if has_zero() =>
            {
                SqlState::DIVISION_BY_ZERO
            }
            Op::Call(Function::Cast { .. } | Function::ReadTime, _) if is_time => {
                SqlState::INVALID_TIME
            }
            Op::Call(Function::Cast { .. }, _) if arguments.types[0] == Type::Json => {
                SqlState::INVALID_ARGUMENT
            }
            Op::Call(Function::Cast { .. }, _) if !is_number() => SqlState::INVALID_TEXT,
            _ if is_time => SqlState::TIME_OVERFLOW,
            Op::Call(
                Function::Scalar(_) | Function::Substring | Function::Regex(_) | Function::Like(_),
                _,
            ) => SqlState::INVALID_ARGUMENT,
            _ => SqlState::OUT_OF_RANGE,
        }
    }

    /// The operand whose error a node passes on.
    fn failed_operand(&self, node: NodeId, row: usize) -> Option<NodeId> {
        let (op, values) = (&self.program.nodes[node].op, self.arguments(node).operands);
        let is_skipped = |at| {
            at == 1
                && matches!(op, Op::Call(Function::If, _))
                && (values[0].state(row) != VALUE || values[0].narrow(row) == 0)
        };
        let at =
            (0..values.len()).find(|at| values[*at].state(row) == ERROR && !is_skipped(*at))?;
        Some(op.operands()[at])
    }
}
