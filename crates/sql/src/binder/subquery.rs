//! Binds subqueries in expressions as joins, and the clauses that filter.

use cortado_expr::{AggregateKind, Comparison, NodeId, Op, comparison_of, row_fields};
use cortado_logical::JoinKind;
use cortado_types::Type;
use sqlparser::ast::{
    BinaryOperator, Expr, Function, FunctionArguments, InTarget, Query, Spanned, UnaryOperator,
};

use super::error::{Binding, mismatch, refuse, unsupported, wrong};
use super::expression::{Block, Clause};
use super::grouping::{Conditions, Grouping, Joined};
use super::scope::{Column, Entry, Env, Rows, Scope};
use super::set_function::call_of;
use crate::syntax;

/// Whether a subquery has a row, or one that compares so with some values. `x > ALL …` is `NOT x <= ANY …`.
struct Test<'q> {
    query: &'q Query,
    /// Empty for `EXISTS`.
    values: Vec<&'q Expr>,
    op: Comparison,
    negated: bool,
}

impl<'q> Test<'q> {
    fn of(expr: &'q Expr, is_corrected: bool) -> Binding<Option<Self>> {
        let values = |expr: &'q Expr| {
            row_fields(expr)
                .filter(|_| is_corrected || matches!(expr, Expr::Tuple(_)))
                .unwrap_or_else(|| vec![expr])
        };
        let (query, values, op, negated) = match expr {
            Expr::Exists { subquery, negated } => {
                (subquery, Vec::new(), Comparison::Equal, *negated)
            }
            Expr::In { expr, target: InTarget::Subquery(subquery), negated, global: false } => {
                (subquery, values(expr), Comparison::Equal, *negated)
            }
            Expr::AnyOp { left, compare_op, right, is_some: _ }
            | Expr::AllOp { left, compare_op, right } => {
                let Expr::Subquery(query) = &**right else { return Ok(None) };
                let Some(op) = comparison_of(compare_op) else {
                    let construct = "ANY or ALL of a subquery without a comparison";
                    return Err(unsupported(construct, expr.span()));
                };
                let is_all = matches!(expr, Expr::AllOp { .. });
                (query, values(left), if is_all { opposite(op) } else { op }, is_all)
            }
            _ => return Ok(None),
        };
        if values.len() > 1 && op != Comparison::Equal {
            return Err(unsupported("ANY or ALL of several values", expr.span()));
        }
        Ok(Some(Self { query, values, op, negated }))
    }
}

const fn opposite(op: Comparison) -> Comparison {
    match op {
        Comparison::Equal => Comparison::NotEqual,
        Comparison::NotEqual => Comparison::Equal,
        Comparison::Less => Comparison::GreaterEqual,
        Comparison::LessEqual => Comparison::Greater,
        Comparison::Greater => Comparison::LessEqual,
        Comparison::GreaterEqual => Comparison::Less,
    }
}

impl Block<'_, '_> {
    /// Binds `WHERE` or the like. `EXISTS` and `IN` that decide alone about a row become semi and anti joins.
    pub(super) fn conditions(&mut self, clause: Option<&Expr>) -> Binding<Conditions> {
        let (mut open, mut all) = (Vec::from_iter(clause), Conditions::default());
        while let Some(expr) = open.pop() {
            match expr {
                Expr::Nested(inner) => open.push(inner),
                Expr::BinaryOp { left, op: BinaryOperator::And, right } => {
                    open.extend([&**right, left]);
                }
                _ => {
                    let (node, joins) = self.within(self.clause, |block| block.conjunct(expr))?;
                    if joins.is_empty() { &mut all.plain } else { &mut all.late }.extend(node);
                    all.joins.extend(joins);
                }
            }
        }
        if !all.joins.is_empty() {
            all.defer_errors(&mut self.binder.plan.scalars);
        }
        Ok(all)
    }

