//! Binds the expressions of one `SELECT`. The compiler does the work, and asks here for columns, aggregates, window
//! functions and subqueries. Each of the last three becomes a column, which an operator below the expression makes.

use std::collections::BTreeSet;
use std::mem;

use cortado_expr::{CompileError, Compiler, Correction, Names, NodeId, Op, Program, fuel};
use cortado_logical::{ColumnId, SortKey};
use cortado_types::{SqlState, Type};
use sqlparser::ast::{
    BinaryOperator, Expr, FunctionArguments, Ident, NamedWindowDefinition, Spanned,
};

use super::Binder;
use super::error::{Binding, code_of, mismatch, unsupported, wrong};
use super::expanding::Sets;
use super::grouping::{Grouping, Joined};
use super::scope::{Env, Read, Scope, matching};
use super::windowing::{Collected, Windows};
use crate::catalog::DATABASE;
use crate::{Place, SqlError, Unprepared};

/// Where an expression stands, and what it may have.
#[derive(Clone, Copy)]
pub(super) struct Clause {
    pub(super) name: &'static str,
    pub(super) has_aggregates: bool,
    pub(super) has_windows: bool,
    pub(super) has_sets: bool,
}

impl Clause {
    /// One over single rows.
    pub(super) const fn rows(name: &'static str) -> Self {
        Self { name, has_aggregates: false, has_windows: false, has_sets: false }
    }

    /// One over groups.
    pub(super) const fn groups(name: &'static str) -> Self {
        Self { has_aggregates: true, ..Self::rows(name) }
    }

    /// One over the rows of the result.
    pub(super) const fn results(name: &'static str) -> Self {
        Self { has_windows: true, ..Self::groups(name) }
    }

    /// The same with set-returning functions.
    pub(super) const fn with_sets(self) -> Self {
        Self { has_sets: true, ..self }
    }
}

/// The state of one `SELECT`.
pub(super) struct Block<'b, 'c> {
    pub(super) binder: &'b mut Binder<'c>,
    pub(super) scope: &'b Scope,
    pub(super) outer: &'b Env<'b>,
    /// The order of its rows, if they are those of a sorted subquery or of a function.
    pub(super) source_order: Vec<SortKey>,
    pub(super) clause: Clause,
    /// The selected expressions with names that the current expression can use.
    pub(super) aliases: &'b [(&'b Ident, &'b Expr)],
    pub(super) named_windows: &'b [NamedWindowDefinition],
    /// The columns that the keys of `GROUP BY` read, once they are known. An alias hides any other column.
    pub(super) grouped: Option<BTreeSet<ColumnId>>,
    /// For the subqueries that were bound since they were last taken.
    pub(super) joins: Vec<Joined>,
    pub(super) grouping: Grouping,
    pub(super) windows: Windows,
    pub(super) sets: Sets,
    /// For the subqueries in window functions.
    pub(super) window_joins: Vec<Joined>,
    /// The number of calls of aggregates and window functions.
    pub(super) calls: usize,
    /// The columns that are named where only keys may be, if there are groups.
    pub(super) bare: Vec<Read>,
    /// What its aggregates collect, so that their lists pair up.
    pub(super) collected: Vec<(Collected, NodeId)>,
    /// The keys of `GROUP BY` so far, each with the place of its item.
    pub(super) keyed_items: Vec<(NodeId, Option<usize>)>,
    /// What went wrong in the binder while the compiler had called it.
    failure: Option<Unprepared>,
    failed_at: Option<Place>,
    failed_as: Option<SqlState>,
}

impl<'b, 'c> Block<'b, 'c> {
    pub(super) fn new(
        binder: &'b mut Binder<'c>,
        scope: &'b Scope,
        outer: &'b Env<'b>,
        clause: &'static str,
    ) -> Self {
        Self {
            binder,
            scope,
            outer,
            clause: Clause::rows(clause),
            source_order: Vec::new(),
            aliases: &[],
            named_windows: &[],
            grouped: None,
            joins: Vec::new(),
            grouping: Grouping::default(),
            windows: Windows::default(),
            sets: Sets::default(),
            window_joins: Vec::new(),
            calls: 0,
            bare: Vec::new(),
            collected: Vec::new(),
            keyed_items: Vec::new(),
            failure: None,
            failed_at: None,
            failed_as: None,
        }
    }

