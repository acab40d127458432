//! Finds what the queries need of each column of their files. A doubt about a column's type matters only to some uses.

use std::collections::BTreeMap;

use cortado_expr::{Aggregate, AggregateKind, Function, NodeId, Op};
use cortado_logical::{ColumnId, Relation};
use cortado_types::{Choice, Type};

use super::Binder;
use super::findings::Use;

/// The greatest use of each column.
#[derive(Default)]
struct Uses(BTreeMap<ColumnId, Use>);

impl Uses {
    fn add(&mut self, columns: impl IntoIterator<Item = ColumnId>, more: Use) {
        for column in columns {
            self.0.entry(column).and_modify(|known| *known = more.max(*known)).or_insert(more);
        }
    }

    fn pass(&mut self, outer: ColumnId, inner: Option<ColumnId>) {
        self.0.get(&outer).copied().into_iter().for_each(|used| self.add(inner, used));
    }
}

impl Binder<'_> {
    /// Notes the columns of files whose values the queries do not take as they are.
    pub(super) fn note_uses(&mut self) {
        if self.catalog.remarks.is_empty() {
            return;
        }
        let (scalars, mut uses) = (&self.plan.scalars, Uses::default());
        let nodes = scalars.program.nodes.iter().enumerate();
        for (id, node) in nodes.filter(|(_, node)| !matches!(node.op, Op::IsNull(_))) {
            for column in
                node.op.operands().into_iter().filter_map(|operand| scalars.as_column(operand))
            {
                uses.add([column], self.use_by(id, scalars.column_type(column)));
            }
        }
        let (mut open, mut of_files) = (Vec::new(), BTreeMap::new());
        for output in &self.plan.outputs {
            uses.add(output.select.iter().map(|(_, column)| *column), Use::Value);
            uses.add(output.order.iter().map(|key| key.column), Use::Value);
            open.push((&output.relation, true));
        }
        // A relation is visited before its inputs.
        while let Some((relation, keeps_nulls)) = open.pop() {
            let below = self.needs_null_rows(relation, keeps_nulls);
            open.extend(relation.inputs().into_iter().map(|input| (input, below)));
            match relation {
                Relation::Project { columns, .. } => {
                    columns.iter().for_each(|(id, node)| uses.pass(*id, scalars.as_column(*node)));
                }
                Relation::Union { columns, inputs } => {
                    let pairs = inputs.iter().flat_map(|(_, ids)| columns.iter().zip(ids));
                    pairs.for_each(|(outer, inner)| uses.pass(*outer, Some(*inner)));
                }
                Relation::Aggregate { keys, aggregates, .. } => {
                    let arguments =
                        aggregates.iter().flat_map(|(_, aggregate)| aggregate.arguments());
                    let roots = keys.iter().map(|(_, node)| *node).chain(arguments);
                    uses.add(roots.filter_map(|node| scalars.as_column(node)), Use::Value);
                }
                Relation::Top { .. } | Relation::Window { .. } => {
                    uses.add(relation.columns(), Use::Value)
                }
                Relation::Files { table, columns } => {
                    let pattern = &self.plan.files[*table].name;
                    self.found.with_null_rows.extend(keeps_nulls.then(|| pattern.clone()));
                    for (id, place) in columns {
                        let column = (pattern.clone(), *place);
                        of_files.entry(column).or_insert_with(Vec::new).push(*id);
                    }
                }
                _ => {}
            }
        }
        for (column, ids) in of_files {
            match (scalars.column_type(ids[0]), ids.iter().filter_map(|id| uses.0.get(id)).max()) {
                (Type::Text, Some(used)) => self.found.note([column], *used),
                (_, Some(Use::Characters)) => _ = self.found.as_spelled.insert(column),
                _ => {}
            }
        }
    }

    /// Whether a row of nulls in the input of a relation may change a result, given whether one in its output may.
    fn needs_null_rows(&self, relation: &Relation, in_output: bool) -> bool {
        use AggregateKind::{First, Last, List};
        let is_null = |mut node: NodeId| {
            while let Op::Call(Function::Cast { .. }, value) = self.plan.scalars.op(node) {
                node = value[0];
            }
            self.plan.scalars.as_column(node).is_some()
        };
        match relation {
            Relation::Aggregate { keys, aggregates, .. } if keys.is_empty() => {
                let skips = |own: &Aggregate| {
                    !matches!(own.kind, First | Last | List) && own.arg.is_some_and(is_null)
                };
                !aggregates.iter().all(|(_, aggregate)| skips(aggregate))
            }
            Relation::Project { columns, .. } => {
                in_output || !columns.iter().all(|(_, node)| is_null(*node))
            }
            Relation::Filter { .. } => in_output,
            _ => true,
        }
    }

    /// How an operation uses an operand of this type.
    fn use_by(&self, node: NodeId, operand: Type) -> Use {
        use Function::{Cast, Concat, Like, ReadTime, Regex, Scalar, Substring, Trim};
        let Op::Call(function, _) = self.plan.scalars.op(node) else { return Use::Value };
        let spells = self.plan.scalars.ty(node) == Type::Text && self.has(Choice::ExactResults);
        match (operand, function) {
            (Type::Decimal(_), Cast { .. } | Concat) if spells => Use::Characters,
            (
                Type::Text,
                Concat | ReadTime | Regex(_) | Like(_) | Substring | Trim(_) | Scalar(_),
            ) => Use::Characters,
            (Type::Text, Cast { lenient: true, .. }) => Use::Tried,
            (Type::Text, Cast { .. }) => Use::Cast,
            _ => Use::Value,
        }
    }
}
