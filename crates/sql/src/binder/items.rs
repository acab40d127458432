//! Binds the list of a `SELECT`, and finds the items that other clauses name.

use cortado_expr::{Declared, NodeId, fuel};
use cortado_types::Choice;
use sqlparser::ast::{
    ExcludeSelectItem, Expr, Ident, ObjectNamePart, SelectItem, SelectItemQualifiedWildcardKind,
    Spanned, WildcardAdditionalOptions,
};
use sqlparser::tokenizer::Span;

use super::error::{Binding, refuse, unsupported, wrong};
use super::expression::{Block, Clause};
use super::grouping::Joined;
use super::naming;
use super::schema::Schema;
use super::scope::{Env, Read, matching};

/// An expression that is selected, or that orders the result.
#[derive(Default)]
pub(super) struct Item<'q> {
    pub(super) name: String,
    /// `None` for a column of `*`.
    pub(super) expr: Option<&'q Expr>,
    pub(super) node: NodeId,
    pub(super) joins: Vec<Joined>,
    /// Whether it has an aggregate or a window function.
    pub(super) has_calls: bool,
    /// Whether it names a column without values. Then it is a constant, and still a key of `GROUP BY ALL`.
    pub(super) has_nulls: bool,
}

impl<'b> Block<'b, '_> {
    pub(super) fn item(&mut self, expr: &'b Expr, alias: Option<&Ident>) -> Binding<Item<'b>> {
        let (calls, reads) = (self.calls, self.binder.reads.len());
        let (node, joins) =
            self.within(Clause::results("SELECT").with_sets(), |block| block.value(expr))?;
        let name = match (alias, expr) {
            (Some(alias), _) if self.binder.has(Choice::ShortNames) => naming::folded(alias),
            (Some(alias), _) => alias.value.clone(),
            (_, Expr::Identifier(name)) => self.spelling(name, node),
            (_, Expr::CompoundIdentifier(parts)) if parts.len() == 2 => {
                self.spelling(&parts[1], node)
            }
            _ if self.binder.has(Choice::ShortNames) => naming::short_name(expr),
            // A call of `nextval` has got a hidden argument with its value.
            _ => Some(expr.to_string())
                .filter(|written| !written.contains('\0'))
                .unwrap_or_else(|| naming::short_name(expr)),
        };
        fuel::spend(name.len());
        self.note_cast(expr, node);
        let has_nulls =
            self.binder.reads[reads..].iter().any(|read| self.binder.nulls.contains(&read.column));
        Ok(Item { name, has_nulls, expr: Some(expr), node, joins, has_calls: self.calls > calls })
    }

    /// A table that is made of the query gets the digits or the length of a cast.
    fn note_cast(&mut self, expr: &Expr, node: NodeId) {
        if !self.binder.has(Choice::Revised) {
            return;
        }
        let own = match expr {
            Expr::Cast { data_type, kind: _, expr: _, format: _ } => {
                Declared::under(data_type, &self.binder.plan.scalars.program.remarks.settings)
            }
            _ => None,
        };
        let noted = self.binder.casts.entry(node).or_insert(own);
        *noted = own.filter(|_| *noted == own);
    }

    /// The name of a column as its table spells it.
    fn spelling(&self, name: &Ident, node: NodeId) -> String {
        let column = self.binder.plan.scalars.as_column(node);
        let entries = self.scope.0.iter().filter(|entry| Some(entry.id) == column);
        let found = matching(name, entries, |entry| &entry.name);
        found.first().map_or(&name.value, |entry| &entry.name).clone()
    }

    /// Each item can use the aliases before it, and later clauses can use all.
    pub(super) fn items(
        &mut self,
        list: &'b [SelectItem],
        aliases: &'b [(&'b Ident, &'b Expr)],
    ) -> Binding<Vec<Item<'b>>> {
        let mut items = Vec::new();
        for item in list {
            match item {
                SelectItem::UnnamedExpr(expr) => items.push(self.item(expr, None)?),
                SelectItem::ExprWithAlias { expr, alias } => {
                    items.push(self.item(expr, Some(alias))?);
                    self.aliases = &aliases[..=self.aliases.len()];
                }
                SelectItem::Wildcard(options) => items.extend(self.wildcard(None, None, options)?),
                SelectItem::QualifiedWildcard(kind, options) => {
                    let table = match kind {
                        SelectItemQualifiedWildcardKind::ObjectName(name) => {
                            self.binder.table_name(name)
                        }
                        SelectItemQualifiedWildcardKind::Expr(_) => None,
                    };
                    let (schema, table) = table.ok_or_else(|| unsupported(kind, item.span()))?;
                    items.extend(self.wildcard(schema.as_ref(), Some(table), options)?);
                }
                SelectItem::ExprWithAliases { .. } => {
                    return Err(unsupported("a list of aliases", item.span()));
                }
            }
            if items.len() > super::COLUMNS {
                break;
            }
        }
        Ok(items)
    }

    pub(super) fn wildcard(
        &mut self,
        schema: Option<&Schema>,
        table: Option<&Ident>,
        options: &WildcardAdditionalOptions,
    ) -> Binding<Vec<Item<'b>>> {
        let WildcardAdditionalOptions {
            wildcard_token,
            opt_ilike,
            opt_exclude,
            opt_except,
            opt_replace,
            opt_rename,
            opt_alias,
        } = options;
        let at = wildcard_token.0.span;
        self.binder.found.has_wildcard = true;
        let extras = [
            (opt_ilike.is_some(), "* ILIKE"),
            (opt_except.is_some(), "* EXCEPT (write * EXCLUDE)"),
            (opt_replace.is_some(), "* REPLACE"),
            (opt_rename.is_some(), "* RENAME"),
            (opt_alias.is_some(), "an alias for *"),
        ];
        refuse(&extras, || at)?;
        let scope = self.scope;
        let (mut entries, env) = (scope.of(table), Env::Tables(scope, &Env::Root));
        if let Some((schema, table)) = schema.zip(table) {
            let meant = self.binder.scopes_of(schema, table, env)?.pop().unwrap_or_default();
            entries.retain(|entry| {
                meant.0.first().is_some_and(|first| first.written == entry.written)
            });
        }
        if let Some(name) = table.filter(|_| entries.is_empty()) {
            return Err(env.lacks(table, name));
        }
        if entries.is_empty() {
            return Err(wrong("* needs FROM", at));
        }
        let excluded = match opt_exclude {
            None => &[][..],
            Some(ExcludeSelectItem::Single(name)) => std::slice::from_ref(name),
            Some(ExcludeSelectItem::Multiple(names)) => names,
        };
        for name in excluded {
            use ObjectNamePart::Identifier;
            self.binder.check_limits(at)?;
            let (table, name) = match &name.0[..] {
                [Identifier(name)] => (table, name),
                [Identifier(table), Identifier(name)] => (Some(table), name),
                _ => return Err(unsupported(format!("{name} in EXCLUDE"), name.span())),
            };
            let found = matching(name, scope.of(table), |entry| &entry.name);
            if found.is_empty() {
                return Err(env.lacks(table, name));
            }
            entries.retain(|entry| found.iter().all(|other| other.id != entry.id));
        }
        fuel::spend(entries.iter().map(|entry| 1 + entry.name.len() / 2).sum());
        self.binder.check_limits(at)?;
        let items = entries.into_iter().map(|entry| {
            self.bare.push(Read { column: entry.id, at });
            let (name, node) = (entry.name.clone(), self.binder.read(entry.id));
            let has_nulls = self.binder.nulls.contains(&entry.id);
            Item { name, node, has_nulls, ..Item::default() }
        });
        Ok(items.collect())
    }

    /// The selected item that an expression names by its number or its name, or that it repeats.
    pub(super) fn selected(&mut self, items: &[Item<'_>], expr: &Expr) -> Binding<Option<usize>> {
        fuel::spend(1 + items.len() / 8);
        self.binder.check_limits(Span::empty())?;
        let expr = self.binder.bare_key(expr);
        if let Some(at) = self.binder.ordinal(expr, items.len())? {
            return Ok(Some(at));
        }
        let Expr::Identifier(name) = expr else {
            return Ok(items.iter().position(|item| item.expr == Some(expr)));
        };
        let name = &self.binder.folded(name, items.iter().map(|item| &item.name));
        let found = matching(name, items.iter().enumerate(), |(_, item)| &item.name);
        if found.iter().any(|(_, item)| item.node != found[0].1.node) {
            let message = format!("two columns are named '{}'; write a number", name.value);
            return Err(wrong(message, name.span));
        }
        Ok(found.first().map(|(at, _)| *at))
    }
}
