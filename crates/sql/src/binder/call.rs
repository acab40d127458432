//! Takes the call of an aggregate or a window function apart.

use sqlparser::ast::{
    DuplicateTreatment, Expr, Function, FunctionArg, FunctionArgExpr, FunctionArgumentClause,
    FunctionArgumentList, FunctionArguments, Ident, NullTreatment, ObjectName, ObjectNamePart,
    OrderByExpr, Spanned,
};
use sqlparser::tokenizer::Span;

use super::error::{Binding, refuse, unsupported, wrong};

/// The name, if it has only one part.
pub(super) fn simple_name(name: &ObjectName) -> Option<&Ident> {
    if let [ObjectNamePart::Identifier(name)] = &name.0[..] { Some(name) } else { None }
}

/// The same, also behind the name of this schema.
pub(super) fn name_in<'n>(schema: &str, name: &'n ObjectName) -> Option<&'n Ident> {
    match &name.0[..] {
        [ObjectNamePart::Identifier(first), own] if first.value.eq_ignore_ascii_case(schema) => {
            own.as_ident()
        }
        _ => simple_name(name),
    }
}

/// A call without its `OVER` clause.
pub(super) struct Call<'q> {
    /// In lower case.
    pub(super) name: &'q str,
    pub(super) at: Span,
    /// Empty for `count(*)`.
    pub(super) args: Vec<&'q Expr>,
    pub(super) is_distinct: bool,
    /// From inside the parentheses, or from `WITHIN GROUP`.
    pub(super) order: &'q [OrderByExpr],
    pub(super) filter: Option<&'q Expr>,
}

impl<'q> Call<'q> {
    pub(super) fn of(name: &'q str, function: &'q Function) -> Binding<Self> {
        let Function {
            name: written,
            uses_odbc_syntax: _,
            parameters,
            args,
            within_group,
            filter,
            null_treatment,
            over: _,
        } = function;
        let at = written.span();
        let (FunctionArguments::None, FunctionArguments::List(list)) = (parameters, args) else {
            return Err(wrong(format!("'{name}' takes one list of arguments"), at));
        };
        let FunctionArgumentList { duplicate_treatment, args: given, clauses } = list;
        refuse(&[(*null_treatment == Some(NullTreatment::IgnoreNulls), "IGNORE NULLS")], || at)?;
        let is_distinct = *duplicate_treatment == Some(DuplicateTreatment::Distinct);
        let (mut order, mut args) = (&within_group[..], Vec::new());
        for clause in clauses {
            match clause {
                FunctionArgumentClause::OrderBy(keys) if order.is_empty() => order = keys,
                FunctionArgumentClause::IgnoreOrRespectNulls(NullTreatment::RespectNulls) => {}
                other => return Err(unsupported(format!("{other} in a call"), at)),
            }
        }
        for arg in given {
            match arg {
                FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => args.push(expr),
                FunctionArg::Unnamed(FunctionArgExpr::Wildcard)
                    if name == "count" && given.len() == 1 && !is_distinct => {}
                other => return Err(unsupported(format!("the argument {other} of '{name}'"), at)),
            }
        }
        Ok(Self { name, at, args, is_distinct, order, filter: filter.as_deref() })
    }

    /// Its arguments, of which there must be so many.
    pub(super) fn exactly<const N: usize>(&self) -> Binding<[&'q Expr; N]> {
        let (name, found, plural) = (self.name, self.args.len(), if N == 1 { "" } else { "s" });
        let fail =
            |_| wrong(format!("'{name}' takes {N} argument{plural}, found {found}"), self.at);
        self.args[..].try_into().map_err(fail)
    }
}
