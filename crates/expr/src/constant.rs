//! Computes expressions that read no column, while they are compiled.

use cortado_types::batch::{Batch, NULL, VALUE};
use cortado_types::steps;
use cortado_types::wire::Cell;

use crate::eval::Evaluation;
use crate::fuel;
use crate::function::Function;
use crate::program::{Node, NodeId, Op, Program};

/// Most bytes of the texts that functions make for a constant.
const TEXT_BYTES: usize = 1_024;
/// Most [steps] of a constant. What needs more is computed when the plan runs, where it can be cancelled.
const STEPS: usize = 8 << 20;
/// Without a regular expression, so many further steps are free for each byte of the literals. Deep JSON needs them.
const STEPS_PER_BYTE: usize = 256;

/// The value of an expression that is the same for all rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Constant {
    Null,
    Number(i128),
    Text(String),
}

impl Program {
    /// Whether a condition is false or null for every row, because it compares literals.
    pub fn never_holds(&self, condition: NodeId) -> bool {
        let node = &self.nodes[condition];
        let is_known =
            |id: &NodeId| matches!(self.nodes[*id].op, Op::Number(_) | Op::Text(..) | Op::Null);
        node.op.operands().iter().all(is_known)
            && matches!(self.constant(node), Some(Constant::Number(0) | Constant::Null))
    }

    /// The value of a node whose operands are in the program. `None` if it reads a column or can't be computed.
    pub(super) fn constant(&self, node: &Node) -> Option<Constant> {
        let mut alone = Self::default();
        let op = match node.op {
            Op::Column(_) | Op::Parameter(_) => return None,
            Op::Text(start, end) => return text(&self.literals[start as usize..end as usize]),
            _ => node.op.with_operands(|operand| alone.import(self, operand, |column| column)),
        };
        if alone.nodes.iter().any(|node| matches!(node.op, Op::Column(_) | Op::Parameter(_))) {
            return None;
        }
        let root = alone.add(op, node.ty, node.fallible);
        alone.root(root);
        // An array of literals is a literal, however long.
        let more = if node.ty.ty.is_compound() {
            4 * alone.literals.len() + 20 * node.op.arity()
        } else {
            0
        };
        let side = alone.literals.clone();
        let batch = Batch { payload: &[], side, rows: 1, columns: Vec::new() };
        let has_regex =
            alone.nodes.iter().any(|node| matches!(node.op, Op::Call(Function::Regex(_), _)));
        let (free, mut taken) =
            (if has_regex { 0 } else { STEPS_PER_BYTE * alone.literals.len() }, 0);
        let goes_on = move |steps: usize| {
            taken += steps;
            fuel::spend(steps.min(taken.saturating_sub(free)).min(STEPS) / 2);
            taken <= free + STEPS
        };
        let evaluation =
            steps::watched(goes_on, || Evaluation::new(&alone, batch, TEXT_BYTES + more));
        let evaluation = evaluation.ok()?.ok()?;
        let column = evaluation.column(root);
        match (column.state(0), column.cell(0, evaluation.texts())) {
            (VALUE, Cell::Number(value)) => Some(Constant::Number(value)),
            (VALUE, Cell::Text(bytes)) => text(bytes),
            (NULL, _) => Some(Constant::Null),
            _ => None,
        }
    }
}

fn text(bytes: &[u8]) -> Option<Constant> {
    String::from_utf8(bytes.to_vec()).ok().map(Constant::Text)
}
