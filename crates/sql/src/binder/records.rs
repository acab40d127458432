//! Whole rows as arguments: `to_jsonb(t)` and `json_agg(t)`.

use sqlparser::ast::{
    Expr, Function, FunctionArg, FunctionArgExpr, FunctionArgumentList, FunctionArguments, Ident,
};

use super::call::simple_name;
use super::error::Binding;
use super::expression::Block;
use crate::query::{quoted, quoted_text};
use crate::syntax;

impl Block<'_, '_> {
    /// The call with JSON in the place of its row, if it has one.
    pub(super) fn without_record(&mut self, call: &Function) -> Binding<Option<Expr>> {
        let (Some(name), FunctionArguments::List(list), true) =
            (simple_name(&call.name), &call.args, self.binder.is_corrected())
        else {
            return Ok(None);
        };
        let [FunctionArg::Unnamed(arg)] = &list.args[..] else { return Ok(None) };
        let takers = ["to_json", "to_jsonb", "row_to_json", "json_agg", "jsonb_agg"];
        let json = match arg {
            _ if !takers.contains(&&*name.value.to_lowercase()) => None,
            FunctionArgExpr::Expr(Expr::Identifier(table))
                if self.env().find(None, table)?.is_none() =>
            {
                self.object_of(table)?
            }
            FunctionArgExpr::QualifiedWildcard(table) => {
                simple_name(table).map_or(Ok(None), |table| self.object_of(table))?
            }
            _ => None,
        };
        Ok(json.map(|json| {
            let args = vec![FunctionArg::Unnamed(FunctionArgExpr::Expr(json))];
            let args = FunctionArguments::List(FunctionArgumentList { args, ..list.clone() });
            Expr::Function(Function { args, ..call.clone() })
        }))
    }

    /// A row of nulls is null, like the one that an outer join adds.
    fn object_of(&mut self, table: &Ident) -> Binding<Option<Expr>> {
        let columns = self.scope.of(Some(table));
        if columns.is_empty() {
            return Ok(None);
        }
        self.binder.found.has_wildcard = true;
        let (mut row, mut members) = (Vec::new(), Vec::new());
        for column in columns {
            let value = format!("{}.{}", quoted(&column.table), quoted(&column.name));
            members.push(format!("{}, {value}", quoted_text(&column.name)));
            row.push(value);
        }
        let (row, members) = (row.join(", "), members.join(", "));
        Ok(Some(syntax::expression(&format!(
            "CASE WHEN NOT ROW({row}) IS NULL THEN jsonb_build_object({members}) END"
        ))?))
    }
}