    /// What its expressions can name.
    pub(super) const fn env(&self) -> Env<'b> {
        Env::Tables(self.scope, self.outer)
    }

    pub(super) fn value(&mut self, expr: &Expr) -> Binding<NodeId> {
        self.compile(|compiler| compiler.expression(expr))
    }

    /// Runs a compiler that knows the names of this block.
    pub(super) fn compile<T>(
        &mut self,
        run: impl FnOnce(&mut Compiler<'_>) -> Result<T, CompileError>,
    ) -> Binding<T> {
        let mut program = mem::take(&mut self.binder.plan.scalars.program);
        let names: Option<&mut dyn Names> = Some(self);
        let node = run(&mut Compiler { table: "", columns: &[], program: &mut program, names });
        self.binder.plan.scalars.program = program;
        if self.binder.plan.scalars.program.remarks.needs_context && !self.binder.is_view {
            return Err(Unprepared::NeedsContext);
        }
        let (failure, place) = (self.failure.take(), self.failed_at.take());
        let code_of_construct = self.failed_as.take().unwrap_or(SqlState::LIMIT);
        node.map_err(|CompileError { message, code }| {
            let code = code.unwrap_or(code_of_construct);
            failure.unwrap_or_else(|| SqlError::new(message, place).coded(code).into())
        })
    }

    pub(super) fn condition(&mut self, expr: &Expr) -> Binding<NodeId> {
        let node = self.value(expr)?;
        let node = self.binder.typed(node, Type::Bool);
        match self.binder.ty(node) {
            Type::Bool => Ok(node),
            ty => Err(mismatch(format!("'{expr}' is {ty:#}; expected a condition"), expr.span())),
        }
    }

    /// A constant whole number, or null.
    pub(super) fn whole(&mut self, expr: &Expr) -> Binding<Option<i64>> {
        let node = self.value(expr)?;
        let node = self.binder.compiler().infer(node, Type::Int);
        match (self.binder.plan.scalars.op(node), self.binder.ty(node)) {
            (Op::Null, _) => Ok(None),
            (Op::Number(value), Type::Int) => Ok(i64::try_from(*value).ok()),
            _ => Err(wrong(format!("'{expr}' is no constant whole number"), expr.span())),
        }
    }

    /// A constant number of rows, or null.
    pub(super) fn count(&mut self, expr: &Expr) -> Binding<Option<u64>> {
        let count = self.whole(expr)?.map(u64::try_from).transpose();
        count.map_err(|_| wrong(format!("'{expr}' must not be negative"), expr.span()))
    }

    /// A constant number that is at least `least`.
    pub(super) fn at_least(&mut self, least: i64, expr: &Expr) -> Binding<i64> {
        let number = self
            .whole(expr)?
            .or(self.binder.only_describes().then_some(least))
            .filter(|number| *number >= least);
        number.ok_or_else(|| wrong(format!("'{expr}' must be at least {least}"), expr.span()))
    }

    /// Binds a part in another clause, and gives the joins of its subqueries.
    pub(super) fn within<T>(
        &mut self,
        clause: Clause,
        bind: impl FnOnce(&mut Self) -> Binding<T>,
    ) -> Binding<(T, Vec<Joined>)> {
        let (outer, joins) = (mem::replace(&mut self.clause, clause), mem::take(&mut self.joins));
        let bound = bind(self)?;
        self.clause = outer;
        Ok((bound, mem::replace(&mut self.joins, joins)))
    }

    pub(super) fn read(&mut self, read: Read) -> NodeId {
        self.binder.reads.push(read);
        if self.clause.has_aggregates {
            self.bare.push(read);
        }
        self.binder.read(read.column)
    }

    /// A column of this query, or else one of a query around it, or else an alias.
    fn column(&mut self, table: Option<&Ident>, name: &Ident) -> Binding<NodeId> {
        let env = self.env();
        let table =
            table.map(|table| self.binder.folded(table, env.entries().map(|entry| &entry.table)));
        let table = table.as_ref();
        let named = || {
            env.entries().filter(|entry| {
                table.is_none_or(|table| table.value.eq_ignore_ascii_case(&entry.table))
            })
        };
        // The header `ID` of one file is not the `id` of another.
        let exact = named().find(|entry| entry.name == name.value);
        let rivals = named().filter(|entry| exact.is_none_or(|exact| exact.table == entry.table));
        let name = &self.binder.folded(name, rivals.map(|entry| &entry.name));
        let (found, all) = (env.find(table, name), self.aliases);
        let is_own = |column: ColumnId| self.scope.0.iter().any(|entry| entry.id == column);
        self.binder.found.has_open_name |=
            table.is_none() && !found.as_ref().is_ok_and(|found| found.is_some_and(is_own));
        let is_lost = |column: &ColumnId| {
            self.clause.has_aggregates
                && self.grouped.as_ref().is_some_and(|grouped| !grouped.contains(column))
                && is_own(*column)
        };
        if table.is_none() && found.as_ref().is_ok_and(|found| found.as_ref().is_none_or(is_lost)) {
            match matching(name, all.iter().enumerate(), |(_, (alias, _))| &alias.value)[..] {
                [] => {}
                [(at, (_, expr))] => {
                    self.aliases = &all[..at];
                    let node = self.value(expr);
                    self.aliases = all;
                    return node;
                }
                _ => return Err(wrong(format!("alias '{}' is ambiguous", name.value), name.span)),
            }
        }
        let Some(column) = found? else {
            return self.system_column(table, name)?.ok_or_else(|| env.lacks(table, name));
        };
        Ok(self.read(Read { column, at: table.unwrap_or(name).span }))
    }

    /// `table.column`, or else a column with dots in its name, as the members of nested objects have.
    fn path(&mut self, parts: &[Ident]) -> Binding<NodeId> {
        let joined = |parts: &[Ident]| {
            let names: Vec<_> = parts.iter().map(|part| part.value.as_str()).collect();
            Ident { value: names.join("."), ..parts[0].clone() }
        };
        let of_table = self.column(Some(&parts[0]), &joined(&parts[1..]));
        match of_table {
            Err(_)
                if parts.len() == 3
                    && let Some(column) = self.column_in(parts)? =>
            {
                Ok(column)
            }
            Err(_) if parts.len() == 4 && parts[0].value.eq_ignore_ascii_case(DATABASE) => {
                self.path(&parts[1..])
            }
            Err(error) if self.binder.is_corrected() => {
                self.column(None, &joined(parts)).map_err(|_| error)
            }
            found => found,
        }
    }

    /// `schema.table.column`, if there is such a table.
    fn column_in(&mut self, parts: &[Ident]) -> Binding<Option<NodeId>> {
        let ([_, table, name], Some(schema)) = (parts, self.binder.schema(&parts[0])) else {
            return Ok(None);
        };
        let env = self.env();
        let table = &self.binder.folded(table, env.entries().map(|entry| &entry.table));
        let scopes = self.binder.scopes_of(&schema, table, env)?;
        let Some(first) = scopes.first() else { return Ok(None) };
        let names = scopes.iter().flat_map(|scope| &scope.0).map(|entry| &entry.name);
        let name = &self.binder.folded(name, names);
        let found = scopes.iter().find_map(|scope| scope.find(Some(table), name).transpose());
        let column = found.unwrap_or_else(|| first.get(Some(table), name))?;
        Ok(Some(self.read(Read { column, at: table.span })))
    }

    /// Whether a column or an alias has this name.
    fn has_name(&self, name: &str) -> bool {
        let columns = self.env().entries().map(|entry| &entry.name);
        columns
            .chain(self.aliases.iter().map(|(alias, _)| &alias.value))
            .any(|own| own.eq_ignore_ascii_case(name))
    }

    /// What an expression stands for, if that depends on the names in scope.
    fn rewritten(&mut self, expr: &Expr) -> Binding<Option<Expr>> {
        match expr {
            Expr::Function(call) => self.without_record(call),
            // A name may end with `@`, so the tokenizer cuts `data@>$1` behind that sign.
            Expr::BinaryOp { left, op: BinaryOperator::Gt, right } => {
                let parts = match &**left {
                    Expr::Identifier(name) => std::slice::from_ref(name),
                    Expr::CompoundIdentifier(parts) => parts,
                    _ => return Ok(None),
                };
                let Some((last, table)) = parts.split_last() else { return Ok(None) };
                let Some(name) =
                    last.value.strip_suffix('@').filter(|_| last.quote_style.is_none())
                else {
                    return Ok(None);
                };
                let (env, name) = (self.env(), Ident::with_span(last.span, name));
                let is_operator = env.find(table.last(), last)?.is_none()
                    && env.find(table.last(), &name)?.is_some();
                let left = if table.is_empty() {
                    Expr::Identifier(name)
                } else {
                    Expr::CompoundIdentifier([table, &[name]].concat())
                };
                Ok(is_operator.then(|| Expr::BinaryOp {
                    left: left.into(),
                    op: BinaryOperator::AtArrow,
                    right: right.clone(),
                }))
            }
            _ => Ok(None),
        }
    }

    /// The node of an expression that the compiler can't make.
    fn own(&mut self, expr: &Expr) -> Binding<Option<NodeId>> {
        self.binder.used.terms += 1;
        self.binder.check_limits(sqlparser::tokenizer::Span::empty())?;
        if let Some(other) = self.rewritten(expr)? {
            return self.value(&other).map(Some);
        }
        if self.binder.is_corrected() {
            for bind in [Self::set_value, Self::grouping_bits, Self::array_of_rows] {
                if let Some(node) = bind(self, expr)? {
                    return Ok(Some(node));
                }
            }
        }
        let construct = match expr {
            Expr::Identifier(name) => return self.column(None, name).map(Some),
            Expr::CompoundIdentifier(parts) => return self.path(parts).map(Some),
            Expr::Value(value) => return self.binder.parameter(value),
            Expr::Function(function)
                if function.args == FunctionArguments::None
                    && self.has_name(&function.name.to_string()) =>
            {
                let message = format!(
                    "'{function}' is a function and a column; write the column in double quotes"
                );
                return Err(wrong(message, expr.span()));
            }
            Expr::Function(function) => return self.call(function),
            Expr::GroupingSets(_) => "GROUPING SETS",
            Expr::Cube(_) => "CUBE",
            Expr::Rollup(_) => "ROLLUP",
            _ => return self.subquery(expr),
        };
        Err(unsupported(construct, expr.span()))
    }
}

