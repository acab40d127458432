//! Binds the queries of `WITH RECURSIVE`.

use cortado_expr::CompileError;
use cortado_logical::{ColumnId, JoinKind, Recursion, Relation, SortKey};
use cortado_types::Type;
use sqlparser::ast::{Cte, Ident, Query, SetExpr, SetOperator, SetQuantifier};
use sqlparser::tokenizer::Span;

use super::Binder;
use super::error::{Binding, mismatch, wrong};
use super::grouping::Grouping;
use super::query::Clauses;
use super::scope::{Column, Env, OpenQuery, Rows};

/// The names and types of columns.
type Fields = [(String, Type)];

impl Binder<'_> {
    /// The rows of such a query, where `name` names it. Inside of itself these are the rows of its last round.
    pub(super) fn recursive(&mut self, name: &Ident, query: &Cte, env: &Env<'_>) -> Binding<Rows> {
        let address = std::ptr::from_ref(query).addr();
        if let Some(open) = self.open.iter().find(|open| open.address == address) {
            let Some((number, fields)) = open.previous.clone() else {
                let message = format!(
                    "the recursive query '{}' must be `start UNION [ALL] step`, without ORDER BY or LIMIT, and only the step can read it",
                    name.value
                );
                return Err(wrong(message, name.span));
            };
            let named = self.declared(&fields);
            let columns = named.iter().map(|column| column.id).zip(0..).collect();
            return Ok(Rows::new(Relation::Previous { number, columns }, named));
        }
        self.open.push(OpenQuery { address, previous: None });
        let scans = self.used.scans;
        self.used.depth += 1;
        let recursion = self.recursion(&query.alias.name, &query.query, env);
        self.used.depth -= 1;
        let rows = recursion.transpose().unwrap_or_else(|| {
            self.used.scans = scans;
            self.query(&query.query, env)
        });
        self.open.pop();
        rows
    }

    /// `None` unless it is a union whose last part reads it.
    fn recursion(&mut self, name: &Ident, query: &Query, env: &Env<'_>) -> Binding<Option<Rows>> {
        self.check_limits(name.span)?;
        let (Clauses { body, order_by: None, limit_clause: None, fetch: None }, env) =
            self.enter(query, env)?
        else {
            return Ok(None);
        };
        let env = &env;
        let (start, step, is_distinct) = match body {
            SetExpr::Query(inner) => return self.recursion(name, inner, env),
            SetExpr::SetOperation { left, op: SetOperator::Union, set_quantifier, right } => {
                match set_quantifier {
                    SetQuantifier::All => (left, right, false),
                    SetQuantifier::Distinct | SetQuantifier::None => (left, right, true),
                    _ => return Ok(None),
                }
            }
            _ => return Ok(None),
        };
        let (start, scalars) = (self.body(start, env)?, &mut self.plan.scalars);
        // No other recursion has this column, so its id serves as the number.
        let number = scalars.declare("round", Type::Int);
        let field = |column: &Column| (column.name.clone(), scalars.column_type(column.id));
        let mut fields: Vec<_> = start.columns.iter().map(field).collect();
        let step = loop {
            if let Some(open) = self.open.last_mut() {
                open.previous = Some((number, fields.clone()));
            }
            let step = self.body(step, env)?;
            if !step.relation.open_recursions().contains(&number) {
                return Ok(None);
            }
            if !self.widen(&mut fields, &start, &step, name.span)? {
                break step;
            }
        };
        if let Some(place) = misplaced(&step.relation, number) {
            let message = format!("the recursive query '{}' can't read itself {place}", name.value);
            return Err(wrong(message, name.span));
        }
        let [start, step] = [start, step].map(|rows| {
            self.conformed(rows, &fields, is_distinct).map_err(|why| mismatch(why, name.span))
        });
        let (inputs, name, named) = ([start?, step?], name.value.clone(), self.declared(&fields));
        // As in PostgreSQL, the start decides.
        for (column, first) in named.iter().zip(&inputs[0].1) {
            self.set_width(column.id, self.narrow.contains(first));
        }
        let columns = named.iter().map(|column| column.id).collect();
        let recursion = Recursion { number, name, columns, round: number, inputs, is_distinct };
        let order = vec![SortKey::ascending(recursion.round)];
        Ok(Some(Rows { order, ..Rows::new(Relation::Recursive(Box::new(recursion)), named) }))
    }

    fn declared(&mut self, fields: &Fields) -> Vec<Column> {
        let column = |(name, ty): &(String, Type)| Column {
            name: name.clone(),
            id: self.plan.scalars.declare(name, *ty),
            literal: None,
        };
        fields.iter().map(column).collect()
    }

    /// Lets the fields hold the values of the step, too. Returns whether one has changed.
    fn widen(&mut self, fields: &mut Fields, start: &Rows, step: &Rows, at: Span) -> Binding<bool> {
        let (wanted, found, mut has_changed) = (fields.len(), step.columns.len(), false);
        if wanted != found {
            return Err(wrong(format!("the sides of UNION have {wanted} and {found} columns"), at));
        }
        for ((name, ty), (first, next)) in
            fields.iter_mut().zip(start.columns.iter().zip(&step.columns))
        {
            let values = [self.value_of(first), self.compiler().null(*ty), self.value_of(next)];
            let common = self
                .common_type(&values)
                .map_err(|why| mismatch(format!("column '{name}': {why}"), at))?;
            if common != *ty && !(common.is_numeric() && ty.is_numeric()) {
                // A fixed scale could grow in every round.
                *ty = match common {
                    Type::Decimal(_) => Type::Numeric(ty.scale().unwrap_or(0)),
                    other => other,
                };
                has_changed = true;
            }
        }
        Ok(has_changed)
    }

    /// The start or the step, with the types of the fields.
    fn conformed(
        &mut self,
        rows: Rows,
        fields: &Fields,
        is_distinct: bool,
    ) -> Result<(Relation, Vec<ColumnId>), CompileError> {
        let mut values = Vec::new();
        for (column, (name, ty)) in rows.columns.iter().zip(fields) {
            let value = self.value_of(column);
            values.push((name.clone(), self.converted(value, *ty)?));
        }
        let rows = self.projected(rows, values);
        let (ids, scalars) = (rows.ids(), &mut self.plan.scalars);
        if !is_distinct {
            return Ok((rows.relation, ids));
        }
        let keys = scalars.passed(rows.relation.columns());
        Ok((Grouping::default().over(rows.relation, keys), ids))
    }
}

/// Where a step reads its recursion although it would need more than the last round there.
fn misplaced(step: &Relation, number: usize) -> Option<&'static str> {
    let reads = |relation: &Relation| relation.open_recursions().contains(&number);
    match (step, &Vec::from_iter(step.inputs().into_iter().filter(|input| reads(input)))[..]) {
        (_, []) => None,
        (Relation::Aggregate { aggregates, .. }, _) if !aggregates.is_empty() => {
            Some("below an aggregate, INTERSECT or EXCEPT")
        }
        (Relation::Join(join), _)
            if join.kind == JoinKind::Full
                || join.kind != JoinKind::Inner && reads(&join.right) =>
        {
            Some("in the subquery of an expression, or on the optional side of an outer join")
        }
        (Relation::Union { .. }, inputs) | (_, inputs @ [_]) => {
            inputs.iter().find_map(|input| misplaced(input, number))
        }
        _ => Some("twice in a join"),
    }
}
