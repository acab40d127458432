//! Binds `GROUP BY` with `ROLLUP`, `CUBE` and `GROUPING SETS`, and the function `grouping`.

use std::{mem, slice};

use cortado_expr::{Function, NodeId, Op, fuel};
use cortado_types::{Choice, SqlState};
use sqlparser::ast::{Expr, GroupByExpr, Spanned};
use sqlparser::tokenizer::Span;

use super::error::{Binding, coded, unsupported, wrong};
use super::expression::{Block, Clause};
use super::items::Item;
use super::set_function::{call_of, plain_call};

/// Most grouping sets of a query.
const SETS: usize = 4_096;
/// Most arguments of `grouping`.
const BITS: usize = 31;

/// The keys of each grouping set.
type KeySets = Vec<Vec<NodeId>>;

impl Block<'_, '_> {
    /// The keys of `GROUP BY`, if there is one.
    pub(super) fn keys(
        &mut self,
        clause: &GroupByExpr,
        items: &mut [Item<'_>],
    ) -> Binding<Option<Vec<NodeId>>> {
        let (GroupByExpr::All(modifiers) | GroupByExpr::Expressions(_, modifiers)) = clause;
        if let Some(modifier) = modifiers.first() {
            return Err(unsupported(modifier, clause.span()));
        }
        let mut keys = Vec::new();
        let GroupByExpr::Expressions(list, _) = clause else {
            for item in items.iter_mut().filter(|item| !item.has_calls) {
                if item.has_nulls || !self.binder.plan.scalars.columns_of([item.node]).is_empty() {
                    self.grouping.joins.append(&mut item.joins);
                    keys.push(item.node);
                }
            }
            return Ok(Some(unique(keys)));
        };

        let mut sets = vec![Vec::new()];
        for expr in list {
            let own = self.key_sets(slice::from_ref(expr), items)?;
            sets = self.product(sets, &own)?;
        }
        let keys = unique(sets.concat());
        self.grouping.sets.all = sets.into_iter().map(FromIterator::from_iter).collect();
        Ok((!list.is_empty()).then_some(keys))
    }

    /// Adds the named columns of each table whose primary key is among the keys. They split no group.
    pub(super) fn add_determined(&mut self, keys: &mut Vec<NodeId>) {
        let ([only], scalars) = (&mut self.grouping.sets.all[..], &mut self.binder.plan.scalars)
        else {
            return;
        };
        let grouped = Vec::from_iter(keys.iter().filter_map(|key| scalars.as_column(*key)));
        for [_, all] in
            self.binder.keyed.iter().filter(|[key, _]| key.iter().all(|id| grouped.contains(id)))
        {
            let named = self.bare.iter().filter(|read| all.contains(&read.column));
            keys.extend(
                named.map(|read| scalars.read(read.column)).filter(|node| only.insert(*node)),
            );
        }
    }

    /// The sets of one element of `GROUP BY` or `GROUPING SETS`.
    fn key_sets(&mut self, element: &[Expr], items: &mut [Item<'_>]) -> Binding<KeySets> {
        let [expr] = element else { return Ok(vec![self.key_list(element, items)?]) };
        let (construct, parts): (_, Vec<_>) = match expr {
            Expr::Rollup(parts) => ("ROLLUP", parts.iter().map(Vec::as_slice).collect()),
            Expr::Cube(parts) => ("CUBE", parts.iter().map(Vec::as_slice).collect()),
            Expr::GroupingSets(parts) => {
                ("GROUPING SETS", parts.iter().map(Vec::as_slice).collect())
            }
            // Inside of GROUPING SETS, the parser takes them for functions.
            _ => match ["ROLLUP", "CUBE"]
                .into_iter()
                .find_map(|name| Some((name, call_of(name, expr)?)))
            {
                Some((name, call)) => {
                    (name, plain_call(name, call)?.args.into_iter().map(slice::from_ref).collect())
                }
                None => return Ok(vec![self.key_list(element, items)?]),
            },
        };
        self.binder.only_in_queries(construct, expr.span())?;
        let mut sets = if construct == "GROUPING SETS" { Vec::new() } else { vec![Vec::new()] };
        for part in parts {
            match construct {
                "ROLLUP" => {
                    let keys = [self.key_list(part, items)?];
                    sets.extend(self.product(Vec::from_iter(sets.last().cloned()), &keys)?);
                }
                "CUBE" => {
                    let either = [Vec::new(), self.key_list(part, items)?];
                    sets = self.product(sets, &either)?;
                }
                _ => sets.extend(self.key_sets(part, items)?),
            }
            check_count(sets.len())?;
        }
        Ok(sets)
    }

    /// The union of each left set with each right one.
    fn product(&self, left: KeySets, right: &[Vec<NodeId>]) -> Binding<KeySets> {
        check_count(left.len() * right.len())?;
        let mut all = Vec::new();
        for (left, right) in
            left.iter().flat_map(|left| right.iter().map(move |right| (left, right)))
        {
            fuel::spend((left.len() + right.len()) / 2);
            self.binder.check_limits(Span::empty())?;
            all.push(unique([&left[..], right].concat()));
        }
        Ok(all)
    }

    fn key_list(&mut self, list: &[Expr], items: &mut [Item<'_>]) -> Binding<Vec<NodeId>> {
        let mut keys = Vec::new();
        let flat = list.iter().flat_map(|expr| match expr {
            Expr::Tuple(parts) => &parts[..],
            one => slice::from_ref(one),
        });
        for expr in flat {
            let at = match self.binder.bare_key(expr) {
                Expr::Identifier(name) if self.scope.find(None, name)?.is_some() => None,
                _ => self.selected(items, expr)?,
            };
            let (key, joins) = match at.map(|at| &mut items[at]) {
                Some(item) if item.has_calls => {
                    let message = "an aggregate or a window function can't stand in GROUP BY";
                    return Err(wrong(message, expr.span()));
                }
                Some(item) => (item.node, mem::take(&mut item.joins)),
                None => {
                    self.within(Clause::rows("GROUP BY").with_sets(), |block| block.value(expr))?
                }
            };
            self.grouping.joins.extend(joins);
            keys.push(self.own_key(key, at, items));
        }
        Ok(keys)
    }

    /// Two items that select one value are two keys, which grouping sets tell apart.
    fn own_key(&mut self, mut key: NodeId, named: Option<usize>, items: &mut [Item<'_>]) -> NodeId {
        let at = named.or_else(|| items.iter().position(|item| item.node == key));
        let is_taken = |key, all: &[_]| all.iter().any(|(other, own)| *other == key && *own != at);
        if let Some(at) = at.filter(|_| self.binder.has(Choice::Revised)) {
            while is_taken(key, &self.keyed_items) {
                let (op, ty) = (Op::Call(Function::Relabel, [key].into()), self.binder.ty(key));
                let other = self.binder.plan.scalars.program.apply(op, ty);
                if std::mem::replace(&mut key, other) == other {
                    break;
                }
            }
            items[at].node = key;
        }
        self.keyed_items.push((key, at));
        key
    }

    /// The value of a call of `grouping`.
    pub(super) fn grouping_bits(&mut self, expr: &Expr) -> Binding<Option<NodeId>> {
        let Some(function) = call_of("grouping", expr) else { return Ok(None) };
        let call = plain_call("grouping", function)?;
        if !self.clause.has_aggregates {
            let message = format!("'grouping' can't stand in {}", self.clause.name);
            return Err(coded(SqlState::GROUPING, message, call.at));
        }
        if !(1..=BITS).contains(&call.args.len()) {
            return Err(wrong(format!("'grouping' takes 1 to {BITS} keys of GROUP BY"), call.at));
        }
        self.calls += 1;
        let bind = |block: &mut Self| call.args.iter().map(|arg| block.value(arg)).collect();
        let (keys, _) = self.within(Clause::rows("'grouping'"), bind)?;
        Ok(Some(self.grouping.sets.bits(&mut self.binder.plan.scalars, keys, call.at)))
    }
}

fn check_count(sets: usize) -> Binding<()> {
    if sets > SETS {
        let message = format!("a query has at most {SETS} grouping sets; give CUBE fewer keys");
        return Err(coded(SqlState::LIMIT, message, Span::empty()));
    }
    Ok(())
}

fn unique(mut keys: Vec<NodeId>) -> Vec<NodeId> {
    let mut seen = std::collections::BTreeSet::new();
    keys.retain(|key| seen.insert(*key));
    keys
}
