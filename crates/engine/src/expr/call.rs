//! Function calls: the names of all functions, and the arguments of a call.

use sqlparser::ast::{
    Expr, Function, FunctionArg, FunctionArgExpr, FunctionArguments, UnaryOperator, Value,
};

/// The functions, for error messages.
pub(super) const FUNCTIONS: &str = "abs, round, floor, ceil, sqrt, ln, exp, upper, lower, length, substring, left, \
    right, trim, ltrim, rtrim, replace, concat, coalesce, nullif, greatest, least, date, time, year, \
    year_month, year_half, extract, date_part, date_trunc, date_diff (docs/expressions.md)";

/// The arguments of a plain call, without filters and the like.
pub(crate) fn plain_arguments(function: &Function) -> Result<Vec<&Expr>, String> {
    let bad = || format!("'{function}' is not a plain function call");
    let extras = function.filter.is_some()
        || function.over.is_some()
        || function.null_treatment.is_some()
        || !function.within_group.is_empty()
        || !matches!(function.parameters, FunctionArguments::None);
    let FunctionArguments::List(list) = &function.args else { return Err(bad()) };
    if extras || list.duplicate_treatment.is_some() || !list.clauses.is_empty() {
        return Err(bad());
    }
    let plain = |arg| match arg {
        &FunctionArg::Unnamed(FunctionArgExpr::Expr(ref expr)) => Ok(expr),
        _ => Err(bad()),
    };
    list.args.iter().map(plain).collect()
}

/// A whole number that stands in the expression.
pub(super) fn whole_literal(expr: &Expr) -> Option<i64> {
    match expr {
        Expr::Value(value) => match &value.value {
            Value::Number(text, _) => text.parse().ok(),
            _ => None,
        },
        Expr::UnaryOp { op: UnaryOperator::Minus, expr } => whole_literal(expr)?.checked_neg(),
        Expr::Nested(inner) => whole_literal(inner),
        _ => None,
    }
}

/// A text that stands in the expression.
pub(super) fn text_literal(expr: &Expr) -> Option<&str> {
    match expr {
        Expr::Value(value) => match &value.value {
            Value::SingleQuotedString(text) => Some(text),
            _ => None,
        },
        Expr::Nested(inner) => text_literal(inner),
        _ => None,
    }
}
