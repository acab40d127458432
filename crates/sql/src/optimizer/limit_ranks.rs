//! Puts a `Top` below a window whose rank is bounded by a filter, so that only the first rows are exchanged.

use cortado_expr::{Comparison, NodeId, Op};
use cortado_logical::{ColumnId, Relation, Scalars, Top, WindowFunction};

use super::tree::bottom_up;

pub(super) fn apply(relation: &mut Relation, scalars: &Scalars) {
    bottom_up(relation, &mut |operator| {
        let Relation::Filter { input, conditions } = operator else { return };
        let Relation::Window { input, window } = &mut **input else { return };
        // Other functions may depend on later rows.
        let [call] = &window.calls[..] else { return };
        let all_ties = match call.function {
            WindowFunction::RowNumber => false,
            WindowFunction::Rank => true,
            _ => return,
        };
        if let Some(n) =
            conditions.iter().filter_map(|condition| bound(*condition, call.column, scalars)).min()
        {
            let (per, by) = (window.partition.clone(), window.order.clone());
            let top = Top { per, by, offset: 0, n, all_ties };
            **input = Relation::Top { input: Box::new(input.take()), top };
        }
    });
}

/// The greatest rank for which the condition may hold.
fn bound(condition: NodeId, rank: ColumnId, scalars: &Scalars) -> Option<u64> {
    use Comparison::{Equal, Greater, GreaterEqual, Less, LessEqual};
    let Op::Compare(comparison, left, right) = *scalars.op(condition) else { return None };
    let most = match (scalars.op(left), comparison, scalars.op(right)) {
        (Op::Column(column), Less | LessEqual | Equal, Op::Number(n))
        | (Op::Number(n), Greater | GreaterEqual | Equal, Op::Column(column))
            if *column == rank =>
        {
            n.saturating_sub(matches!(comparison, Less | Greater).into())
        }
        _ => return None,
    };
    u64::try_from(most).ok().filter(|most| *most > 0)
}
