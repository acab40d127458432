//! Compares a view with the one that it replaces.

use std::collections::BTreeSet;

use cortado_protocol::view::UnknownColumns;

use super::meaning::Meanings;
use super::{View, recast, renaming};

/// How warnings name the condition of a view, among its columns.
const HAVING: &str = "its HAVING condition";

/// A view, and the one before it. Both have the same keys.
pub struct Heir<'v> {
    pub(super) old: &'v View,
    pub(super) new: &'v View,
    /// Those of the old view, with the names that its joined tables and their columns have now.
    pub(super) old_meanings: Meanings,
}

/// A column of a view, or its condition.
struct Output<'v> {
    name: &'v str,
    /// What it computes, whichever rows the view groups.
    expression: u64,
    /// The places of the aggregates that it reads.
    aggregates: &'v BTreeSet<usize>,
}

impl<'v> Heir<'v> {
    /// `None` if the keys differ.
    #[must_use]
    pub fn new(old: &'v View, new: &'v View) -> Option<Self> {
        let old_meanings = renaming::meanings(old, new);
        let is_alike = old_meanings.keys == new.plan.meanings.keys
            && old.plan.window.is_some() == new.plan.window.is_some();
        is_alike.then_some(Self { old, new, old_meanings })
    }

    /// Whether published rows have the same `key`, which lists the values in the order of the columns.
    #[must_use]
    pub fn keeps_order_of_keys(&self) -> bool {
        let order = |view: &View| {
            let mut keys = Vec::from_iter(0..view.plan.keys.len());
            keys.sort_by_key(|key| view.plan.keys[*key]);
            keys
        };
        order(self.old) == order(self.new)
    }

    /// The new columns that read aggregates, and whether the old view has the states of all of these.
    #[must_use]
    pub fn columns(&self) -> Vec<(String, bool)> {
        let columns = outputs(self.new, &self.new.plan.meanings)
            .filter(|output| !output.aggregates.is_empty());
        columns.map(|output| (output.name.to_owned(), self.has_states(&output))).collect()
    }

    /// The columns that keep their names, and compute other values from the states of the old view.
    #[must_use]
    pub fn recomputed(&self) -> Vec<&str> {
        let has_changed = |new: &Output<'_>| {
            outputs(self.old, &self.old_meanings)
                .any(|old| old.name == new.name && old.expression != new.expression)
        };
        let changed = outputs(self.new, &self.new.plan.meanings)
            .filter(|new| new.name != HAVING && has_changed(new));
        changed.filter(|new| self.has_states(new)).map(|new| new.name).collect()
    }

    fn has_states(&self, output: &Output<'_>) -> bool {
        let old = 0..self.old_meanings.states.len();
        output.aggregates.iter().all(|new| old.clone().any(|old| self.is_same_state(old, *new)))
    }

    fn is_same_state(&self, from: usize, to: usize) -> bool {
        let (old, new) = (&self.old.plan, &self.new.plan);
        self.old_meanings.population.is_same(&new.meanings.population)
            && self.old_meanings.states[from] == new.meanings.states[to]
            && recast::is_possible(&old.grouping.aggregates[from], &new.grouping.aggregates[to])
    }

    /// The new columns that read some unknown aggregates. Those that the old view had under any name keep their times
    /// from `before`, and the others get `retired_ms`.
    pub(super) fn unknown_columns(
        &self,
        aggregates: &BTreeSet<usize>,
        before: &[UnknownColumns],
        retired_ms: i64,
    ) -> Vec<UnknownColumns> {
        let populations = [&self.old_meanings.population, &self.new.plan.meanings.population];
        let mut all = Vec::<UnknownColumns>::new();
        for new in outputs(self.new, &self.new.plan.meanings)
            .filter(|new| !new.aggregates.is_disjoint(aggregates))
        {
            let same = outputs(self.old, &self.old_meanings).filter(|old| {
                old.expression == new.expression && populations[0].is_same(populations[1])
            });
            let warnings = same.flat_map(|old| {
                before.iter().filter(move |known| known.columns.iter().any(|name| name == old.name))
            });
            let before_ms = warnings.map(|known| known.before_ms).max().unwrap_or(retired_ms);
            match all.iter_mut().find(|known| known.before_ms == before_ms) {
                Some(known) => known.columns.push(new.name.to_owned()),
                None => all.push(UnknownColumns { columns: vec![new.name.to_owned()], before_ms }),
            }
        }
        all
    }
}

fn outputs<'o>(view: &'o View, meanings: &'o Meanings) -> impl Iterator<Item = Output<'o>> {
    let plan = &view.plan;
    let columns = plan.columns.iter().zip(&meanings.columns).zip(&plan.column_reads);
    let columns = columns.map(|((column, expression), aggregates)| Output {
        name: &column.name,
        expression: *expression,
        aggregates,
    });
    let having =
        Output { name: HAVING, expression: meanings.having, aggregates: &plan.having_reads };
    columns.chain([having])
}
