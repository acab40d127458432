//! Parses the steps after a query's pipeline: top n, joins, orders, and the names in them.

use cortado_expr::parse_sql;
use cortado_formats::schema::PlanError;
use cortado_formats::schema::document::{Located, Table};
use cortado_logical::{SortKey, Top};
use cortado_types::ColumnType;
use sqlparser::ast::{BinaryOperator, Expr};

use super::names;
use super::parser::{Columns, QueryParser};
use super::types::{Join, Keying, place_in};

impl<'a> QueryParser<'a> {
    pub(super) fn column(&self, name: &Located, columns: &Columns) -> Result<usize, PlanError> {
        let wanted = names::name(&name.text, &has(columns));
        columns.iter().position(|(column, _)| *column == wanted).ok_or_else(|| {
            let names: Vec<_> = columns.iter().map(|(name, _)| name.as_str()).collect();
            let mut message = format!(
                "unknown column '{}'; the query's columns are: {}",
                name.text,
                names.join(", ")
            );
            if name.text.contains('(') {
                message.push_str(
                    ". An expression gets a name in group_by or aggregates, as in aggregates = { total = \
                     \"sum(amount)\" }",
                );
            }
            self.source.error(name.offset, message)
        })
    }

    /// Nulls come last in both directions.
    pub(super) fn orders(
        &self,
        items: &[Located],
        columns: &Columns,
    ) -> Result<Vec<SortKey>, PlanError> {
        split_list(items, columns)
            .iter()
            .map(|item| {
                let (name, descending) = names::order(&item.text, &has(columns));
                if !has(columns)(&name) && name.split_whitespace().next().is_some_and(has(columns))
                {
                    let message =
                        format!("'{}' is no order; expected 'column [asc|desc]'", item.text);
                    return Err(self.source.error(item.offset, message));
                }
                let column = self.column(&Located { text: name, offset: item.offset }, columns)?;
                Ok(SortKey { column, descending, nulls_first: false })
            })
            .collect()
    }

    pub(super) fn top(&self, top: &Table<'a>, columns: &Columns) -> Result<Top, PlanError> {
        top.only(&["n", "per", "by", "ties"])?;
        let per = split_list(&top.texts("per")?, columns);
        let per = per.iter().map(|name| self.column(name, columns)).collect::<Result<_, _>>()?;
        let ties = top.texts("ties")?;
        let all_ties = matches!(&ties[..], [only] if only.text == "all");
        let n = top.required("n")?.count()?;
        let mut by = self.orders(&top.required("by")?.texts()?, columns)?;
        if !all_ties {
            // These order the rows that are equal so far, before the remaining columns do.
            by.extend(self.orders(&ties, columns)?);
        }
        Ok(Top { per, by, offset: 0, n, all_ties })
    }

    pub(super) fn join(
        &mut self,
        join: &Table<'a>,
        columns: &mut Columns,
    ) -> Result<Join, PlanError> {
        join.only(&["table", "on", "kind", "columns"])?;
        let table = self.table(&join.required("table")?.text()?)?;
        let on = join.required("on")?.text()?;
        let (left_name, right_name) = equality(&on.text).ok_or_else(|| {
            let message = format!(
                "'{}' is no join condition; expected 'column of the query = column of the table'",
                on.text
            );
            self.source.error(on.offset, message)
        })?;
        let left = self.column(&Located { text: left_name, offset: on.offset }, columns)?;
        let reference: Columns =
            self.tables[table].columns.iter().map(|c| (c.name.clone(), c.ty)).collect();
        let key = self.column(&Located { text: right_name, offset: on.offset }, &reference)?;
        let (left_ty, key_ty) = (columns[left].1.ty, reference[key].1.ty);
        if left_ty != key_ty {
            let message = format!("{left_ty} can't be joined with {key_ty}");
            return Err(self.source.error(on.offset, message));
        }
        let inner = match join.optional("kind").map(|kind| kind.text()).transpose()? {
            None => false,
            Some(kind) if kind.text == "left" => false,
            Some(kind) if kind.text == "inner" => true,
            Some(kind) => {
                let message = format!("'{}' is no kind of join; expected left or inner", kind.text);
                return Err(self.source.error(kind.offset, message));
            }
        };
        let new = Keying { table, key, columns: Vec::new() };
        let keying =
            place_in(&mut self.keyings, new, |old, _| (old.table, old.key) == (table, key));
        let mut picks = Vec::new();
        for item in join.required("columns")?.texts()? {
            let (name, alias) = renamed(&item, &reference);
            let column = self.column(&name, &reference)?;
            if columns.iter().any(|(other, _)| *other == alias.text) {
                let message = format!(
                    "the query already has a column '{0}'; expected '{0} as …'",
                    alias.text
                );
                return Err(self.source.error(item.offset, message));
            }
            let ty = ColumnType { nullable: true, ..reference[column].1 };
            columns.push((alias.text, ty));
            picks.push(place_in(&mut self.keyings[keying].columns, column, usize::eq));
        }
        Ok(Join { keying, left, picks, inner })
    }
}

