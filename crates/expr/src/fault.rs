//! Says why an expression can't be computed for a row.

use cortado_types::Diagnostic;
use cortado_types::batch::{ERROR, VALUE};
use cortado_types::{SqlState, Type};

use crate::eval::Evaluation;
use crate::function::Function;
use crate::kernels::numerics;
use crate::program::{Arithmetic, NodeId, Op};

/// The cause that a code of [`Evaluation::fault`] stands for, and the guard against it.
#[must_use]
pub fn fault_text(code: SqlState) -> &'static str {
    match code {
        SqlState::DIVISION_BY_ZERO => {
            "it divides by zero; let 'where', 'case' or 'nullif' leave such rows out"
        }
        SqlState::INVALID_TIME => {
            "a value is no valid date or time; let 'where', 'case' or 'try_cast' leave such rows out"
        }
        SqlState::TIME_OVERFLOW => {
            "it makes a date or time that does not exist or is out of range; let 'where' or 'case' leave such rows out"
        }
        SqlState::INVALID_TEXT => {
            "it converts what can't be converted; let 'where', 'case' or 'try_cast' leave such rows out"
        }
        SqlState::OUT_OF_RANGE => {
            "a value is too large or out of range; let 'where', 'case' or 'try_cast' leave such rows out"
        }
        _ => {
            "a function or a cast gets a value that it can't take; let 'where', 'case' or 'try_cast' leave such rows out"
        }
    }
}

/// An error whose sentence names all causes in the place of its [own one](fault_text). The states and the published rows of views
/// hold it, and the rules fix their bytes.
#[must_use]
pub fn with_all_causes(mut error: Diagnostic) -> Diagnostic {
    const ALL: &str = "it divides by zero, converts what can't be converted, or makes a value that is too large; let 'where', 'case', \
                       'nullif' or 'try_cast' leave such rows out";
    if let Some(start) = error.code.and_then(|code| error.message.strip_suffix(fault_text(code))) {
        error.message = format!("{start}{ALL}");
    }
    error
}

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
        let is_loose = || !ty.is_strictly(arguments.texts.get(arguments.operands[0].span(row)));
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
            Op::Call(Function::Cast { strict, .. }, _) if !is_number() || strict && is_loose() => {
                SqlState::INVALID_TEXT
            }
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
