//! Binds a `SELECT`, and stacks its operators: `FROM`, `WHERE`, groups, `HAVING`, windows, `QUALIFY`,
//! set-returning functions, the list, `DISTINCT`.

use cortado_expr::{Correction, NodeId};
use cortado_logical::{Relation, SortKey, Top};
use sqlparser::ast::{
    Distinct, Expr, Select, SelectFlavor, SelectItem, Spanned, WildcardAdditionalOptions,
};

use super::error::{Binding, refuse, wrong};
use super::expression::{Block, Clause};
use super::from::Source;
use super::grouping::{Conditions, with_joins};
use super::items::Item;
use super::query::Order;
use super::scope::{Env, Rows};
use super::{Binder, check_width};

/// The clauses that come after the groups.
struct Results<'q> {
    /// The selected items, and then those that only `ORDER BY` and `DISTINCT ON` have.
    items: Vec<Item<'q>>,
    having: Conditions,
    qualify: Conditions,
}

impl Binder<'_> {
    pub(super) fn select(
        &mut self,
        select: &Select,
        order: &Order<'_>,
        env: &Env<'_>,
    ) -> Binding<Rows> {
        let at = select.select_token.0.span;
        refuse_extras(select)?;
        self.used.selects += 1;
        self.check_limits(at)?;
        let Source { relation, scope, order: inner } = self.sources(&select.from, env)?;
        let aliases = select.projection.iter().filter_map(|item| match item {
            SelectItem::ExprWithAlias { expr, alias } => Some((alias, expr)),
            _ => None,
        });
        let aliases: Vec<_> = aliases.collect();
        let mut block = Block::new(self, &scope, env, "WHERE");
        block.source_order.clone_from(&inner);
        block.named_windows = &select.named_window;
        let mut items = match select.flavor {
            SelectFlavor::FromFirstNoSelect => {
                block.wildcard(None, None, &WildcardAdditionalOptions::default())?
            }
            _ => block.items(&select.projection, &aliases)?,
        };
        let width = items.len();
        check_width(width, at)?;
        let is_narrow = |item: &Item<'_>| match item.expr {
            Some(expr) => block.is_narrow(expr),
            None => block.binder.reads_narrow(item.node),
        };
        let narrow = Vec::from_iter(items.iter().map(is_narrow));
        let mut relation = block.conditions(select.selection.as_ref())?.apply(relation);
        let mut keys = block.keys(&select.group_by, &mut items)?;
        if select.having.is_some() || !block.grouping.aggregates.is_empty() {
            keys.get_or_insert_default();
        }
        block.grouped = keys.clone().map(|keys| block.binder.plan.scalars.columns_of(keys));
        if let Some(mut read) = block.grouped.clone() {
            let scalars = &mut block.binder.plan.scalars;
            let compared = block.grouping.joins.iter().flat_map(|joined| &joined.conditions);
            read.extend(scalars.columns_of(compared.copied()));
            relation = block.sets.take(scalars, read).apply(relation);
        }
        block.clause = Clause::groups("HAVING");
        let having = block.conditions(select.having.as_ref())?;
        block.clause = Clause::results("QUALIFY");
        let qualify = block.conditions(select.qualify.as_ref())?;

        // Until the items have columns, their places stand for them.
        let mut order = order.keys(0..width, |expr| block.place(&mut items, width, expr))?;
        let keeps_rows = keys.is_none()
            && block.grouping.aggregates.is_empty()
            && select.distinct != Some(Distinct::Distinct);
        if keeps_rows && !inner.is_empty() && block.binder.corrects(Correction::Order) {
            block.inherit(&inner, &mut items, &mut order);
        }
        let per = match &select.distinct {
            Some(Distinct::On(keys)) => &keys[..],
            Some(Distinct::Distinct) if items.len() > width => {
                let message = "with DISTINCT, ORDER BY takes only what is selected";
                return Err(wrong(message, items[width].expr.map_or(at, Spanned::span)));
            }
            _ => &[],
        };
        let per = per.iter().map(|expr| block.place(&mut items, width, expr));
        let mut per = per.collect::<Binding<Vec<_>>>()?;
        for place in order.iter_mut().map(|key| &mut key.column).chain(&mut per) {
            let node = block.binder.compiler().comparison_key(items[*place].node);
            if node != items[*place].node {
                *place = items.len();
                items.push(order_item(node));
            }
        }
        // PostgreSQL makes the sets before or after it, depending on the order.
        let is_unclear = !per.is_empty() && !block.sets.order().is_empty();
        refuse(
            &[(is_unclear, "DISTINCT ON with a set-returning function outside of FROM")],
            || at,
        )?;
        if select.distinct != Some(Distinct::Distinct) {
            block.order_sets(&mut items, &mut order);
        }
        block.grouping.sets.check(keys.as_deref().unwrap_or_default())?;
        keys.iter_mut().for_each(|keys| block.add_determined(keys));
        let mut rows = block.stack(relation, keys, Results { items, having, qualify })?;
        let ids = rows.ids();
        ids.iter().zip(narrow).for_each(|(id, is_narrow)| self.set_width(*id, is_narrow));
        rows.columns.truncate(width);
        rows.order = order.iter().map(|key| SortKey { column: ids[key.column], ..*key }).collect();
        if select.distinct == Some(Distinct::Distinct) {
            rows.relation = self.distinct(rows.relation);
        } else if !per.is_empty() {
            let per = per.into_iter().map(|place| ids[place]).collect();
            let top = Top { per, by: rows.total_order(), offset: 0, n: 1, all_ties: false };
            rows.relation = Relation::Top { input: Box::new(rows.relation), top };
        }
        Ok(rows)
    }
}

