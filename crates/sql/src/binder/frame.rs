//! Binds an `OVER` clause: named windows, partitions, orders and frames.

use cortado_expr::CompileError;
use cortado_logical::{Bound, Frame, FrameUnit, SortKey};
use cortado_types::wire::Cell;
use cortado_types::{Choice, Numeric, Type};
use sqlparser::ast::{
    BinaryOperator, Expr, Ident, NamedWindowDefinition, NamedWindowExpr, OrderByExpr, Spanned,
    WindowFrame, WindowFrameBound, WindowFrameUnits, WindowSpec, WindowType,
};
use sqlparser::tokenizer::Span;

use super::error::{Binding, unknown, wrong};
use super::expression::Block;
use super::query::keys_of;
use super::scope::matching;
use super::windowing::Over;

/// A window with what it takes from a named one.
#[derive(Default)]
struct Clauses<'q> {
    partition: &'q [Expr],
    order: &'q [OrderByExpr],
    frame: Option<&'q WindowFrame>,
}

impl<'q> Clauses<'q> {
    fn named(name: &Ident, known: &'q [NamedWindowDefinition]) -> Binding<Self> {
        match matching(name, known.iter().enumerate(), |(_, window)| &window.0.value)[..] {
            [(at, NamedWindowDefinition(_, window))] => match window {
                NamedWindowExpr::NamedWindow(other) => Self::named(other, &known[..at]),
                NamedWindowExpr::WindowSpec(spec) => Self::of(spec, &known[..at]),
            },
            [] => {
                let names: Vec<_> = known.iter().map(|window| window.0.value.as_str()).collect();
                Err(unknown("window", &name.value, &names, name.span))
            }
            _ => Err(wrong(format!("two windows are named '{}'", name.value), name.span)),
        }
    }

    fn of(spec: &'q WindowSpec, known: &'q [NamedWindowDefinition]) -> Binding<Self> {
        let WindowSpec { window_name, partition_by, order_by, window_frame } = spec;
        let own = Self { partition: partition_by, order: order_by, frame: window_frame.as_ref() };
        let Some(name) = window_name else { return Ok(own) };
        let base = Self::named(name, known)?;
        if !own.partition.is_empty()
            || (!own.order.is_empty() && !base.order.is_empty())
            || base.frame.is_some()
        {
            let message =
                format!("window '{}' can only get an order or a frame that it lacks", name.value);
            return Err(wrong(message, name.span));
        }
        let order = if own.order.is_empty() { base.order } else { own.order };
        Ok(Self { partition: base.partition, order, frame: own.frame })
    }
}

impl Block<'_, '_> {
    pub(super) fn over(&mut self, window: &WindowType, at: Span) -> Binding<Over> {
        let parts = match window {
            WindowType::WindowSpec(spec) => Clauses::of(spec, self.named_windows)?,
            WindowType::NamedWindow(name) => Clauses::named(name, self.named_windows)?,
        };
        let (mut over, keys) =
            (Over::ALL, keys_of(parts.order, self.binder.has(Choice::GreatNulls))?);
        for expr in parts.partition {
            over.partition
                .push(self.value(expr).map(|node| self.binder.compiler().comparison_key(node))?);
        }
        for (expr, key) in &keys {
            over.order.push(SortKey { column: self.value(expr)?, ..*key });
        }
        let Some(WindowFrame { units, start_bound, end_bound }) = parts.frame else {
            if !keys.is_empty() {
                over.frame = Frame { unit: FrameUnit::Groups, end: Bound::Offset(0), ..over.frame };
            }
            return self.widen(&mut over).map(|()| over).map_err(|why| wrong(why, at));
        };
        let end_bound = end_bound.as_ref().unwrap_or(&WindowFrameBound::CurrentRow);
        if *start_bound == WindowFrameBound::Following(None)
            || *end_bound == WindowFrameBound::Preceding(None)
        {
            return Err(wrong(format!("a frame can't run from {start_bound} to {end_bound}"), at));
        }
        let unit =
            if *units == WindowFrameUnits::Rows { FrameUnit::Rows } else { FrameUnit::Groups };
        let (start, end) =
            (self.bound(start_bound, *units, &keys)?, self.bound(end_bound, *units, &keys)?);
        over.frame = Frame { unit, start, end };
        self.widen(&mut over).map_err(|why| wrong(why, at))?;
        Ok(over)
    }

    fn bound(
        &mut self,
        bound: &WindowFrameBound,
        units: WindowFrameUnits,
        keys: &[(&Expr, SortKey)],
    ) -> Binding<Bound> {
        let (distance, precedes) = match bound {
            WindowFrameBound::CurrentRow => return Ok(Bound::Offset(0)),
            WindowFrameBound::Preceding(distance) => (distance, true),
            WindowFrameBound::Following(distance) => (distance, false),
        };
        let Some(distance) = distance else { return Ok(Bound::Unbounded) };
        if units != WindowFrameUnits::Range {
            let units = self.at_least(0, distance)?;
            return Ok(Bound::Offset(if precedes { -units } else { units }));
        }
        let [(key, SortKey { descending, .. })] = *keys else {
            return Err(wrong("RANGE with a distance needs one key in ORDER BY", distance.span()));
        };
        let is_distance = if let Expr::Interval(interval) = &**distance {
            !interval.value.to_string().contains('-')
        } else {
            let node = self.value(distance)?;
            match self.binder.plan.scalars.program.literal(node) {
                Some(Cell::Text(bytes)) => {
                    self.binder.ty(node).is_numeric()
                        && Numeric::decode(bytes).is_some_and(|number| number.sign() >= 0)
                }
                other => matches!(other, Some(Cell::Number(0..))),
            }
        };
        if !is_distance {
            let message = format!("'{distance}' is no distance; expected a constant of at least 0");
            return Err(wrong(message, distance.span()));
        }
        let op = if precedes == descending { BinaryOperator::Plus } else { BinaryOperator::Minus };
        let moved = Expr::BinaryOp { left: Box::new(key.clone()), op, right: distance.clone() };
        self.value(&moved).map(Bound::Value)
    }

    /// Makes the keys comparable, and gives the bounds of `RANGE` their type: a date that is moved by hours is a timestamp.
    fn widen(&mut self, Over { order, frame, .. }: &mut Over) -> Result<(), CompileError> {
        if !matches!((frame.start, frame.end), (Bound::Value(_), _) | (_, Bound::Value(_))) {
            for key in order {
                key.column = self.binder.compiler().comparison_key(key.column);
            }
            return Ok(());
        }
        let bounds = [&mut frame.start, &mut frame.end].into_iter();
        let bounds = bounds
            .filter_map(|bound| if let Bound::Value(node) = bound { Some(node) } else { None });
        let nodes: Vec<_> = bounds.chain(order.first_mut().map(|key| &mut key.column)).collect();
        let ty = self.binder.common_type(&nodes.iter().map(|node| **node).collect::<Vec<_>>())?;
        if ty == Type::Time {
            let message =
                "RANGE with a distance is not supported over a time of day; order by x::interval";
            return Err(message.into());
        }
        for node in nodes {
            let value = self.binder.converted(*node, ty)?;
            *node = self.binder.compiler().comparison_key(value);
        }
        Ok(())
    }
}
