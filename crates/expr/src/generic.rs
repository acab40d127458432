//! Programs that hold for all values of their parameters, and those values.
//!
//! A parameter means what a literal would, and the compiler looks at the values of some literals: a divisor decides the type
//! of its quotient. So a generic program may have parameters only where a literal and a column mean the same.

use std::borrow::Cow;

use cortado_types::wire::Cell;
use cortado_types::{ColumnType, Type};

use crate::function::Function;
use crate::program::{Arithmetic, Node, NodeId, Op, Program};

/// The values with which a generic plan runs.
#[derive(Clone, Debug, Default)]
pub struct Parameters {
    /// Each is a literal or a null.
    values: Vec<(Op, Type)>,
    texts: Vec<u8>,
}

impl Parameters {
    /// The places of `now()`, of the load of new rows, of `token_subject()`, and of `$1`.
    pub const NOW: usize = 0;
    pub const LOAD: usize = 1;
    pub const SUBJECT: usize = 2;
    pub const FIRST: usize = 3;

    pub fn push(&mut self, value: Option<Cell<'_>>, ty: Type) {
        let op = match value {
            None => Op::Null,
            Some(Cell::Number(number)) => Op::Number(number),
            Some(Cell::Text(text)) => {
                let start = self.texts.len() as u32;
                self.texts.extend_from_slice(text);
                Op::Text(start, self.texts.len() as u32)
            }
        };
        self.values.push((op, ty));
    }

    /// The value in a place, if it is a text.
    pub fn text(&self, place: usize) -> Option<&str> {
        let (Op::Text(start, end), Type::Text) = self.values.get(place)? else { return None };
        str::from_utf8(&self.texts[*start as usize..*end as usize]).ok()
    }

    /// All that a generic plan knows of them: each type, and whether the value is null.
    pub fn signature(&self) -> Vec<(Type, bool)> {
        self.values.iter().map(|(op, ty)| (*ty, *op == Op::Null)).collect()
    }
}

impl Program {
    /// The node of a parameter that is not null.
    pub fn parameter(&mut self, place: usize, ty: Type) -> NodeId {
        self.add(Op::Parameter(place), ColumnType { ty, nullable: false }, false)
    }

    /// Whether it computes what it would if its parameters had been literals.
    pub fn holds_for_all_values(&self) -> bool {
        // By node: whether it reads a parameter, and whether it reads a column.
        let mut reads = Vec::<(bool, bool)>::new();
        let is_sound = |Node { op, .. }: &Node| {
            let operands = op.operands();
            let own = (matches!(op, Op::Parameter(_)), matches!(op, Op::Column(_)));
            reads.push(
                operands.iter().fold(own, |(a, b), id| (a || reads[*id].0, b || reads[*id].1)),
            );
            operands.iter().all(|id| reads[*id] != (true, false) || takes_any(op, self.ty(*id).ty))
        };
        !self.remarks.needs_values && self.nodes.iter().all(is_sound)
    }

    /// The same with literals in the place of its parameters. It can only be evaluated.
    pub fn with_values(&self, parameters: &Parameters) -> Cow<'_, Self> {
        if !self.nodes.iter().any(|node| matches!(node.op, Op::Parameter(_))) {
            return Cow::Borrowed(self);
        }
        let (mut bound, base) = (self.without_index(), self.literals.len() as u32);
        bound.literals.extend_from_slice(&parameters.texts);
        for (id, node) in bound.nodes.iter_mut().enumerate() {
            let Op::Parameter(place) = node.op else { continue };
            node.op = match parameters.values.get(place) {
                Some((Op::Text(start, end), _)) => Op::Text(base + start, base + end),
                Some((value, _)) => value.clone(),
                None => continue,
            };
            bound.constants.insert(id);
        }
        Cow::Owned(bound)
    }
}

/// Whether an operation is compiled alike for every value of an operand with this type.
fn takes_any(op: &Op, operand: Type) -> bool {
    use Function::{Cast, Greatest, If, Least, Narrow, Relabel, Same};
    match op {
        Op::Compare(..) | Op::IsNull(_) | Op::And(..) | Op::Or(..) | Op::Not(_) => true,
        Op::Coalesce(..) | Op::Call(If | Same | Greatest | Least, _) => !operand.is_timestamp(),
        Op::Arithmetic(Arithmetic::Divide, ..) => false,
        Op::Arithmetic(..)
        | Op::Rescale(..)
        | Op::Align(..)
        | Op::Float(_)
        | Op::Call(Relabel | Cast { .. } | Narrow { .. }, _) => operand.is_number(),
        _ => false,
    }
}