    /// `None` if a join does all the work.
    fn conjunct(&mut self, expr: &Expr) -> Binding<Option<NodeId>> {
        let (mut inner, mut negated) = (expr, false);
        while let Expr::Nested(next) | Expr::UnaryOp { op: UnaryOperator::Not, expr: next } = inner
        {
            negated ^= matches!(inner, Expr::UnaryOp { .. });
            inner = next;
        }
        let Some(test) = Test::of(inner, self.binder.is_corrected())?
            .filter(|test| test.op == Comparison::Equal)
        else {
            return self.condition(expr).map(Some);
        };
        let (values, negated) = (self.compared(&test)?, negated ^ test.negated);
        self.matches(&test, &values, if negated { JoinKind::Anti } else { JoinKind::Semi })?;
        if !negated || values.is_empty() {
            return Ok(None);
        }
        let unmatched = self.summary(&test, &values)?;
        Ok(Some(self.binder.logic(Op::Not(unmatched))))
    }

    /// The value of an expression that is a subquery, or tests one.
    pub(super) fn subquery(&mut self, expr: &Expr) -> Binding<Option<NodeId>> {
        if let Expr::Subquery(query) = expr {
            let (joined, columns) = self.joined(query, JoinKind::Single, 1)?;
            self.joins.push(joined);
            return Ok(Some(self.binder.read(columns[0].id)));
        }
        let Some(test) = Test::of(expr, self.binder.is_corrected())? else { return Ok(None) };
        let values = self.compared(&test)?;
        let node = if test.op == Comparison::Equal {
            let mark = self.binder.plan.scalars.declare("subquery", Type::Bool);
            self.matches(&test, &values, JoinKind::Mark(mark))?;
            let found = self.binder.read(mark);
            if values.is_empty() {
                found
            } else {
                let unmatched = self.summary(&test, &values)?;
                // In the other order, the first copy of the subquery would be taken for a guard of the second.
                self.binder.logic(Op::Or(unmatched, found))
            }
        } else {
            self.summary(&test, &values)?
        };
        Ok(Some(self.binder.negated_if(test.negated, node)))
    }

    /// The value of `ARRAY(subquery)`.
    pub(super) fn array_of_rows(&mut self, expr: &Expr) -> Binding<Option<NodeId>> {
        let Some(Function {
            name: _,
            uses_odbc_syntax: _,
            parameters: FunctionArguments::None,
            args: FunctionArguments::Subquery(query),
            filter: None,
            null_treatment: None,
            over: None,
            within_group,
        }) = call_of("array", expr)
        else {
            return Ok(None);
        };
        refuse(&[(!within_group.is_empty(), "WITHIN GROUP behind ARRAY")], || query.span())?;
        let start = self.binder.reads.len();
        let rows = self.rows_of(query, 1)?;
        let item = rows.columns[0].id;
        if Type::array_of(self.binder.plan.scalars.column_type(item)).is_none() {
            return Err(unsupported("an array of arrays", query.span()));
        }
        let scope = Scope(vec![Entry::new("item", item)]);
        let mut block = Block::new(self.binder, &scope, &Env::Root, "ARRAY");
        (block.clause, block.source_order) = (Clause::groups("ARRAY"), rows.order);
        let array = block.value(&syntax::expression("coalesce(array_agg(item), '{}')")?)?;
        let all = block.grouping.over(rows.relation, Vec::new());
        self.joins.push(Joined::new(JoinKind::Single, all, self.binder.reads[start..].to_vec()));
        Ok(Some(array))
    }

    fn compared(&mut self, test: &Test<'_>) -> Binding<Vec<NodeId>> {
        test.values.iter().map(|value| self.value(value)).collect()
    }

    /// Binds a subquery with so many columns; 0 is any number.
    fn rows_of(&mut self, query: &Query, width: usize) -> Binding<Rows> {
        let rows = self.binder.query(query, &self.env())?.cut();
        let found = rows.columns.len();
        if width != 0 && found != width {
            let message = format!("the subquery has {found} columns; expected {width}");
            return Err(wrong(message, query.span()));
        }
        Ok(rows)
    }

