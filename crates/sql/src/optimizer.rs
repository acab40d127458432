//! Rewrites a logical plan into one that has the same rows and costs less. Each rule has a file.
//!
//! Invariant: estimates choose only the order of joins, early aggregations, broadcasts and Bloom filters. They change neither the
//! result nor the rows for which an expression that can fail is computed.
//!
//! Nodes of different releases must plan a job alike. So a new rule or estimate applies only from the next [`Optimizer`] on.

mod aggregate_early;
mod bloom_filters;
mod broadcast;
mod decorrelate;
mod domain;
mod drop_branches;
mod estimate;
mod expand_in_place;
mod factor_disjunctions;
mod guard_subqueries;
mod inner_joins;
mod join_keys;
mod joined;
mod limit_ranks;
mod order_joins;
mod prune_columns;
mod pull_conditions;
mod push_filters;
mod search_joins;
mod share_groups;
mod shift_ranks;
mod tree;

use cortado_logical::{Logical, Relation, Scalars};

use self::estimate::Statistics;
use self::prune_columns::Pass;
use self::tree::{Columns, check_fuel};
use crate::{Optimizer, SqlError};

/// Applies all rules of a version. It recurses as deep as the plan is.
pub fn optimize(plan: &mut Logical, version: Optimizer) -> Result<(), SqlError> {
    let Logical { scalars, files, tables, outputs, shared } = plan;
    let statistics = Statistics { files, tables, version };
    let (mut room, mut blooms) = (domain::MOST_COPIED, 0);
    for output in &mut *outputs {
        let selected = output.select.iter().map(|(_, column)| *column);
        let needed: Columns = selected.chain(output.order.iter().map(|key| key.column)).collect();
        let relation = &mut output.relation;
        if version >= Optimizer::V2 {
            shift_ranks::apply(relation, scalars);
        }
        simplify(relation, &needed, scalars, &mut room, version)?;
        if version >= Optimizer::V2 {
            drop_branches::apply(relation, scalars);
            inner_joins::apply(relation, scalars);
        }
        order_joins::apply(relation, scalars, statistics);
        check_fuel()?;
        join_keys::apply(relation, scalars);
        if version >= Optimizer::V2 {
            aggregate_early::apply(relation, scalars, statistics);
        }
        limit_ranks::apply(relation, scalars);
        broadcast::apply(relation, scalars, statistics);
        prune_columns::apply(relation, &needed, Pass::Last, scalars);
        check_fuel()?;
        bloom_filters::apply(relation, scalars, statistics, &mut blooms);
    }
    if scalars.program.is_corrected() {
        *shared = share_groups::apply(outputs, scalars);
    }
    check_fuel()
}

/// Applies only rules that use no estimates: the joins keep their order.
pub fn optimize_as_written(relation: &mut Relation, scalars: &mut Scalars) -> Result<(), SqlError> {
    let (needed, mut room) = (tree::columns(relation), domain::MOST_COPIED);
    simplify(relation, &needed, scalars, &mut room, Optimizer::V1)?;
    join_keys::apply(relation, scalars);
    Ok(())
}

/// Removes dependent joins and unread columns, and moves conditions down. `room` bounds the operators that are copied.
fn simplify(
    relation: &mut Relation,
    needed: &Columns,
    scalars: &mut Scalars,
    room: &mut usize,
    version: Optimizer,
) -> Result<(), SqlError> {
    prune_columns::apply(relation, needed, Pass::First, scalars);
    guard_subqueries::apply(relation, scalars);
    push_filters::apply(relation, scalars, version);
    decorrelate::apply(relation, scalars, room)?;
    push_filters::apply(relation, scalars, version);
    prune_columns::apply(relation, needed, Pass::Between, scalars);
    check_fuel()
}
