//! Binds a query: `WITH`, its body, `ORDER BY` and `LIMIT`.

use cortado_expr::Correction;
use cortado_logical::{ColumnId, SortKey};
use cortado_types::Choice;
use sqlparser::ast::{
    Cte, Expr, Fetch, Ident, LimitClause, Offset, OrderBy, OrderByExpr, OrderByKind,
    OrderByOptions, OrderBySort, Query, SetExpr, Spanned, Value, With,
};
use sqlparser::tokenizer::Span;

use super::Binder;
use super::error::{Binding, refuse, unsupported, wrong};
use super::expression::Block;
use super::scope::{Env, Rows, Scope, matching};

/// A query without its `WITH`.
pub(super) struct Clauses<'q> {
    pub(super) body: &'q SetExpr,
    pub(super) order_by: Option<&'q OrderBy>,
    pub(super) limit_clause: Option<&'q LimitClause>,
    pub(super) fetch: Option<&'q Fetch>,
}

/// An `ORDER BY` clause. The columns of the keys are not set yet.
pub(super) enum Order<'q> {
    All(SortKey),
    Keys(Vec<(&'q Expr, SortKey)>),
}

impl<'q> Order<'q> {
    fn of(clause: Option<&'q OrderBy>, has_great_nulls: bool) -> Binding<Self> {
        let Some(clause @ OrderBy { kind, interpolate }) = clause else {
            return Ok(Self::Keys(Vec::new()));
        };
        refuse(&[(interpolate.is_some(), "INTERPOLATE")], || clause.span())?;
        let keys = match kind {
            OrderByKind::All(options) => {
                return direction(options, has_great_nulls, clause).map(Self::All);
            }
            OrderByKind::Expressions(keys) => keys_of(keys, has_great_nulls)?,
        };
        Ok(match keys[..] {
            [(Expr::Identifier(Ident { value, quote_style: None, span: _ }), key)]
                if value.eq_ignore_ascii_case("all") =>
            {
                Self::All(key)
            }
            _ => Self::Keys(keys),
        })
    }

    /// `find` gives the column of an expression, and `all` are the selected columns.
    pub(super) fn keys(
        &self,
        all: impl Iterator<Item = ColumnId>,
        mut find: impl FnMut(&'q Expr) -> Binding<ColumnId>,
    ) -> Binding<Vec<SortKey>> {
        match self {
            Self::All(key) => Ok(all.map(|column| SortKey { column, ..*key }).collect()),
            Self::Keys(keys) => {
                let mut found: Vec<SortKey> = Vec::new();
                for (expr, key) in keys {
                    let column = find(expr)?;
                    if found.iter().all(|key| key.column != column) {
                        found.push(SortKey { column, ..*key });
                    }
                }
                Ok(found)
            }
        }
    }
}

/// The expressions of an order, each with its direction.
pub(super) fn keys_of(
    keys: &[OrderByExpr],
    has_great_nulls: bool,
) -> Binding<Vec<(&Expr, SortKey)>> {
    let keys = keys.iter().map(|OrderByExpr { expr, options, with_fill }| {
        refuse(&[(with_fill.is_some(), "WITH FILL")], || expr.span())?;
        Ok((expr, direction(options, has_great_nulls, expr)?))
    });
    keys.collect()
}

fn direction(
    options: &OrderByOptions,
    has_great_nulls: bool,
    at: &impl Spanned,
) -> Binding<SortKey> {
    let OrderByOptions { sort, nulls_first } = options;
    let descending = match sort {
        None | Some(OrderBySort::Asc) => false,
        Some(OrderBySort::Desc) => true,
        Some(OrderBySort::Using(_)) => return Err(unsupported("ORDER BY … USING", at.span())),
    };
    let nulls_first = nulls_first.unwrap_or(descending && has_great_nulls);
    Ok(SortKey { column: 0, descending, nulls_first })
}

impl Binder<'_> {
    pub(super) fn query(&mut self, query: &Query, env: &Env<'_>) -> Binding<Rows> {
        self.check_limits(Span::empty())?;
        let (Clauses { body, order_by, limit_clause, fetch }, env) = self.enter(query, env)?;
        let env = &env;
        let order = Order::of(order_by, self.has(Choice::GreatNulls))?;
        self.used.depth += 1;
        let rows = match body {
            SetExpr::Select(select) => self.select(select, &order, env)?,
            body if order_by.is_none() => self.body(body, env)?,
            body => {
                let rows = self.body(body, env)?.cut();
                let order = order.keys(rows.ids().into_iter(), |expr| self.result(&rows, expr))?;
                Rows { order, ..rows }
            }
        };
        self.used.depth -= 1;
        self.limited(rows, limit_clause, fetch)
    }

    /// The clauses of a query that are left to bind, and what they can name. It refuses those that no query may have.
    pub(super) fn enter<'e>(
        &self,
        query: &'e Query,
        outer: &'e Env<'e>,
    ) -> Binding<(Clauses<'e>, Env<'e>)> {
        let Query {
            with,
            body,
            order_by,
            limit_clause,
            fetch,
            locks,
            for_clause,
            settings,
            format_clause,
            pipe_operators,
        } = query;
        let extras = [
            (for_clause.is_some(), "FOR XML, JSON or BROWSE"),
            (settings.is_some(), "SETTINGS"),
            (format_clause.is_some(), "FORMAT"),
            (!pipe_operators.is_empty(), "the operator |>"),
        ];
        refuse(&extras, || query.span())?;
        locks.iter().try_for_each(|lock| self.check_lock(lock, query))?;
        let clauses = Clauses {
            body,
            order_by: order_by.as_ref(),
            limit_clause: limit_clause.as_ref(),
            fetch: fetch.as_ref(),
        };
        let Some(With { with_token, recursive, cte_tables }) = with else {
            return Ok((clauses, *outer));
        };
        if *recursive {
            self.only_in_queries("WITH RECURSIVE", with_token.0.span)?;
        }
        check_names(cte_tables)?;
        let env = if *recursive { Env::Recursive } else { Env::With };
        Ok((clauses, env(cte_tables, outer)))
    }

    /// The column of a set operation that `ORDER BY` names.
    fn result(&mut self, rows: &Rows, expr: &Expr) -> Binding<ColumnId> {
        let expr = self.bare_key(expr);
        if let Some(at) = self.ordinal(expr, rows.columns.len())? {
            return Ok(rows.columns[at].id);
        }
        let Expr::Identifier(name) = expr else {
            let message = "ORDER BY takes only names and numbers of columns here; \
                           write SELECT * FROM (…) ORDER BY …";
            return Err(wrong(message, expr.span()));
        };
        Scope::of_columns(&rows.columns)
            .get(None, &self.folded(name, rows.columns.iter().map(|column| &column.name)))
    }

    /// The number or the name of a column, without the parentheses around it.
    pub(super) fn bare_key<'q>(&mut self, key: &'q Expr) -> &'q Expr {
        let Expr::Nested(inner) = key else { return key };
        match self.bare_key(inner) {
            number @ Expr::Value(_) if self.corrects(Correction::Order) => number,
            name @ Expr::Identifier(_) if self.is_corrected() => name,
            _ => key,
        }
    }

    /// The place among so many columns, if the expression is a number.
    pub(super) fn ordinal(&self, expr: &Expr, columns: usize) -> Binding<Option<usize>> {
        let Expr::Value(value) = expr else { return Ok(None) };
        let Value::Number(text, _) = &value.value else { return Ok(None) };
        match text.parse::<usize>() {
            _ if self.parameters.contains(&value.span) => Ok(None),
            Ok(number) if (1..=columns).contains(&number) => Ok(Some(number - 1)),
            _ => {
                let message = format!("there is no column number {text}; expected 1 to {columns}");
                Err(wrong(message, value.span))
            }
        }
    }

    fn limited(
        &mut self,
        rows: Rows,
        clause: Option<&LimitClause>,
        fetch: Option<&Fetch>,
    ) -> Binding<Rows> {
        let (limit, offset) = match clause {
            None if fetch.is_none() => return Ok(rows),
            None => (None, None),
            Some(LimitClause::OffsetCommaLimit { offset, limit }) => (Some(limit), Some(offset)),
            Some(clause @ LimitClause::LimitOffset { limit, offset, limit_by }) => {
                let both = limit.is_some() && fetch.is_some();
                let extras = [(!limit_by.is_empty(), "LIMIT … BY"), (both, "LIMIT with FETCH")];
                refuse(&extras, || clause.span())?;
                (limit.as_ref(), offset.as_ref().map(|Offset { value, rows: _ }| value))
            }
        };
        let scope = Scope::default();
        let mut block = Block::new(self, &scope, &Env::Root, "LIMIT");
        let mut count = |expr: Option<&Expr>| expr.map_or(Ok(None), |expr| block.count(expr));
        let (offset, limit) = (count(offset)?.unwrap_or(0), count(limit)?);
        let rows = Rows { offset, limit, ..rows.cut() };
        let Some(fetch @ Fetch { with_ties, percent, quantity }) = fetch else { return Ok(rows) };
        let unordered = *with_ties && rows.order.is_empty();
        let extras = [(*percent, "FETCH … PERCENT"), (unordered, "WITH TIES without ORDER BY")];
        refuse(&extras, || fetch.span())?;
        let limit = if quantity.is_some() { count(quantity.as_ref())? } else { Some(1) };
        let (by, rows) = (rows.order.clone(), Rows { limit, ..rows });
        Ok(if *with_ties { rows.cut_by(by, true) } else { rows })
    }
}

fn check_names(cte_tables: &[Cte]) -> Binding<()> {
    for (at, query) in cte_tables.iter().enumerate() {
        // MATERIALIZED is a hint that can't change a result.
        let Cte { alias, query: _, from, materialized: _, closing_paren_token: _ } = query;
        let name = &alias.name;
        refuse(&[(from.is_some(), "FROM behind a WITH query")], || name.span)?;
        if !matching(name, &cte_tables[..at], |other| &other.alias.name.value).is_empty() {
            return Err(wrong(format!("two WITH queries are named '{}'", name.value), name.span));
        }
    }
    Ok(())
}
