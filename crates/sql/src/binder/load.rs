//! Fits the rows of a query to the table that gets them.

use std::collections::BTreeSet;

use cortado_expr::{Declared, NodeId};
use cortado_logical::StoredColumn;
use cortado_types::{Choice, Settings, SqlState, Type};
use sqlparser::ast::{Expr, Ident, Query, SelectItem, SetExpr};
use sqlparser::tokenizer::Span;

use super::Binder;
use super::assignment::is_assignable;
use super::error::{Binding, coded, duplicate, mismatch, refuse, unknown, wrong};
use super::expression::Block;
use super::scope::{Column, Env, Rows, Scope, matching};
use crate::Target;
use crate::lineage::declarations_with;
use crate::syntax;

impl Binder<'_> {
    /// Binds a query whose rows a table is going to get, and finds the columns of that table.
    pub(super) fn rows_for(&mut self, target: &Target, query: &Query) -> Binding<Rows> {
        let given: Vec<_> =
            places(target)?.into_iter().map(|place| &target.columns[place]).collect();
        if self.is_corrected() && matches!(*query.body, SetExpr::Values(_)) {
            self.inserted = given.iter().copied().cloned().collect();
        }
        let rows = self.query(query, &Env::Root)?;
        let sources = self
            .has(Choice::Columns)
            .then(|| declarations_with(&self.plan, &rows.relation, &self.casts));
        let new = |Column { name, id, .. }: &Column| {
            let ty = self.plan.scalars.column_type(*id);
            let source = sources.as_ref().and_then(|all| all.get(id)).filter(|(own, _)| *own == ty);
            let copied = source.and_then(|(_, own)| own.filter(|own| *own != Declared::Vector));
            let declared = || declared(query, name, ty, &self.catalog.settings).or(copied);
            let declared = self.is_corrected().then(|| declared().unwrap_or(Declared::Nothing));
            StoredColumn { declared, ..StoredColumn::new(name, ty) }
        };
        let known = |column: &StoredColumn| StoredColumn {
            range: None,
            declared: column.declared.filter(|_| self.is_corrected()),
            ..column.clone()
        };
        self.found.columns = match target.columns.is_empty() {
            true => rows.columns.iter().map(new).collect(),
            false => target.columns.iter().map(known).collect(),
        };
        if self.found.has_wildcard && target.given.is_empty() {
            self.plan.scalars.program.remarks.warnings.extend(misplaced(target, &rows));
        }
        if self.is_corrected() {
            self.check_codes(&rows, &given)?;
            if self.has(Choice::StrictCasts) {
                self.check_offsets(&rows, &given)?;
            }
            let rounded = self.rounded_columns(&rows, &given);
            self.plan.scalars.program.remarks.warnings.extend(rounded);
            let targets = rows.columns.iter().zip(&given).map(|(from, to)| (from.id, to.ty));
            match target.stream.columns.is_empty() {
                true => self.prefer_declared(&rows, &Vec::from_iter(targets)),
                false => self.prefer_stream(&rows, &target.stream),
            }
        }
        self.with_shown_quotients(rows, &given)
    }

    /// A column of texts gets the digits that a quotient shows.
    fn with_shown_quotients(&mut self, rows: Rows, targets: &[&StoredColumn]) -> Binding<Rows> {
        let is_shown = |(from, to): (&Column, &&StoredColumn)| {
            to.ty == Type::Text
                && matches!(self.plan.scalars.column_type(from.id), Type::Quotient(_))
        };
        let shown = Vec::from_iter(rows.columns.iter().zip(targets).map(is_shown));
        if !shown.contains(&true) {
            return Ok(rows);
        }
        let mut values = Vec::from_iter(
            rows.columns.iter().map(|column| (column.name.clone(), self.value_of(column))),
        );
        for ((_, node), _) in values.iter_mut().zip(shown).filter(|(_, is_shown)| *is_shown) {
            *node = self.converted_at(*node, Type::Text, Span::empty())?;
        }
        Ok(self.projected(rows, values))
    }

    /// The rows with the columns of the table, and then with [the checks](super::Findings::checks).
    pub(super) fn load(&mut self, target: &Target, query: &Query) -> Binding<Rows> {
        let rows = self.rows_for(target, query)?;
        if target.columns.is_empty() {
            return self.check_names().map(|()| Rows { order: Vec::new(), ..rows.cut() });
        }
        let values = self.fitted(target, &rows, usize::MAX)?;
        Ok(self.projected(rows, values))
    }

    fn check_names(&self) -> Binding<()> {
        let (mut names, at) = (BTreeSet::new(), Span::empty());
        if self.found.columns.iter().any(StoredColumn::is_dropped) {
            let message = "the name of a column can't begin with a zero byte; rename it with AS";
            return Err(wrong(message, at));
        }
        let twice = self.found.columns.iter().find(|column| !names.insert(&column.name));
        twice.map_or(Ok(()), |column| Err(duplicate(&column.name, at)))
    }

    /// The values of the table's columns, and then the checks. Only the first `assigned` columns of the rows are converted.
    pub(super) fn fitted(
        &mut self,
        target: &Target,
        rows: &Rows,
        assigned: usize,
    ) -> Binding<Vec<(String, NodeId)>> {
        if target.columns.is_empty() {
            return self.first_values(rows);
        }
        let (mut places, at) = (places(target)?, Span::empty());
        // As in PostgreSQL, rows may leave out the last columns. In the dialect `cortado` these need defaults, so that no value is forgotten.
        let has_default = |place: &mut usize| {
            target.columns[*place].constraints.default.is_some() || self.has(Choice::Columns)
        };
        while target.given.is_empty()
            && places.len() > rows.columns.len()
            && places.pop_if(has_default).is_some()
        {}
        if places.len() != rows.columns.len() {
            let (table, wanted, found) = (&target.name, places.len(), rows.columns.len());
            let message = format!("INSERT INTO {table} needs {wanted} columns, found {found}");
            return Err(coded(SqlState::SYNTAX, message, at));
        }
        let (mut values, mut checks) = (Vec::new(), Vec::new());
        for (place, column) in target.columns.iter().enumerate() {
            let (name, to) = (&column.name, column.ty);
            let node = match places.iter().position(|given| *given == place) {
                Some(at) if at >= assigned => {
                    values.push((name.clone(), self.value_of(&rows.columns[at])));
                    continue;
                }
                Some(at) => self.value_of(&rows.columns[at]),
                None => self.default_of(column)?,
            };
            let from = self.ty(node);
            if !is_assignable(from, to) {
                let message = format!("column '{name}' is {to:#}, but the query gives {from:#}");
                return Err(mismatch(message, at));
            }
            let assigned = self.assign(node, column, target.began_empty);
            let (node, check) =
                assigned.map_err(|why| mismatch(format!("column '{name}': {why}"), at))?;
            values.push((name.clone(), node));
            if let Some((misfit, holds)) = check {
                self.found.checks.push((place, misfit));
                checks.push((name.clone(), holds));
            }
        }
        Ok([values, checks].concat())
    }

    /// The values of a new table. Months and halves of years become texts.
    fn first_values(&mut self, rows: &Rows) -> Binding<Vec<(String, NodeId)>> {
        self.check_names()?;
        let mut values = Vec::new();
        for (at, column) in rows.columns.iter().enumerate() {
            if matches!(self.found.columns[at].ty, Type::YearMonth | Type::YearHalf) {
                self.found.columns[at].ty = Type::Text;
            }
            let node = self.value_of(column);
            let node = self.converted_at(node, self.found.columns[at].ty, Span::empty())?;
            values.push((column.name.clone(), node));
        }
        Ok(values)
    }

    pub(super) fn default_of(&mut self, column: &StoredColumn) -> Binding<NodeId> {
        let Some(text) = &column.constraints.default else {
            return Ok(self.compiler().null(column.ty));
        };
        self.under(column.constraints.settings.clone(), |this| {
            let node = this.value_of_text(text)?;
            let reads_zone = column.ty.is_timestamp()
                || matches!(column.ty, Type::Date | Type::Time)
                || this.ty(node) == Type::Timestamp;
            if reads_zone { this.converted_at(node, column.ty, Span::empty()) } else { Ok(node) }
        })
    }

    /// Binds an expression that reads nothing.
    pub(super) fn value_of_text(&mut self, text: &str) -> Binding<NodeId> {
        let (expr, scope) = (syntax::expression(text)?, Scope::default());
        let mut block = Block::new(self, &scope, &Env::Root, "DEFAULT");
        let node = block.value(&expr)?;
        refuse(&[(!block.joins.is_empty(), "a subquery in DEFAULT")], Span::empty).map(|()| node)
    }
}