impl<'b> Block<'b, '_> {
    /// Gives the order of a subquery to the rows and to the window functions that have none of their own.
    fn inherit(&mut self, inner: &[SortKey], items: &mut Vec<Item<'b>>, order: &mut Vec<SortKey>) {
        let keys: Vec<_> = inner
            .iter()
            .map(|key| SortKey { column: self.binder.read(key.column), ..*key })
            .collect();
        self.windows.order_by_default(&keys);
        if !order.is_empty() {
            return;
        }
        for key in keys {
            let column =
                items.iter().position(|item| item.node == key.column).unwrap_or(items.len());
            if column == items.len() {
                items.push(order_item(key.column));
            }
            order.push(SortKey { column, ..key });
        }
    }

    /// Breaks the ties of an order so that the values of set-returning functions come as they are made.
    fn order_sets(&mut self, items: &mut Vec<Item<'b>>, order: &mut Vec<SortKey>) {
        let (ordinalities, scalars) = (self.sets.order(), &mut self.binder.plan.scalars);
        if ordinalities.is_empty() {
            return;
        }
        for (at, item) in items.iter().enumerate() {
            if !self.sets.vary(scalars, item.node) && order.iter().all(|key| key.column != at) {
                order.push(SortKey::ascending(at));
            }
        }
        for (_, column) in ordinalities {
            order.push(SortKey::ascending(items.len()));
            items.push(order_item(scalars.read(column)));
        }
    }

    /// The place of a key of `ORDER BY` or `DISTINCT ON` among the items. It is added if it is new.
    fn place(&mut self, items: &mut Vec<Item<'b>>, width: usize, expr: &'b Expr) -> Binding<usize> {
        if let Some(at) = self.selected(&items[..width], expr)? {
            return Ok(at);
        }
        let new = self.item(expr, None)?;
        Ok(items.iter().position(|item| item.node == new.node).unwrap_or_else(|| {
            items.push(new);
            items.len() - 1
        }))
    }

    /// Puts the operators from the groups to the list on the filtered rows.
    fn stack(
        self,
        mut relation: Relation,
        keys: Option<Vec<NodeId>>,
        Results { mut items, mut having, mut qualify }: Results<'_>,
    ) -> Binding<Rows> {
        let Self { binder, grouping, mut windows, mut window_joins, mut sets, bare, .. } = self;
        if keys.is_some() || !grouping.aggregates.is_empty() {
            let mut groups;
            (relation, groups) = grouping.apply(binder, relation, &keys.unwrap_or_default(), &bare);
            for item in &mut items {
                groups.item(&mut item.node)?;
                groups.joins(&mut item.joins)?;
            }
            groups.conditions(&mut having)?;
            groups.conditions(&mut qualify)?;
            groups.nodes(windows.nodes())?;
            groups.joins(&mut window_joins)?;
            sets.over(&mut groups)?;
        }
        relation = with_joins(having.apply(relation), window_joins);
        relation =
            sets.apply(qualify.apply(windows.apply(&mut binder.plan.scalars, relation, &[])));
        let mut values = Vec::new();
        for item in items {
            relation = with_joins(relation, item.joins);
            values.push((item.name, item.node));
        }
        Ok(binder.projected(Rows::new(relation, Vec::new()), values))
    }
}

/// An item that only orders the rows.
fn order_item<'q>(node: NodeId) -> Item<'q> {
    Item { name: "order".to_owned(), node, ..Item::default() }
}

fn refuse_extras(select: &Select) -> Binding<()> {
    let Select {
        select_token,
        // They are comments.
        optimizer_hints: _,
        select_modifiers,
        top,
        exclude,
        into,
        lateral_views,
        prewhere,
        connect_by,
        cluster_by,
        distribute_by,
        sort_by,
        value_table_mode,
        distinct: _,
        top_before_distinct: _,
        projection: _,
        from: _,
        selection: _,
        group_by: _,
        having: _,
        named_window: _,
        qualify: _,
        window_before_qualify: _,
        flavor: _,
    } = select;
    let extras = [
        (select_modifiers.is_some(), "a modifier of SELECT"),
        (top.is_some(), "TOP (write LIMIT)"),
        (exclude.is_some(), "EXCLUDE without *"),
        (into.is_some(), "SELECT INTO (write CREATE TABLE … AS)"),
        (!lateral_views.is_empty(), "LATERAL VIEW"),
        (prewhere.is_some(), "PREWHERE"),
        (!connect_by.is_empty(), "CONNECT BY"),
        (!cluster_by.is_empty(), "CLUSTER BY"),
        (!distribute_by.is_empty(), "DISTRIBUTE BY"),
        (!sort_by.is_empty(), "SORT BY"),
        (value_table_mode.is_some(), "SELECT AS VALUE or STRUCT"),
    ];
    refuse(&extras, || select_token.0.span)
}
