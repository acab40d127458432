//! Notes that a rank plus a small number can't overflow. So `a.rank = b.rank + 1`, which pairs each row with its neighbour, may
//! be one of several keys of a join.

use cortado_expr::{Arithmetic, NodeId, Op};
use cortado_logical::WindowFunction::{DenseRank, Rank, RowNumber};
use cortado_logical::{Relation, Scalars};
use cortado_types::Type;

use super::tree::{Columns, bottom_up};

pub(super) fn apply(relation: &mut Relation, scalars: &mut Scalars) {
    let mut ranks = Columns::new();
    bottom_up(relation, &mut |operator| match operator {
        Relation::Window { window, .. } => {
            let calls = window.calls.iter();
            let own = calls.filter(|call| matches!(call.function, RowNumber | Rank | DenseRank));
            ranks.extend(own.map(|call| call.column));
        }
        Relation::Project { columns, .. } => {
            for (id, node) in columns {
                if is_rank(*node, &ranks, scalars) {
                    ranks.insert(*id);
                }
            }
        }
        Relation::Filter { conditions, .. } => rewrite(conditions, &ranks, scalars),
        Relation::Join(join) => rewrite(&mut join.conditions, &ranks, scalars),
        _ => {}
    });
}

fn rewrite(conditions: &mut Vec<NodeId>, ranks: &Columns, scalars: &mut Scalars) {
    if !ranks.is_empty() {
        let all = Vec::from_iter(conditions.iter().flat_map(|node| scalars.conjuncts(*node)));
        *conditions = all.into_iter().map(|node| without_failures(node, ranks, scalars)).collect();
    }
}

fn is_rank(node: NodeId, ranks: &Columns, scalars: &Scalars) -> bool {
    scalars.as_column(node).is_some_and(|column| ranks.contains(&column))
}

/// The same condition, in which no shift of a rank can fail.
fn without_failures(node: NodeId, ranks: &Columns, scalars: &mut Scalars) -> NodeId {
    let is_small = |node| matches!(scalars.op(node), Op::Number(by) if i32::try_from(*by).is_ok());
    let op = match *scalars.op(node) {
        _ if !scalars.is_fallible(node) => return node,
        Op::Arithmetic(op @ (Arithmetic::Add | Arithmetic::Subtract), rank, by)
            if scalars.ty(node) == Type::Int && is_rank(rank, ranks, scalars) && is_small(by) =>
        {
            Op::Arithmetic(op, rank, by)
        }
        Op::Compare(comparison, left, right) => {
            let [left, right] = [left, right].map(|side| without_failures(side, ranks, scalars));
            Op::Compare(comparison, left, right)
        }
        _ => return node,
    };
    scalars.program.apply(op, scalars.ty(node))
}
