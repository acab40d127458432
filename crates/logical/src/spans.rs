//! Finds the values that a condition allows in a column, so that scans can skip blocks.

use cortado_expr::{Comparison, Function, NodeId, Op};
use cortado_protocol::part::{Bound, Span};
use cortado_types::wire::Cell;

use crate::scalars::Scalars;

/// The bytes of a text that a bound keeps. Cutting two texts never reverses their order.
const PREFIX_BYTES: usize = 48;
/// Most levels of `or` that are followed.
const DEPTH: usize = 5;

pub fn bound_of(value: Cell<'_>) -> Bound {
    match value {
        Cell::Number(number) => Bound::Number(number),
        Cell::Text(text) => Bound::Prefix(text[..text.len().min(PREFIX_BYTES)].to_vec()),
    }
}

impl Scalars {
    /// The values outside of which a condition is never true. The span names its column by the id.
    pub fn span(&self, condition: NodeId) -> Option<Span> {
        self.span_within(condition, DEPTH)
    }

    fn span_within(&self, condition: NodeId, depth: usize) -> Option<Span> {
        match self.op(condition) {
            Op::Compare(comparison, left, right) => self.compared(*comparison, *left, *right),
            Op::Or(left, right) => {
                let depth = depth.checked_sub(1)?;
                hull(self.span_within(*left, depth), self.span_within(*right, depth))
            }
            Op::Call(Function::In, operands) => {
                let (value, items) = operands.split_first()?;
                items
                    .iter()
                    .map(|item| self.compared(Comparison::Equal, *value, *item))
                    .reduce(hull)?
            }
            _ => None,
        }
    }

    fn compared(&self, comparison: Comparison, left: NodeId, right: NodeId) -> Option<Span> {
        let is_left = self.as_column(left).is_some();
        let (column, literal) = if is_left { (left, right) } else { (right, left) };
        let (column, bound) = (self.as_column(column)?, bound_of(self.program.literal(literal)?));
        let is_below = matches!(comparison, Comparison::Less | Comparison::LessEqual) == is_left;
        let (from, to) = match comparison {
            Comparison::NotEqual => return None,
            Comparison::Equal => (Some(bound.clone()), Some(bound)),
            _ if is_below => (None, Some(bound)),
            _ => (Some(bound), None),
        };
        Some(Span { column, from, to })
    }
}

fn hull(a: Option<Span>, b: Option<Span>) -> Option<Span> {
    let (a, b) = a.zip(b).filter(|(a, b)| a.column == b.column)?;
    Some(Span {
        column: a.column,
        from: a.from.min(b.from),
        to: a.to.zip(b.to).map(|(a, b)| a.max(b)),
    })
}
