//! Rewrites a logical plan into one that has the same rows and costs less. Each rule has a file.
//!
//! Invariant: estimates choose only the order of joins, broadcasts and Bloom filters. They change neither the result
//! nor the rows for which an expression that can fail is computed.

mod bloom_filters;
mod broadcast;
mod decorrelate;
mod domain;
mod estimate;
mod factor_disjunctions;
mod guard_subqueries;
mod join_keys;
mod limit_ranks;
mod order_joins;
mod prune_columns;
mod pull_conditions;
mod push_filters;
mod tree;

use self::estimate::Statistics;
use self::prune_columns::Pass;
use self::tree::Columns;
use crate::logical::Logical;
use crate::sql::SqlError;

/// Applies all rules. It recurses as deep as the plan is.
pub(crate) fn optimize(plan: &mut Logical) -> Result<(), SqlError> {
    let Logical { scalars, files, stored, outputs } = plan;
    let statistics = Statistics { files, stored };
    let (mut room, mut blooms) = (domain::MOST_COPIED, 0);
    for output in outputs {
        let selected = output.select.iter().map(|(_, column)| *column);
        let needed: Columns = selected.chain(output.order.iter().map(|key| key.column)).collect();
        let relation = &mut output.relation;
        prune_columns::apply(relation, &needed, Pass::First, scalars);
        guard_subqueries::apply(relation, scalars);
        push_filters::apply(relation, scalars);
        decorrelate::apply(relation, scalars, &mut room)?;
        push_filters::apply(relation, scalars);
        prune_columns::apply(relation, &needed, Pass::Between, scalars);
        order_joins::apply(relation, scalars, statistics);
        join_keys::apply(relation, scalars);
        limit_ranks::apply(relation, scalars);
        broadcast::apply(relation, scalars, statistics);
        prune_columns::apply(relation, &needed, Pass::Last, scalars);
        bloom_filters::apply(relation, scalars, statistics, &mut blooms);
    }
    Ok(())
}
