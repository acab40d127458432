//! Binds calls of aggregates and window functions.

use cortado_expr::NodeId;
use cortado_logical::WindowFunction;
use cortado_types::{Choice, SqlState};
use sqlparser::ast::Function;

use super::aggregate::{Form, aggregates};
use super::call::{Call, name_in};
use super::error::{Binding, coded, refuse, unknown, unsupported, wrong};
use super::expression::{Block, Clause};

/// The functions that need `OVER`.
const WINDOW_FUNCTIONS: [&str; 11] = [
    "row_number",
    "rank",
    "dense_rank",
    "percent_rank",
    "cume_dist",
    "ntile",
    "lag",
    "lead",
    "first_value",
    "last_value",
    "nth_value",
];

/// The names of all functions, with aggregates and window functions.
pub fn function_names() -> impl Iterator<Item = &'static str> {
    cortado_expr::function_names().chain(Block::function_names())
}

impl Block<'_, '_> {
    pub(super) fn function_names() -> impl Iterator<Item = &'static str> {
        aggregates(true).map(|(name, _)| name).chain(WINDOW_FUNCTIONS)
    }

    /// `None` for a function of one row.
    pub(super) fn call(&mut self, function: &Function) -> Binding<Option<NodeId>> {
        let Some(written) = name_in("pg_catalog", &function.name) else { return Ok(None) };
        let (name, at) = (written.value.to_lowercase(), written.span);
        if !Self::function_names().any(|known| known == name) {
            let known: Vec<_> = Self::function_names().collect();
            let unknown = |_| Err(unknown("window function", &name, &known, at));
            return function.over.as_ref().map_or(Ok(None), unknown);
        }
        let mut known = aggregates(self.binder.is_corrected());
        let form = known.find_map(|(known, form)| (known == name).then_some(form));
        if form.is_none() && !WINDOW_FUNCTIONS.contains(&&*name) {
            return Err(unsupported(format!("'{name}' in version 1 of SQL"), at));
        }
        let (call, clause) = (Call::of(&name, function)?, self.clause);
        let misplaced = |kind| {
            let message = format!("the {kind} '{name}' can't stand in {}", clause.name);
            coded(SqlState::GROUPING, message, at)
        };
        self.calls += 1;
        match (&function.over, form) {
            (None, None) => Err(wrong(format!("'{name}' needs OVER (…)"), at)),
            (None, Some(_)) if !clause.has_aggregates => Err(misplaced("aggregate")),
            (None, Some(form)) => {
                self.over_groups(form, &call).map(|node| Some(self.binder.in_full(node)))
            }
            (Some(_), _) if !clause.has_windows => Err(misplaced("window function")),
            (Some(window), form) => {
                let (node, joins) = self.within(Clause::groups("a window function"), |block| {
                    let over = block.over(window, at)?;
                    if let Some(form) = form {
                        return block.aggregate(form, &call, Some(&over));
                    }
                    let function = block.window_function(&call)?;
                    Ok(block.windows.add(&mut block.binder.plan.scalars, function, over))
                })?;
                self.window_joins.extend(joins);
                Ok(Some(self.binder.in_full(node)))
            }
        }
    }

    fn over_groups(&mut self, form: Form, call: &Call<'_>) -> Binding<NodeId> {
        let start = self.binder.reads.len();
        // The subqueries of its argument read the columns of their own tables, too.
        let is_revised = self.binder.has(Choice::Revised);
        let (node, joins) =
            self.within(Clause::rows("an aggregate"), |block| block.aggregate(form, call, None))?;
        self.grouping.joins.extend(joins);
        // In SQL such an aggregate belongs to the outer query.
        let reads = &self.binder.reads[start..];
        let is_outer = |column| self.outer.entries().any(|entry| entry.id == column);
        let is_own = |column| !is_revised || self.scope.0.iter().any(|entry| entry.id == column);
        if reads.iter().any(|read| is_outer(read.column))
            && reads.iter().all(|read| is_outer(read.column) || !is_own(read.column))
        {
            return Err(unsupported("an aggregate of only the columns of an outer query", call.at));
        }
        Ok(node)
    }

    fn window_function(&mut self, call: &Call<'_>) -> Binding<WindowFunction> {
        let has_extras = call.is_distinct || call.filter.is_some() || !call.order.is_empty();
        let extras = format!("DISTINCT, FILTER or ORDER BY in '{}'", call.name);
        refuse(&[(has_extras, &extras)], || call.at)?;
        let plain = |function| call.exactly::<0>().map(|_| function);
        match call.name {
            "row_number" => plain(WindowFunction::RowNumber),
            "rank" => plain(WindowFunction::Rank),
            "dense_rank" => plain(WindowFunction::DenseRank),
            "percent_rank" => plain(WindowFunction::PercentRank),
            "cume_dist" => plain(WindowFunction::CumeDist),
            "ntile" => {
                Ok(WindowFunction::Ntile(self.at_least(1, call.exactly::<1>()?[0])?.unsigned_abs()))
            }
            "first_value" => Ok(WindowFunction::Nth(self.value(call.exactly::<1>()?[0])?, 1)),
            "last_value" => Ok(WindowFunction::Last(self.value(call.exactly::<1>()?[0])?)),
            "nth_value" => {
                let [value, n] = call.exactly()?;
                Ok(WindowFunction::Nth(self.value(value)?, self.at_least(1, n)?.unsigned_abs()))
            }
            _ => self.shift(call),
        }
    }

    /// `lag` or `lead`.
    fn shift(&mut self, call: &Call<'_>) -> Binding<WindowFunction> {
        let (name, found) = (call.name, call.args.len());
        if !(1..=3).contains(&found) {
            return Err(wrong(format!("'{name}' takes 1 to 3 arguments, found {found}"), call.at));
        }
        let mut value = self.value(call.args[0])?;
        let by = call.args.get(1).map_or(Ok(1), |by| self.at_least(-i64::MAX, by))?;
        let mut default = call.args.get(2).map(|default| self.value(default)).transpose()?;
        if let Some(default) = &mut default {
            let fail = |why| wrong(why, call.at);
            let ty = self.binder.common_type(&[value, *default]).map_err(fail)?;
            value = self.binder.converted(value, ty).map_err(fail)?;
            *default = self.binder.converted(*default, ty).map_err(fail)?;
        }
        Ok(WindowFunction::Shift { value, by: if name == "lag" { -by } else { by }, default })
    }
}
