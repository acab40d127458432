//! Binds medians and percentiles. A query numbers its rows with a window function, and a view selects from a histogram.

use cortado_expr::Arithmetic::{self, Add, Multiply, Remainder, Subtract};
use cortado_expr::{AggregateKind, Comparison, Compiled, Nearest, NodeId, Op, Rank, Selection};
use cortado_logical::{SortKey, WindowFunction};
use cortado_types::Type;
use cortado_types::number::{Rounding, power_of_ten};
use sqlparser::ast::{Expr, Spanned};

use super::aggregate::{Form, only_key};
use super::call::Call;
use super::error::{Binding, wrong};
use super::expression::Block;
use super::windowing::Over;

/// The value at a fraction of the way through the sorted values.
#[derive(Clone, Copy)]
struct Percentile {
    value: NodeId,
    descending: bool,
    is_distinct: bool,
    fraction: NodeId,
    /// The numerator and the denominator of `fraction`.
    ratio: (u128, u128),
    interpolates: bool,
}

impl Block<'_, '_> {
    pub(super) fn percentile(
        &mut self,
        form: Form,
        call: &Call<'_>,
        filter: Option<NodeId>,
        over: Option<&Over>,
    ) -> Binding<NodeId> {
        let ((value, descending), (fraction, ratio)) = match (form, &call.args[..]) {
            (Form::Median, _) => (
                (call.exactly::<1>()?[0], false),
                (self.binder.constant(5, Type::Decimal(1)), (5, 10)),
            ),
            (_, [Expr::Array(fractions)]) if !fractions.elem.is_empty() => {
                return self.percentiles(form, &fractions.elem, call, filter, over);
            }
            (_, [fraction]) => {
                (only_key(call, "0.9) WITHIN GROUP (ORDER BY x)")?, self.fraction(fraction, form)?)
            }
            _ => {
                let [value, fraction] = call.exactly()?;
                ((value, false), self.fraction(fraction, form)?)
            }
        };
        let value = self.value(value)?;
        let is_interval = self.binder.ty(value) == Type::Interval;
        let interpolates = match form {
            Form::Percentile { interpolates } => interpolates,
            _ => is_interval || self.binder.ty(value).is_number(),
        };
        let (value, is_distinct) =
            (self.filtered(value, filter, call, interpolates && !is_interval)?, call.is_distinct);
        let percentile =
            Percentile { value, descending, is_distinct, fraction, ratio, interpolates };
        let bound = if self.selects(over) {
            self.by_selection(percentile)
        } else {
            self.by_sorting(percentile, over)
        };
        bound.map_err(|why| wrong(why, call.at))
    }

    /// An array with the percentile of each fraction, or null if there are no values.
    fn percentiles(
        &mut self,
        form: Form,
        fractions: &[Expr],
        call: &Call<'_>,
        filter: Option<NodeId>,
        over: Option<&Over>,
    ) -> Binding<NodeId> {
        let one =
            |fraction| self.percentile(form, &Call { args: vec![fraction], ..*call }, filter, over);
        let items = fractions.iter().map(one).collect::<Binding<Vec<_>>>()?;
        let array =
            self.binder.compiler().invoke("array_of", &items).map_err(|why| wrong(why, call.at))?;
        let has_values = self.binder.plan.scalars.is_not_null(items[0]);
        Ok(self.binder.plan.scalars.only_if(has_values, array))
    }

    fn fraction(&mut self, expr: &Expr, form: Form) -> Binding<(NodeId, (u128, u128))> {
        /// More digits than any count of rows has.
        const SCALE: u8 = 18;
        let (fraction, fail) = (self.value(expr)?, |why| wrong(why, expr.span()));
        let fraction = self.binder.compiler().infer(fraction, Type::Float);
        let fraction = match (self.binder.ty(fraction), self.binder.plan.scalars.op(fraction)) {
            (_, Op::Null) if self.binder.only_describes() => {
                self.binder.constant(5, Type::Decimal(1))
            }
            (Type::Float, _) if self.binder.is_corrected() => {
                self.binder.converted(fraction, Type::Numeric(0)).map_err(fail)?
            }
            _ => fraction,
        };
        let mut node = fraction;
        // The ratio for `2 / 3` lies on the side that picks the same values.
        if self.binder.ty(node).is_numeric() {
            let rounding = match form {
                Form::Percentile { interpolates: true } => Rounding::Ceiling,
                _ => Rounding::Floor,
            };
            node = self.binder.compiler().rounded(rounding, node, SCALE.into()).map_err(fail)?;
            node = self.binder.converted(node, Type::Decimal(SCALE)).map_err(fail)?;
        }
        let one = self.binder.ty(node).scale().and_then(power_of_ten);
        match (self.binder.plan.scalars.op(node), one) {
            (Op::Number(value), Some(one)) if (0..=one).contains(value) => {
                Ok((fraction, (value.unsigned_abs(), one.unsigned_abs())))
            }
            _ => Err(wrong(format!("'{expr}' is no constant from 0 to 1"), expr.span())),
        }
    }

