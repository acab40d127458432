//! Binds a function in `FROM`. It can name the tables before it.

use cortado_expr::{function_names, is_set_function};
use cortado_logical::{ColumnId, Relation, SortKey};
use cortado_types::Type;
use sqlparser::ast::{
    Expr, Function, FunctionArg, FunctionArgExpr, FunctionArgumentList, FunctionArguments, Ident,
    ObjectName, Spanned, TableAlias, TableFactor, TableFunctionArgs,
};

use super::call::name_in;
use super::error::Binding;
use super::expression::Block;
use super::from::Source;
use super::grouping::with_joins;
use super::scope::{Entry, Env, Scope};
use super::{Binder, check_width};

impl Binder<'_> {
    /// `None` unless it is the call of a known function.
    pub(super) fn table_function(
        &mut self,
        factor: &TableFactor,
        env: &Env<'_>,
    ) -> Binding<Option<Source>> {
        let Some((function, is_numbered, alias)) = call_in(factor).filter(|_| self.is_corrected())
        else {
            return Ok(None);
        };
        let Some(name) = known_name(&function) else {
            return Ok(None);
        };
        let at = function.name.span();
        self.used.selects += 1;
        let ordinality = self.plan.scalars.declare("ordinality", Type::Int);
        let scope = Scope::default();
        let block = Block::new(self, &scope, env, "the arguments of a function in FROM");
        let is_narrow = block.gives_narrow(&function);
        let (relation, mut entries) = block.rows_of_call(&name, function, ordinality)?;
        check_width(entries.len(), at)?;
        entries.iter().for_each(|entry| self.set_width(entry.id, is_narrow));
        if let ([only], Some(alias)) = (&mut entries[..], alias)
            && only.name == name
        {
            only.name.clone_from(&alias.name.value);
        }
        entries.extend(is_numbered.then(|| Entry::new("ordinality", ordinality)));
        let order = vec![SortKey::ascending(ordinality)];
        let mut source =
            Source { relation, scope: Scope(entries), order }.named(&name).aliased(alias)?;
        if let [only] = &mut source.scope.0[..] {
            only.is_whole = true;
        }
        Ok(Some(source))
    }
}

impl Block<'_, '_> {
    fn rows_of_call(
        mut self,
        name: &str,
        function: Function,
        ordinality: ColumnId,
    ) -> Binding<(Relation, Vec<Entry>)> {
        if !is_set_function(name) {
            let value = self.value(&Expr::Function(function))?;
            let id = self.binder.column(name.to_owned(), value).id;
            let columns = vec![(id, value), (ordinality, self.binder.constant(1, Type::Int))];
            let row = with_joins(Relation::unit(), self.joins).project(columns);
            return Ok((row, vec![Entry::new(name, id)]));
        }
        let (mut sets, mut entries) = (Vec::new(), Vec::new());
        for column in self.set_columns(name, &function)? {
            let id = self.binder.plan.scalars.declare(&column.name, column.ty);
            sets.push((id, column.set));
            entries.push(Entry::new(&column.name, id));
        }
        Ok((with_joins(Relation::unit(), self.joins).expand(sets, ordinality), entries))
    }
}

fn known_name(function: &Function) -> Option<String> {
    let name = name_in("pg_catalog", &function.name)?.value.to_lowercase();
    (is_set_function(&name) || function_names().any(|known| known == name)).then_some(name)
}

/// The call as an expression would have it, whether `WITH ORDINALITY` follows, and the alias.
fn call_in(factor: &TableFactor) -> Option<(Function, bool, Option<&TableAlias>)> {
    let (name, args, is_numbered, alias) = match factor {
        TableFactor::Table {
            name,
            args: Some(TableFunctionArgs { args, settings: None }),
            with_ordinality,
            alias,
            version: None,
            sample: None,
            json_path: None,
            with_hints,
            index_directives,
            inheritance: None,
            partitions,
        } if with_hints.is_empty() && index_directives.is_empty() && partitions.is_empty() => {
            (name.clone(), args.clone(), with_ordinality, alias)
        }
        TableFactor::Function { name, args, with_ordinality, alias, lateral: _ } => {
            (name.clone(), args.clone(), with_ordinality, alias)
        }
        TableFactor::UNNEST {
            array_exprs,
            with_ordinality,
            alias,
            with_offset: false,
            with_offset_alias: None,
        } => {
            let name = ObjectName::from(vec![Ident::with_span(factor.span(), "unnest")]);
            let args = array_exprs.iter().cloned().map(FunctionArgExpr::Expr);
            (name, args.map(FunctionArg::Unnamed).collect(), with_ordinality, alias)
        }
        _ => return None,
    };
    let list = FunctionArgumentList { duplicate_treatment: None, args, clauses: Vec::new() };
    let function = Function {
        name,
        uses_odbc_syntax: false,
        parameters: FunctionArguments::None,
        args: FunctionArguments::List(list),
        filter: None,
        null_treatment: None,
        over: None,
        within_group: Vec::new(),
    };
    Some((function, *is_numbered, alias.as_ref()))
}
