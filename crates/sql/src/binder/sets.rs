//! Binds `VALUES`, `UNION`, `INTERSECT` and `EXCEPT`.

use cortado_expr::{AggregateKind, CompileError, NodeId, Op};
use cortado_logical::{ColumnId, Frame, Relation, Window, WindowCall, WindowFunction};
use cortado_types::{Choice, Type};
use sqlparser::ast::{Expr, Parens, SetExpr, SetOperator, SetQuantifier, Spanned, Values};

use super::assignment::{carrier, is_assignable};
use super::error::{Binding, mismatch, unsupported, wrong};
use super::expression::Block;
use super::grouping::Grouping;
use super::query::Order;
use super::scope::{Column, Env, Rows, Scope};
use super::{Binder, check_width};

/// An input of a union, and its columns.
type Input = (Relation, Vec<ColumnId>);

impl Binder<'_> {
    pub(super) fn body(&mut self, body: &SetExpr, env: &Env<'_>) -> Binding<Rows> {
        let construct = match body {
            SetExpr::Select(select) => return self.select(select, &Order::Keys(Vec::new()), env),
            SetExpr::Query(query) => return self.query(query, env),
            SetExpr::Values(values) => return self.values(values, env),
            SetExpr::SetOperation { left, op, set_quantifier, right } => {
                return self.set_operation([left, right], *op, *set_quantifier, env);
            }
            SetExpr::Insert(_) => "INSERT in a query",
            SetExpr::Update(_) => "UPDATE",
            SetExpr::Delete(_) => "DELETE",
            SetExpr::Merge(_) => "MERGE",
            SetExpr::Table(_) => "TABLE as a query",
        };
        Err(unsupported(construct, body.span()))
    }

    fn values(&mut self, values: &Values, env: &Env<'_>) -> Binding<Rows> {
        let Values { explicit_row: _, value_keyword: _, rows: written } = values;
        self.used.selects += 1;
        let inserted = std::mem::take(&mut self.inserted);
        let (scope, mut rows) = (Scope::default(), Vec::<Vec<NodeId>>::new());
        let width = written.first().map_or(0, |row| row.content.len());
        let mut block = Block::new(self, &scope, env, "VALUES");
        for Parens { opening_token, content, closing_token: _ } in written {
            let (at, found) = (opening_token.0.span, content.len());
            check_width(found, at)?;
            if found != width {
                return Err(wrong(format!("this row has {found} values; expected {width}"), at));
            }
            let value = |(at, expr)| match inserted.get(at) {
                Some(column) if is_default(expr) => block.binder.default_of(column),
                Some(column) => {
                    let node = block.value(expr)?;
                    let node = block.binder.compiler().in_iso(node, column.ty);
                    Ok(block.binder.compiler().infer(node, column.ty))
                }
                None => block.value(expr),
            };
            rows.push(content.iter().enumerate().map(value).collect::<Binding<_>>()?);
            if !block.joins.is_empty() {
                return Err(wrong("a subquery in VALUES is not supported; write SELECT", at));
            }
        }
        let is_narrow = |at| written.iter().all(|row| block.is_narrow(&row.content[at]));
        let narrow = Vec::from_iter((0..width).map(is_narrow));
        for (at, ty) in inserted.iter().map(carrier).enumerate().take(width) {
            let types: Vec<_> = rows
                .iter()
                .filter(|row| *self.plan.scalars.op(row[at]) != Op::Null)
                .map(|row| self.ty(row[at]))
                .collect();
            let has_default = written.iter().any(|row| is_default(&row.content[at]));
            if (has_default || types.iter().any(|own| *own != types[0]))
                && types.iter().all(|own| is_assignable(*own, ty))
            {
                for row in &mut rows {
                    row[at] =
                        self.converted(row[at], ty).map_err(|why| mismatch(why, values.span()))?;
                }
            }
        }
        let columns = (1..=width).map(|number| format!("column{number}"));
        let columns =
            self.unified(columns, &mut rows).map_err(|why| mismatch(why, values.span()))?;
        let ids = Vec::from_iter(columns.iter().map(|column| column.id));
        ids.iter().zip(narrow).for_each(|(id, is_narrow)| self.set_width(*id, is_narrow));
        Ok(Rows::new(Relation::Values { columns: ids, rows }, columns))
    }

    /// The rows of a list of `VALUES` in the order in which they stand, so that the first one with a key takes it. Any other rows stay.
    pub(super) fn in_written_order(&mut self, mut all: Rows) -> Rows {
        if all.order.is_empty() && self.has(Choice::WrittenOrder) {
            self.number_values(&mut all, "place");
        }
        all
    }

    /// Gives the values of each column one type.
    fn unified(
        &mut self,
        names: impl Iterator<Item = String>,
        rows: &mut [Vec<NodeId>],
    ) -> Result<Vec<Column>, CompileError> {
        let mut columns = Vec::new();
        for (at, name) in names.enumerate() {
            let nodes: Vec<_> = rows.iter().map(|row| row[at]).collect();
            let named = |why| format!("column '{name}': {why}");
            let ty = self.common_type(&nodes).map_err(named)?;
            let is_narrow =
                nodes.iter().all(|node| self.reads_narrow(*node) || self.is_literal(*node));
            for row in rows.iter_mut() {
                row[at] = self.converted(row[at], ty).map_err(named)?;
            }
            let mut column = self.column(name, rows[0][at]);
            column.literal = column.literal.filter(|first| nodes.iter().all(|node| node == first));
            self.set_width(column.id, is_narrow);
            columns.push(column);
        }
        Ok(columns)
    }

    fn set_operation(
        &mut self,
        [mut first, last]: [&SetExpr; 2],
        op: SetOperator,
        quantifier: SetQuantifier,
        env: &Env<'_>,
    ) -> Binding<Rows> {
        let all = match quantifier {
            SetQuantifier::All => true,
            SetQuantifier::Distinct | SetQuantifier::None => false,
            other => return Err(unsupported(format!("{op} {other}"), last.span())),
        };
        // A chain of equal unions is one operator.
        let mut operands = vec![last];
        while let SetExpr::SetOperation { left, op: SetOperator::Union, set_quantifier, right } =
            first
            && (op, *set_quantifier) == (SetOperator::Union, quantifier)
        {
            operands.push(right);
            first = left;
        }
        let mut sides = vec![self.body(first, env)?];
        for operand in operands.into_iter().rev() {
            let side = self.body(operand, env)?;
            let (wanted, found) = (sides[0].columns.len(), side.columns.len());
            if wanted != found {
                let message = format!("the sides of {op} have {wanted} and {found} columns");
                return Err(wrong(message, operand.span()));
            }
            sides.push(side);
        }
        let values =
            |side: &Rows| side.columns.iter().map(|column| self.value_of(column)).collect();
        let mut values: Vec<Vec<_>> = sides.iter().map(values).collect();
        let names = sides[0].columns.iter().map(|column| column.name.clone());
        let columns = self.unified(names, &mut values).map_err(|why| mismatch(why, last.span()))?;
        let mut inputs = Vec::new();
        for (side, values) in sides.into_iter().zip(values) {
            let names = columns.iter().map(|column| column.name.clone());
            let side = self.projected(side, names.zip(values).collect());
            let ids = side.ids();
            inputs.push((side.relation, ids));
        }
        let ids: Vec<_> = columns.iter().map(|column| column.id).collect();
        let relation = match op {
            SetOperator::Union if all => Relation::Union { columns: ids, inputs },
            SetOperator::Union => self.distinct(Relation::Union { columns: ids, inputs }),
            _ => self.compared(ids, inputs, op == SetOperator::Intersect, all),
        };
        Ok(Rows::new(relation, columns))
    }

    /// `INTERSECT` or `EXCEPT`: groups the rows of both sides, and asks which sides each group has. With `ALL`, equal
    /// rows of a side are numbered first.
    fn compared(
        &mut self,
        mut keys: Vec<ColumnId>,
        sides: Vec<Input>,
        in_both: bool,
        all: bool,
    ) -> Relation {
        let mut inputs = Vec::new();
        for (side, (mut relation, mut ids)) in (0..).zip(sides) {
            let is_right = self.constant(side, Type::Bool);
            let scalars = &mut self.plan.scalars;
            if all {
                let (column, frame) = (scalars.declare("copy", Type::Int), Frame::WHOLE);
                let calls = vec![WindowCall { column, function: WindowFunction::RowNumber, frame }];
                let window = Window { partition: ids.clone(), order: Vec::new(), calls };
                relation = Relation::Window { input: Box::new(relation), window };
                ids.push(column);
            }
            let (mut columns, marker) =
                (scalars.passed(ids.clone()), scalars.declare("side", Type::Bool));
            columns.push((marker, is_right));
            ids.push(marker);
            inputs.push((relation.project(columns), ids));
        }
        let scalars = &mut self.plan.scalars;
        keys.extend(all.then(|| scalars.declare("copy", Type::Int)));
        let marker = scalars.declare("side", Type::Bool);
        let union = Relation::Union { columns: [&keys[..], &[marker]].concat(), inputs };
        let (marker, mut grouping) = (scalars.read(marker), Grouping::default());
        let has_right = grouping.add(scalars, AggregateKind::Max, Some(marker), None);
        let conditions = if in_both {
            let lacks_left = grouping.add(scalars, AggregateKind::Min, Some(marker), None);
            vec![has_right, self.logic(Op::Not(lacks_left))]
        } else {
            vec![self.logic(Op::Not(has_right))]
        };
        // The copies of each spelling are numbered by themselves.
        match all {
            true => grouping.over(union, self.plan.scalars.passed(keys)).filter(conditions),
            false => self.grouped(grouping, union, keys).filter(conditions),
        }
    }
}

fn is_default(expr: &Expr) -> bool {
    matches!(expr, Expr::Identifier(name) if name.quote_style.is_none() && name.value.eq_ignore_ascii_case("default"))
}