    fn by_sorting(&mut self, percentile: Percentile, over: Option<&Over>) -> Compiled {
        let Percentile { value, descending, is_distinct, fraction, interpolates, .. } = percentile;
        let value = if is_distinct { self.once(value, over) } else { value };
        let key = SortKey { column: value, descending, nulls_first: false };
        let sorted = Over { order: vec![key], ..Over::ALL };
        let number = self.below(WindowFunction::RowNumber, sorted.clone(), over);
        let count = WindowFunction::Aggregate(AggregateKind::Count, Some(value));
        let count = self.below(count, sorted, over);
        let (first, last) = match descending {
            true => (AggregateKind::Max, AggregateKind::Min),
            false => (AggregateKind::Min, AggregateKind::Max),
        };
        let pick = |block: &mut Self, kind, op, place| -> Compiled {
            let is_inside = block.binder.compiler().compare(op, number, place)?;
            let inside = block.binder.plan.scalars.only_if(is_inside, value);
            Ok(block.reduce(kind, Some(inside), over))
        };
        if !interpolates {
            let place = self.calculate(Multiply, fraction, count)?;
            return pick(self, first, Comparison::GreaterEqual, place);
        }
        let place = self.place_of(fraction, count)?;
        let before = pick(self, last, Comparison::LessEqual, place)?;
        let behind = pick(self, first, Comparison::GreaterEqual, place)?;
        let part = self.fractional_part(place)?;
        let part = self.reduce(AggregateKind::Min, Some(part), over);
        self.interpolate(before, behind, part)
    }

    fn by_selection(&mut self, percentile: Percentile) -> Compiled {
        let Percentile { value, descending, is_distinct, fraction, ratio, interpolates } =
            percentile;
        let mut pick = |nearest| {
            let rank = Rank { fraction: ratio, nearest, descending, is_distinct };
            self.reduce_selected(AggregateKind::Min, value, Selection::At(rank))
        };
        if !interpolates {
            return Ok(pick(Nearest::Covering));
        }
        let (before, behind) = (pick(Nearest::Before), pick(Nearest::Behind));
        let count = match is_distinct {
            true => self.reduce_selected(AggregateKind::Count, value, Selection::Distinct),
            false => self.reduce(AggregateKind::Count, Some(value), None),
        };
        let place = self.place_of(fraction, count)?;
        let part = self.fractional_part(place)?;
        self.interpolate(before, behind, part)
    }

    /// The number at a fraction of the way from 1 to `count`.
    fn place_of(&mut self, fraction: NodeId, count: NodeId) -> Compiled {
        let one = self.binder.constant(1, Type::Int);
        let gaps = self.calculate(Subtract, count, one)?;
        let passed = self.calculate(Multiply, fraction, gaps)?;
        self.calculate(Add, passed, one)
    }

    fn fractional_part(&mut self, number: NodeId) -> Compiled {
        let one = self.binder.constant(1, Type::Int);
        self.calculate(Remainder, number, one)
    }

    fn interpolate(&mut self, before: NodeId, behind: NodeId, part: NodeId) -> Compiled {
        // The gap between two whole numbers may need more than 64 bits.
        let is_whole = self.binder.ty(behind) == Type::Int;
        let behind =
            if is_whole { self.binder.converted(behind, Type::Decimal(0))? } else { behind };
        let gap = self.calculate(Subtract, behind, before)?;
        let step = self.calculate(Multiply, gap, part)?;
        self.calculate(Add, before, step)
    }

    fn calculate(&mut self, op: Arithmetic, left: NodeId, right: NodeId) -> Compiled {
        self.binder.compiler().arithmetic(op, left, right)
    }
}