fn has(columns: &Columns) -> impl Fn(&str) -> bool {
    |name| columns.iter().any(|(column, _)| column == name)
}

/// Parses `name as alias`.
pub(super) fn renamed(item: &Located, columns: &Columns) -> (Located, Located) {
    let (name, alias) = names::renamed(&item.text, &has(columns));
    (Located { text: name, offset: item.offset }, Located { text: alias, offset: item.offset })
}

/// Splits `a, b desc` into its items.
fn split_list(items: &[Located], columns: &Columns) -> Vec<Located> {
    let split = |item: &Located| {
        let located = |text: &str| Located { text: text.to_owned(), offset: item.offset };
        names::items(&item.text, &has(columns)).into_iter().map(located).collect::<Vec<_>>()
    };
    items.iter().flat_map(split).collect()
}

/// The names on both sides of `a = b`.
fn equality(text: &str) -> Option<(String, String)> {
    if let Ok(Expr::BinaryOp { left, op: BinaryOperator::Eq, right }) = parse_sql(text)
        && let (Expr::Identifier(left), Expr::Identifier(right)) = (*left, *right)
    {
        return Some((left.value, right.value));
    }
    let (left, right) = text.split_once('=')?;
    let is_other = right.contains('=') || left.ends_with(['<', '>', '!']);
    (!is_other).then(|| (left.trim().to_owned(), right.trim().to_owned()))
}

/// The names that a query without aggregation may use after `where`; none if it takes every column. `is_known` tells
/// the columns of its table.
pub(super) fn mentioned_names(
    query: &Table<'_>,
    is_known: names::Known<'_>,
) -> Result<Vec<String>, PlanError> {
    let Some(select) = query.optional("select") else { return Ok(Vec::new()) };
    let mut items = select.texts()?;
    let mut names: Vec<_> =
        items.iter().map(|item| names::renamed(&item.text, is_known).0).collect();
    items.extend(query.texts("order_by")?);
    if let Some(top) = query.optional("top") {
        let top = top.table()?;
        for key in ["per", "by", "ties"] {
            items.extend(top.texts(key)?);
        }
    }
    if let Some(joins) = query.optional("joins") {
        for join in joins.list()? {
            let on = join.table()?.required("on")?.text()?;
            names.extend(equality(&on.text).map(|(left, _)| names::name(&left, is_known)));
            items.push(on);
        }
    }
    for item in &items {
        names.extend(
            names::items(&item.text, is_known).iter().map(|item| names::order(item, is_known).0),
        );
        // The columns of a pipeline are part of what batches map to, so the first word of each item stays among them.
        let word = |item: &str| item.trim().split([' ', '=']).next().unwrap_or_default().to_owned();
        names.extend(item.text.split(',').map(word));
    }
    Ok(names)
}
