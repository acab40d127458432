//! Binds aggregates, over groups or over windows. `DISTINCT` numbers the rows with a window function first, so it
//! spills like a sort. A view never has all rows at once, and selects the values from a histogram instead.

mod lists;
mod summaries;

use cortado_expr::{
    AggregateKind, Comparison, NodeId, Op, RowOrder, Selection, Statistic, row_fields,
};
use cortado_logical::{Bound, Frame, SortKey, WindowFunction};
use cortado_types::{Choice, ColumnType, SqlState, Type};
use sqlparser::ast::Expr;

use self::lists::List;
use super::call::Call;
use super::error::{Binding, coded, refuse, wrong};
use super::expression::Block;
use super::query::keys_of;
use super::windowing::Over;

/// How a call is bound.
#[derive(Clone, Copy)]
pub(super) enum Form {
    Plain(AggregateKind),
    /// Of a condition.
    Truth(AggregateKind),
    CountIf,
    /// The first argument in the row that is first or last by the second.
    By(AggregateKind),
    Median,
    Percentile {
        interpolates: bool,
    },
    List(List),
    Mode,
    /// Of two numbers.
    Paired(AggregateKind),
}

const fn paired(statistic: Statistic) -> Form {
    Form::Paired(AggregateKind::Paired(statistic))
}

/// The aggregates of all languages.
const AGGREGATES: [(&str, Form); 26] = [
    ("count", Form::Plain(AggregateKind::Count)),
    ("sum", Form::Plain(AggregateKind::Sum)),
    ("avg", Form::Plain(AggregateKind::Average)),
    ("min", Form::Plain(AggregateKind::Min)),
    ("max", Form::Plain(AggregateKind::Max)),
    ("any_value", Form::Plain(AggregateKind::Min)),
    ("variance", Form::Plain(AggregateKind::Variance)),
    ("var_samp", Form::Plain(AggregateKind::Variance)),
    ("var_pop", Form::Plain(AggregateKind::VariancePop)),
    ("stddev", Form::Plain(AggregateKind::Deviation)),
    ("stddev_samp", Form::Plain(AggregateKind::Deviation)),
    ("stddev_pop", Form::Plain(AggregateKind::DeviationPop)),
    ("first", Form::Plain(AggregateKind::First)),
    ("last", Form::Plain(AggregateKind::Last)),
    ("arg_min", Form::By(AggregateKind::First)),
    ("min_by", Form::By(AggregateKind::First)),
    ("arg_max", Form::By(AggregateKind::Last)),
    ("max_by", Form::By(AggregateKind::Last)),
    ("bool_and", Form::Truth(AggregateKind::Min)),
    ("bool_or", Form::Truth(AggregateKind::Max)),
    ("count_if", Form::CountIf),
    ("median", Form::Median),
    ("percentile_cont", Form::Percentile { interpolates: true }),
    ("quantile_cont", Form::Percentile { interpolates: true }),
    ("percentile_disc", Form::Percentile { interpolates: false }),
    ("quantile_disc", Form::Percentile { interpolates: false }),
];

/// Those that the first language lacks.
const NEWER: &[(&str, Form)] = &[
    ("every", Form::Truth(AggregateKind::Min)),
    ("array_agg", Form::List(List::Array)),
    ("string_agg", Form::List(List::Text)),
    ("jsonb_agg", Form::List(List::Json)),
    ("json_agg", Form::List(List::Json)),
    ("jsonb_object_agg", Form::List(List::Object)),
    ("json_object_agg", Form::List(List::Object)),
    ("mode", Form::Mode),
    ("corr", paired(Statistic::Correlation)),
    ("covar_pop", paired(Statistic::CovariancePop)),
    ("covar_samp", paired(Statistic::Covariance)),
    ("regr_avgx", paired(Statistic::MeanX)),
    ("regr_avgy", paired(Statistic::MeanY)),
    ("regr_count", Form::Paired(AggregateKind::Count)),
    ("regr_intercept", paired(Statistic::Intercept)),
    ("regr_r2", paired(Statistic::Determination)),
    ("regr_slope", paired(Statistic::Slope)),
    ("regr_sxx", paired(Statistic::SquaresX)),
    ("regr_sxy", paired(Statistic::Products)),
    ("regr_syy", paired(Statistic::SquaresY)),
];

/// The aggregates of a language, with their names.
pub(super) fn aggregates(is_corrected: bool) -> impl Iterator<Item = (&'static str, Form)> {
    AGGREGATES.iter().chain(if is_corrected { NEWER } else { &[] }).copied()
}