impl Binder<'_> {
    /// A name without quotes in lower case, if the candidates have it both so and in another case.
    pub(super) fn folded<'n>(
        &mut self,
        name: &Ident,
        candidates: impl Iterator<Item = &'n String>,
    ) -> Ident {
        let value = name.value.to_lowercase();
        if name.quote_style.is_some() || value == name.value {
            return name.clone();
        }
        let alike = candidates.inspect(|_| fuel::spend(1)).filter(|candidate| {
            candidate.eq_ignore_ascii_case(&name.value) || **candidate == value
        });
        let (lower, others): (Vec<_>, Vec<_>) = alike.partition(|candidate| **candidate == value);
        match !lower.is_empty() && !others.is_empty() && self.corrects(Correction::Case) {
            true => Ident { value, ..name.clone() },
            false => name.clone(),
        }
    }
}

impl Names for Block<'_, '_> {
    fn resolve(
        &mut self,
        program: &mut Program,
        expr: &Expr,
    ) -> Result<Option<NodeId>, CompileError> {
        mem::swap(program, &mut self.binder.plan.scalars.program);
        let node = self.own(expr);
        mem::swap(program, &mut self.binder.plan.scalars.program);
        node.map_err(|failure| self.failure.insert(failure).to_string().into())
    }

    fn functions(&self) -> Vec<&'static str> {
        Self::function_names().collect()
    }

    fn failed(&mut self, expr: &Expr) {
        if self.failure.is_none() && self.failed_at.is_none() {
            self.failed_as.get_or_insert(code_of(expr));
            self.failed_at = Place::of(expr.span().start);
        }
    }
}
