//! Collects the window functions of a `SELECT`, and makes one operator of those with the same window.

use cortado_expr::{Aggregate, AggregateKind, NodeId, fuel};
use cortado_logical::{
    ColumnId, Frame, FrameUnit, Relation, Scalars, SortKey, Window, WindowCall, WindowFunction,
};
use cortado_types::{ColumnType, Type};

/// The type of an aggregate in SQL, where every group may be empty.
pub(super) fn result_type(kind: AggregateKind, input: Type) -> ColumnType {
    let input =
        if (kind, input) == (AggregateKind::Sum, Type::Int) { Type::Decimal(0) } else { input };
    Aggregate::new(kind, 0, None, ColumnType { ty: input, nullable: true }).output
}

/// An `OVER` clause. It has nodes in the places of columns.
#[derive(Clone, PartialEq)]
pub(super) struct Over {
    pub(super) partition: Vec<NodeId>,
    pub(super) order: Vec<SortKey>,
    pub(super) frame: Frame,
}

impl Over {
    pub(super) const ALL: Self =
        Self { partition: Vec::new(), order: Vec::new(), frame: Frame::WHOLE };
}

/// The rows whose values an aggregate collects.
#[derive(Clone, PartialEq)]
pub(super) struct Collected {
    /// With nodes in the places of columns.
    pub(super) order: Vec<SortKey>,
    pub(super) filter: Option<NodeId>,
    pub(super) is_distinct: bool,
    pub(super) over: Option<Over>,
}

/// A call that has nodes in the places of the columns that it reads.
struct Pending {
    column: ColumnId,
    function: WindowFunction,
    over: Over,
}

impl Pending {
    fn nodes(&mut self) -> impl Iterator<Item = &mut NodeId> {
        let Over { partition, order, frame } = &mut self.over;
        let keys = partition.iter_mut().chain(order.iter_mut().map(|key| &mut key.column));
        self.function.arguments(frame).chain(keys)
    }
}

/// The calls of window functions in one `SELECT`. A call may read those before it.
#[derive(Default)]
pub(super) struct Windows(Vec<Pending>);

impl Windows {
    /// The value of a function whose arguments are nodes. Equal calls are computed once.
    pub(super) fn add(
        &mut self,
        scalars: &mut Scalars,
        function: WindowFunction,
        over: Over,
    ) -> NodeId {
        if let Some(known) =
            self.0.iter().find(|call| (call.function, &call.over) == (function, &over))
        {
            return scalars.read(known.column);
        }
        let ty = match function {
            WindowFunction::PercentRank | WindowFunction::CumeDist => Type::Float,
            WindowFunction::Shift { value, .. }
            | WindowFunction::Nth(value, _)
            | WindowFunction::Last(value) => scalars.ty(value),
            WindowFunction::Aggregate(kind, Some(value)) => result_type(kind, scalars.ty(value)).ty,
            _ => Type::Int,
        };
        let column = scalars.declare("window function", ty);
        self.0.push(Pending { column, function, over });
        scalars.read(column)
    }

    pub(super) fn nodes(&mut self) -> impl Iterator<Item = &mut NodeId> {
        self.0.iter_mut().flat_map(Pending::nodes)
    }

    /// Gives an order to the calls that have none, and depend on the places of rows.
    pub(super) fn order_by_default(&mut self, keys: &[SortKey]) {
        for Pending { function, over, .. } in
            self.0.iter_mut().filter(|call| call.over.order.is_empty())
        {
            let has_places = match function {
                WindowFunction::Rank
                | WindowFunction::DenseRank
                | WindowFunction::PercentRank
                | WindowFunction::CumeDist => false,
                WindowFunction::Aggregate(..) => over.frame != Frame::WHOLE,
                _ => true,
            };
            if has_places && over.frame.unit == FrameUnit::Rows {
                over.order = keys.to_vec();
            }
        }
    }

    /// Computes the calls. Each is also partitioned by `keys`.
    pub(super) fn apply(
        self,
        scalars: &mut Scalars,
        mut relation: Relation,
        keys: &[NodeId],
    ) -> Relation {
        let mut open = self.0;
        while let Some(first) = open.first().filter(|_| !fuel::is_spent()) {
            let Over { partition, order, .. } = first.over.clone();
            let missing: Vec<_> = open.iter().map(|call| call.column).collect();
            let is_ready = |call: &mut Pending| {
                (&call.over.partition, &call.over.order) == (&partition, &order) && {
                    let reads = scalars.columns_of(call.nodes().map(|node| *node));
                    missing.iter().all(|column| !reads.contains(column))
                }
            };
            let ready: Vec<_> = open.extract_if(.., is_ready).collect();
            relation = operator(scalars, relation, ready, keys);
        }
        relation
    }
}

/// The operator for calls with one partitioning and order, over a projection of their arguments.
fn operator(
    scalars: &mut Scalars,
    mut input: Relation,
    ready: Vec<Pending>,
    keys: &[NodeId],
) -> Relation {
    let mut columns = scalars.passed(input.columns());
    let passed = columns.len();
    let mut window = Window { partition: Vec::new(), order: Vec::new(), calls: Vec::new() };
    for mut call in ready.into_iter().take_while(|_| !fuel::is_spent()) {
        call.over.partition.splice(..0, keys.iter().copied());
        for node in call.nodes() {
            fuel::spend(2 + columns.len() / 64);
            let known = columns.iter().find(|(_, other)| other == node).map(|(id, _)| *id);
            *node = known.unwrap_or_else(|| {
                let id = scalars.declare("argument", scalars.ty(*node));
                columns.push((id, *node));
                id
            });
        }
        let Pending { column, function, over: Over { partition, order, frame } } = call;
        (window.partition, window.order) = (partition, order);
        window.calls.push(WindowCall { column, function, frame });
    }
    if columns.len() > passed {
        input = input.project(columns);
    }
    Relation::Window { input: Box::new(input), window }
}