impl Block<'_, '_> {
    /// Binds an aggregate over a window, or else over each group.
    pub(super) fn aggregate(
        &mut self,
        form: Form,
        call: &Call<'_>,
        over: Option<&Over>,
    ) -> Binding<NodeId> {
        let filter = call.filter.map(|filter| self.condition(filter)).transpose()?;
        let is_whole = over.is_none_or(|over| {
            (over.frame.start, over.frame.end) == (Bound::Unbounded, Bound::Unbounded)
        });
        let in_frame = format!("{} in a frame that is not the whole partition", call.name);
        let takes_order = match form {
            Form::Plain(kind) => kind.is_ordered(),
            Form::List(_) | Form::Mode => true,
            _ => matches!(form, Form::Percentile { .. }) && call.args.len() == 1,
        };
        let ordered = format!("ORDER BY in '{}'", call.name);
        let distinct = format!("DISTINCT {in_frame}");
        let is_ranked = matches!(form, Form::Median | Form::Percentile { .. });
        let in_view = format!("{} in a materialized view", call.name);
        let extras = [
            (!takes_order && !call.order.is_empty(), &*ordered),
            (call.is_distinct && !is_whole, &distinct),
            (is_ranked && !is_whole, &in_frame),
            (self.binder.is_view && matches!(form, Form::List(_) | Form::Mode), &in_view),
        ];
        refuse(&extras, || call.at)?;
        let (kind, value) = match form {
            Form::Plain(AggregateKind::Count) if call.args.is_empty() && !call.is_distinct => {
                let one = self.binder.constant(1, Type::Int);
                let counted = filter.map(|filter| self.binder.plan.scalars.only_if(filter, one));
                return Ok(self.reduce(AggregateKind::Count, counted, over));
            }
            Form::Plain(kind) | Form::By(kind) if kind.is_ordered() => {
                refuse(&[(over.is_some(), &format!("{} with OVER", call.name))], || call.at)?;
                return self.ordered(kind, takes_order, call, filter);
            }
            Form::Median | Form::Percentile { .. } => {
                return self.percentile(form, call, filter, over);
            }
            Form::List(list) => return self.list(list, call, filter, over),
            Form::Mode => return self.mode(call, filter, over),
            Form::Paired(kind) => (kind, self.pair(call)?),
            Form::Plain(kind @ AggregateKind::Count) => {
                (kind, self.counted(call.exactly::<1>()?[0])?)
            }
            Form::Plain(kind) | Form::By(kind) => (kind, self.value(call.exactly::<1>()?[0])?),
            Form::Truth(kind) => (kind, self.condition(call.exactly::<1>()?[0])?),
            Form::CountIf => {
                let holds = self.condition(call.exactly::<1>()?[0])?;
                (AggregateKind::Count, self.binder.plan.scalars.only_if(holds, holds))
            }
        };
        let adds = matches!(kind, AggregateKind::Sum | AggregateKind::Average);
        if adds && self.binder.ty(value) == Type::Interval {
            let value = self.filtered(value, filter, call, false)?;
            return self.of_intervals(kind, value, call, over);
        }
        let value = self.filtered(value, filter, call, kind.rule().numbers_only)?;
        let kind = match kind {
            AggregateKind::Average if self.binder.has(Choice::RoundedQuotients) => {
                AggregateKind::Mean
            }
            AggregateKind::Average if self.binder.is_corrected() => AggregateKind::Quotient,
            kind => kind,
        };
        let is_bigint = (kind, self.binder.ty(value)) == (AggregateKind::Sum, Type::Int)
            && call.args.iter().all(|arg| self.is_narrow(arg));
        let reduced = match kind {
            _ if !call.is_distinct => self.reduce(kind, Some(value), over),
            AggregateKind::Min | AggregateKind::Max => self.reduce(kind, Some(value), over),
            AggregateKind::Count if over.is_none() => {
                self.reduce(AggregateKind::CountDistinct, Some(value), None)
            }
            _ if self.selects(over) => self.reduce_selected(kind, value, Selection::Distinct),
            _ => {
                let value = self.once(value, over);
                self.reduce(kind, Some(value), over)
            }
        };
        match is_bigint {
            true => self.binder.converted_at(reduced, Type::Int, call.at),
            false => Ok(reduced),
        }
    }

