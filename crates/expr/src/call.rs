//! The arguments of function calls.

use std::array::from_fn;

use sqlparser::ast::{
    Expr, Function, FunctionArg, FunctionArgExpr, FunctionArgumentList, FunctionArguments,
    UnaryOperator, Value,
};

use crate::error::CompileError;

/// The arguments of a plain call, without filters and the like.
pub(crate) fn plain_arguments(function: &Function) -> Result<Vec<&Expr>, CompileError> {
    let bad = || CompileError::from(format!("'{function}' is not a plain function call"));
    if !has_only_arguments(function) {
        return Err(bad());
    }
    let plain = |arg| match arg {
        &FunctionArg::Unnamed(FunctionArgExpr::Expr(ref expr)) => Ok(expr),
        _ => Err(bad()),
    };
    argument_list(function).unwrap_or_default().iter().map(plain).collect()
}

/// Whether a call has at most a list of arguments, and none of the clauses of aggregates and window functions.
pub fn has_only_arguments(function: &Function) -> bool {
    let Function {
        name: _,
        uses_odbc_syntax: _,
        parameters: FunctionArguments::None,
        args,
        filter: None,
        null_treatment: None,
        over: None,
        within_group,
    } = function
    else {
        return false;
    };
    within_group.is_empty()
        && match args {
            FunctionArguments::None => true,
            FunctionArguments::Subquery(_) => false,
            FunctionArguments::List(FunctionArgumentList {
                duplicate_treatment,
                args: _,
                clauses,
            }) => duplicate_treatment.is_none() && clauses.is_empty(),
        }
}

/// The list of a call's arguments, whatever clauses it has. Only a stored text may have clauses that nothing reads, so
/// a new one is checked with [`has_only_arguments`].
pub fn argument_list(function: &Function) -> Option<&[FunctionArg]> {
    if let FunctionArguments::List(list) = &function.args { Some(&list.args) } else { None }
}

/// Checks the number of arguments.
pub(super) fn counted<T>(
    name: &str,
    args: &[T],
    least: usize,
    most: usize,
) -> Result<(), CompileError> {
    let expected = match most - least {
        _ if (least..=most).contains(&args.len()) => return Ok(()),
        0 => format!("{least} argument{}", if least == 1 { "" } else { "s" }),
        1 => format!("{least} or {most} arguments"),
        _ => format!("{least} to {most} arguments"),
    };
    Err(format!("'{name}' takes {expected}, found {}", args.len()).into())
}

/// The arguments of a function that takes `N`.
pub(super) fn exactly<'e, const N: usize>(
    name: &str,
    args: &[&'e Expr],
) -> Result<[&'e Expr; N], CompileError> {
    optional::<N, 0>(name, args).map(|(needed, _)| needed)
}

/// `N` arguments, and `M` that may be missing.
type Arguments<'e, const N: usize, const M: usize> = ([&'e Expr; N], [Option<&'e Expr>; M]);

/// The arguments of a function that takes `N`, and up to `M` more.
pub(super) fn optional<'e, const N: usize, const M: usize>(
    name: &str,
    args: &[&'e Expr],
) -> Result<Arguments<'e, N, M>, CompileError> {
    counted(name, args, N, N + M)?;
    Ok((from_fn(|at| args[at]), from_fn(|at| args.get(N + at).copied())))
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