/// What a cast in the list of a query says about its column.
fn declared(query: &Query, name: &str, ty: Type, settings: &Settings) -> Option<Declared> {
    if let (SetExpr::Query(inner), true) = (&*query.body, settings.has(Choice::Revised)) {
        return declared(inner, name, ty, settings);
    }
    let mut items = query.body.as_select().into_iter().flat_map(|select| &select.projection);
    let cast = items.find_map(|item| match item {
        SelectItem::ExprWithAlias {
            expr: Expr::Cast { data_type, kind: _, expr: _, format: _ },
            alias,
        } if alias.value == name => Declared::under(data_type, settings),
        _ => None,
    });
    cast.filter(|(named, _)| *named == ty).map(|(_, declared)| declared)
}

/// A warning, if a column of the query has the name of one column of the table, and goes into another.
fn misplaced(target: &Target, rows: &Rows) -> Option<String> {
    let is_named = |from: &Column, to: &StoredColumn| from.name.eq_ignore_ascii_case(&to.name);
    let mut pairs =
        rows.columns.iter().zip(target.columns.iter().filter(|column| !column.is_dropped()));
    let (from, to) = pairs.find(|(from, to)| {
        !is_named(from, to) && target.columns.iter().any(|other| is_named(from, other))
    })?;
    Some(format!(
        "INSERT takes columns by their order, so '{}' goes into the column '{}' of the table '{}'; name the columns \
         in place of *, or write BY NAME",
        from.name, to.name, target.name
    ))
}

/// For each column that the query gives, its place in the table.
fn places(target: &Target) -> Binding<Vec<usize>> {
    if target.given.is_empty() {
        return Ok((0..target.columns.len())
            .filter(|at| !target.columns[*at].is_dropped())
            .collect());
    }
    let names: Vec<_> = target.columns.iter().map(|column| column.name.as_str()).collect();
    let mut places = Vec::new();
    for name in &target.given {
        match matching(&Ident::new(name), names.iter().enumerate(), |(_, name)| name)[..] {
            [(place, _)] if !places.contains(&place) => places.push(place),
            [_] => return Err(wrong(format!("column '{name}' is listed twice"), Span::empty())),
            _ => return Err(unknown("column", name, &names, Span::empty())),
        }
    }
    Ok(places)
}