    /// The argument of `count`, which may be a row. Equal ones get equal bytes.
    fn counted(&mut self, arg: &Expr) -> Binding<NodeId> {
        let Some(fields) = row_fields(arg).filter(|_| self.binder.is_corrected()) else {
            return self.value(arg).map(|node| self.binder.compiler().comparison_key(node));
        };
        let fields =
            fields.into_iter().map(|field| self.counted(field)).collect::<Binding<Vec<_>>>()?;
        Ok(self.binder.compiler().kernel("row_key", &fields))
    }

    /// An argument, which is null in the rows that `FILTER` leaves out.
    pub(super) fn filtered(
        &mut self,
        value: NodeId,
        filter: Option<NodeId>,
        call: &Call<'_>,
        is_number: bool,
    ) -> Binding<NodeId> {
        let value = if is_number { self.binder.typed(value, Type::Int) } else { value };
        let (name, ty) = (call.name, self.binder.ty(value));
        if is_number && !ty.is_number() {
            let message = format!("'{name}' can't be applied to {ty:#}; expected a number");
            return Err(coded(SqlState::UNDEFINED_FUNCTION, message, call.at));
        }
        Ok(filter.map_or(value, |filter| self.binder.plan.scalars.only_if(filter, value)))
    }

    pub(super) fn reduce(
        &mut self,
        kind: AggregateKind,
        arg: Option<NodeId>,
        over: Option<&Over>,
    ) -> NodeId {
        let scalars = &mut self.binder.plan.scalars;
        match over {
            Some(over) => {
                self.windows.add(scalars, WindowFunction::Aggregate(kind, arg), over.clone())
            }
            None => self.grouping.add(scalars, kind, arg, None),
        }
    }

    /// Whether an aggregate selects its values itself.
    pub(super) fn selects(&self, over: Option<&Over>) -> bool {
        self.binder.is_view && over.is_none()
    }

    pub(super) fn reduce_selected(
        &mut self,
        kind: AggregateKind,
        arg: NodeId,
        selection: Selection,
    ) -> NodeId {
        self.grouping.add_selected(&mut self.binder.plan.scalars, kind, arg, selection)
    }

    /// A function over the rows that an aggregate sees, in the partitions and the order of `inner`.
    pub(super) fn below(
        &mut self,
        function: WindowFunction,
        mut inner: Over,
        over: Option<&Over>,
    ) -> NodeId {
        inner.partition.splice(..0, over.iter().flat_map(|over| over.partition.iter().copied()));
        let windows = if over.is_some() { &mut self.windows } else { &mut self.grouping.windows };
        windows.add(&mut self.binder.plan.scalars, function, inner)
    }

    /// The value in one of the rows that have it, and null in the others.
    pub(super) fn once(&mut self, value: NodeId, over: Option<&Over>) -> NodeId {
        let equals = Over { partition: vec![value], order: Vec::new(), frame: Frame::WHOLE };
        let number = self.below(WindowFunction::RowNumber, equals, over);
        let one = self.binder.constant(1, Type::Int);
        let is_first = self.binder.logic(Op::Compare(Comparison::Equal, number, one));
        self.binder.plan.scalars.only_if(is_first, value)
    }

    /// `first(x ORDER BY y)`, `arg_min(x, y)` and their opposites.
    fn ordered(
        &mut self,
        kind: AggregateKind,
        has_clause: bool,
        call: &Call<'_>,
        filter: Option<NodeId>,
    ) -> Binding<NodeId> {
        let (value, (by, descending)) = if has_clause {
            (call.exactly::<1>()?[0], only_key(call, "x ORDER BY y)")?)
        } else {
            call.exactly().map(|[value, by]| (value, (by, false)))?
        };
        let [value, node] = [self.value(value)?, self.value(by)?];
        let (value, node) =
            (self.filtered(value, filter, call, false)?, self.filtered(node, filter, call, false)?);
        let ty = ColumnType { ty: self.binder.ty(node), nullable: true };
        let order = Some(RowOrder { node, ty, descending });
        Ok(self.grouping.add(&mut self.binder.plan.scalars, kind, Some(value), order))
    }
}

/// The only key of a call's order, and whether it descends.
pub(super) fn only_key<'q>(call: &Call<'q>, example: &str) -> Binding<(&'q Expr, bool)> {
    let name = call.name;
    match keys_of(call.order, false)?[..] {
        [(expr, SortKey { descending, nulls_first: false, .. })] => Ok((expr, descending)),
        _ => {
            let message =
                format!("'{name}' needs one key, without NULLS FIRST, as in {name}({example}");
            Err(wrong(message, call.at))
        }
    }
}
