//! Binds `mode`, the aggregates of pairs, and sums of intervals.

use cortado_expr::{AggregateKind, Arithmetic, Compiled, NodeId, RowOrder};
use cortado_logical::WindowFunction;
use cortado_types::{ColumnType, Type};

use crate::binder::call::Call;
use crate::binder::error::{Binding, refuse, wrong};
use crate::binder::expression::Block;
use crate::binder::query::keys_of;
use crate::binder::windowing::Over;

impl Block<'_, '_> {
    /// The most frequent value, and of several the first one in the call's order.
    pub(super) fn mode(
        &mut self,
        call: &Call<'_>,
        filter: Option<NodeId>,
        over: Option<&Over>,
    ) -> Binding<NodeId> {
        refuse(&[(over.is_some() || call.is_distinct, "mode with OVER or DISTINCT")], || call.at)?;
        let (value, descending) = match (&call.args[..], &keys_of(call.order, false)?[..]) {
            ([], [(value, key)]) => (*value, key.descending),
            _ => return Err(wrong("write mode() WITHIN GROUP (ORDER BY x)", call.at)),
        };
        let value = self.value(value)?;
        let value = self.filtered(value, filter, call, false)?;
        let equals = Over { partition: vec![value], ..Over::ALL };
        let node = self.below(WindowFunction::Aggregate(AggregateKind::Count, None), equals, None);
        // Among equal counts, `first` takes the least value, and `last` the greatest.
        let kind = if descending { AggregateKind::Last } else { AggregateKind::First };
        let ty = ColumnType { ty: Type::Int, nullable: true };
        let order = RowOrder { node, ty, descending: !descending };
        Ok(self.grouping.add(&mut self.binder.plan.scalars, kind, Some(value), Some(order)))
    }

    /// Both arguments as one value, which is null if either is.
    pub(super) fn pair(&mut self, call: &Call<'_>) -> Binding<NodeId> {
        let mut floats = Vec::new();
        for arg in call.exactly::<2>()? {
            let number = self.value(arg)?;
            let number = self.filtered(number, None, call, true)?;
            floats.push(self.binder.converted_at(number, Type::Float, call.at)?);
        }
        Ok(self.binder.compiler().kernel("float_pair", &floats))
    }

    /// The sum or the average of intervals.
    pub(super) fn of_intervals(
        &mut self,
        kind: AggregateKind,
        value: NodeId,
        call: &Call<'_>,
        over: Option<&Over>,
    ) -> Binding<NodeId> {
        let selects = call.is_distinct && self.selects(over);
        refuse(&[(selects, "DISTINCT of intervals in a materialized view")], || call.at)?;
        let value = if call.is_distinct { self.once(value, over) } else { value };
        let sum = self.sum_of_intervals(value, over).map_err(|why| wrong(why, call.at))?;
        if kind == AggregateKind::Sum {
            return Ok(sum);
        }
        let count = self.reduce(AggregateKind::Count, Some(value), over);
        let mean = self.binder.compiler().arithmetic(Arithmetic::Divide, sum, count);
        mean.map_err(|why| wrong(why, call.at))
    }

    fn sum_of_intervals(&mut self, value: NodeId, over: Option<&Over>) -> Compiled {
        let mut parts = self.binder.compiler().parts_of_interval(value);
        for part in &mut parts {
            let sum = self.reduce(AggregateKind::Sum, Some(*part), over);
            *part = self.binder.converted(sum, self.binder.ty(*part))?;
        }
        Ok(self.binder.compiler().kernel("interval_of", &parts))
    }
}