    /// The same as the right side of a join.
    fn joined(
        &mut self,
        query: &Query,
        kind: JoinKind,
        width: usize,
    ) -> Binding<(Joined, Vec<Column>)> {
        let start = self.binder.reads.len();
        let rows = self.rows_of(query, width)?;
        Ok((Joined::new(kind, rows.relation, self.binder.reads[start..].to_vec()), rows.columns))
    }

    /// Joins the rows of the subquery that are equal to the values.
    fn matches(&mut self, test: &Test<'_>, values: &[NodeId], kind: JoinKind) -> Binding<()> {
        let (mut joined, columns) = self.joined(test.query, kind, values.len())?;
        for (value, column) in values.iter().zip(&columns) {
            let other = self.binder.value_of(column);
            joined.conditions.push(self.compare(test, *value, other)?);
        }
        self.joins.push(joined);
        Ok(())
    }

    fn compare(&mut self, test: &Test<'_>, left: NodeId, right: NodeId) -> Binding<NodeId> {
        let left = self.binder.typed(left, self.binder.ty(right));
        let right = self.binder.typed(right, self.binder.ty(left));
        let compared = self.binder.compiler().compare(test.op, left, right);
        compared.map_err(|why| mismatch(why, test.query.span()))
    }

    /// The outcome of a test, from aggregates of the subquery. For equality it holds for a row without a match: null
    /// if a comparison is null, and otherwise false.
    fn summary(&mut self, test: &Test<'_>, values: &[NodeId]) -> Binding<NodeId> {
        let &[value] = values else { return self.undecided(test, values) };
        let (mut joined, columns) = self.joined(test.query, JoinKind::Single, 1)?;
        let other = self.binder.value_of(&columns[0]);
        let other = self.binder.typed(other, self.binder.ty(value));
        let (mut grouping, scalars) = (Grouping::default(), &mut self.binder.plan.scalars);
        let mut add = |kind, arg| grouping.add(scalars, kind, arg, None);
        let (rows, known) =
            (add(AggregateKind::Count, None), add(AggregateKind::Count, Some(other)));
        let extremes: &[_] = match test.op {
            Comparison::Equal => &[],
            Comparison::Less | Comparison::LessEqual => &[AggregateKind::Max],
            Comparison::Greater | Comparison::GreaterEqual => &[AggregateKind::Min],
            Comparison::NotEqual => &[AggregateKind::Min, AggregateKind::Max],
        };
        let extremes: Vec<_> = extremes.iter().map(|kind| add(*kind, Some(other))).collect();
        joined.right = grouping.over(joined.right, Vec::new());
        self.joins.push(joined);

        let is_null = self.binder.logic(Op::IsNull(value));
        let has_null = self.binder.logic(Op::Compare(Comparison::Less, known, rows));
        let unsure = self.binder.logic(Op::Or(is_null, has_null));
        let mut outcome = self.null_if(unsure);
        for extreme in extremes {
            let holds = self.compare(test, value, extreme)?;
            outcome = self.binder.logic(Op::Or(holds, outcome));
        }
        let zero = self.binder.constant(0, Type::Int);
        let has_rows = self.binder.logic(Op::Compare(Comparison::Greater, rows, zero));
        Ok(self.binder.logic(Op::And(has_rows, outcome)))
    }

    /// Null if the comparison of several values with a row of the subquery is null, and otherwise false.
    fn undecided(&mut self, test: &Test<'_>, values: &[NodeId]) -> Binding<NodeId> {
        let mark = self.binder.plan.scalars.declare("subquery", Type::Bool);
        self.matches(test, values, JoinKind::Mark(mark))?;
        if let Some(Joined { conditions, .. }) = self.joins.last_mut() {
            let all = conditions.drain(..).reduce(|l, r| self.binder.logic(Op::And(l, r)));
            conditions.extend(all.map(|all| self.binder.logic(Op::IsNull(all))));
        }
        let unsure = self.binder.read(mark);
        Ok(self.null_if(unsure))
    }

    /// Null where a condition holds, and false elsewhere.
    fn null_if(&mut self, condition: NodeId) -> NodeId {
        let null = self.binder.logic(Op::Null);
        self.binder.logic(Op::And(condition, null))
    }
}
