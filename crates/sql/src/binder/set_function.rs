//! Binds calls of set-returning functions.

use cortado_expr::{CompileError, NodeId, is_set_function};
use cortado_logical::Set;
use cortado_types::{SqlState, Type};
use sqlparser::ast::{AccessExpr, Expr, Function, Spanned};

use super::call::{Call, name_in, simple_name};
use super::error::{Binding, coded, refuse, unknown, unsupported};
use super::expanding::SetColumn;
use super::expression::Block;
use super::scope::matching;

const SERIES: &str = "generate_series";

/// The name of the function in lower case, if it returns a set.
fn set_name(function: &Function) -> Option<String> {
    let schemas = ["pg_catalog", "information_schema"];
    let name =
        schemas.iter().find_map(|schema| name_in(schema, &function.name))?.value.to_lowercase();
    is_set_function(&name).then_some(name)
}

impl Block<'_, '_> {
    /// The value of `function(…)` or `(function(…)).field` if that returns a set.
    pub(super) fn set_value(&mut self, expr: &Expr) -> Binding<Option<NodeId>> {
        // A set would make its rows whichever branch is taken.
        let has_branches = matches!(expr, Expr::Case { .. }) || call_of("coalesce", expr).is_some();
        if has_branches && std::mem::take(&mut self.clause.has_sets) {
            let node = self.value(expr);
            self.clause.has_sets = true;
            return node.map(Some);
        }
        let Expr::CompoundFieldAccess { root, access_chain } = expr else {
            return match self.selected_set(expr)?.as_deref() {
                None => Ok(None),
                Some([(_, only)]) => Ok(Some(*only)),
                Some(_) => {
                    let message = format!("{expr} has several columns; write it in FROM");
                    Err(coded(SqlState::UNSUPPORTED, message, expr.span()))
                }
            };
        };
        let (Expr::Nested(record), [AccessExpr::Dot(Expr::Identifier(field))]) =
            (&**root, &access_chain[..])
        else {
            return Ok(None);
        };
        let Some(fields) = self.selected_set(record)? else { return Ok(None) };
        let known: Vec<_> = fields.iter().map(|(name, _)| name.as_str()).collect();
        match matching(field, &fields, |(name, _)| name)[..] {
            [(_, node)] => Ok(Some(*node)),
            // The compiler knows the fields of single values.
            _ if fields.len() == 1 => Ok(None),
            _ => Err(unknown("column", &field.value, &known, field.span)),
        }
    }

    /// The names and values of the columns, if the expression is the call of a set-returning function.
    fn selected_set(&mut self, expr: &Expr) -> Binding<Option<Vec<(String, NodeId)>>> {
        let Expr::Function(function) = expr else { return Ok(None) };
        let Some(name) = set_name(function) else { return Ok(None) };
        if !self.clause.has_sets {
            let message = format!(
                "'{name}' returns a set, which can't stand at this place in {}; write it in FROM",
                self.clause.name
            );
            return Err(coded(SqlState::UNSUPPORTED, message, function.name.span()));
        }
        let (columns, mut joins) =
            self.within(self.clause, |block| block.set_columns(&name, function))?;
        let scalars = &mut self.binder.plan.scalars;
        let add = |column: SetColumn| {
            (column.name.clone(), self.sets.add(scalars, column, std::mem::take(&mut joins)))
        };
        Ok(Some(columns.into_iter().map(add).collect()))
    }

    pub(super) fn set_columns(
        &mut self,
        name: &str,
        function: &Function,
    ) -> Binding<Vec<SetColumn>> {
        let call = plain_call(name, function)?;
        self.binder.only_in_queries(&format!("the set-returning function '{name}'"), call.at)?;
        if name == SERIES
            && let Some(series) = self.series(&call)?
        {
            return Ok(vec![series]);
        }
        let arrays = self.compile(|compiler| {
            let arrays = compiler.set_columns(name, &call.args);
            if let (Err(_), Some(names)) = (&arrays, &mut compiler.names) {
                names.failed(&Expr::Function(function.clone()));
            }
            arrays
        })?;
        let column = |(name, array): (&str, NodeId)| {
            let ty = self.binder.ty(array).element();
            let ty =
                ty.ok_or_else(|| unsupported(format!("'{name}' without an array"), call.at))?;
            Ok(SetColumn { name: name.to_owned(), ty, set: Set::Items(array) })
        };
        arrays.into_iter().map(column).collect()
    }

    /// `None` unless it is a series of numbers.
    fn series(&mut self, call: &Call<'_>) -> Binding<Option<SetColumn>> {
        let bind = |block: &mut Self| call.args.iter().map(|arg| block.value(arg)).collect();
        let (nodes, joins): (Vec<_>, _) = self.within(self.clause, bind)?;
        let binder = &mut *self.binder;
        if !nodes.iter().all(|node| binder.ty(*node).is_number() || binder.is_literal(*node)) {
            return Ok(None);
        }
        self.joins.extend(joins);
        let fail = |why: CompileError| {
            coded(SqlState::UNDEFINED_FUNCTION, format!("'{SERIES}': {why}"), call.at)
        };
        let one = binder.constant(1, Type::Int);
        let mut arguments = match nodes[..] {
            [start, end] => [start, end, one],
            [start, end, step] => [start, end, step],
            _ => return Err(fail("expected a start, an end, and perhaps a step".into())),
        };
        let ty = match binder.common_type(&[&nodes[..], &[one]].concat()).map_err(fail)? {
            Type::Float => {
                return Err(fail("floats are not exact; cast them to numeric".into()));
            }
            ty => ty,
        };
        for node in &mut arguments {
            let typed = binder.typed(*node, ty);
            *node = binder.converted(typed, ty).map_err(fail)?;
        }
        Ok(Some(SetColumn { name: SERIES.to_owned(), ty, set: Set::Series(arguments) }))
    }
}

/// A call that has nothing but arguments.
pub(super) fn plain_call<'q>(name: &'q str, function: &'q Function) -> Binding<Call<'q>> {
    let call = Call::of(name, function)?;
    let has_extras = call.is_distinct
        || call.filter.is_some()
        || !call.order.is_empty()
        || function.over.is_some();
    refuse(&[(has_extras, &format!("DISTINCT, FILTER, ORDER BY or OVER in '{name}'"))], || {
        call.at
    })?;
    Ok(call)
}

/// The call, if the expression is one of this function.
pub(super) fn call_of<'q>(name: &str, expr: &'q Expr) -> Option<&'q Function> {
    let Expr::Function(function) = expr else { return None };
    simple_name(&function.name)?.value.eq_ignore_ascii_case(name).then_some(function)
}
