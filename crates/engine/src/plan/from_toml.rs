//! Makes the logical plan of the queries of a TOML plan.

use cortado_expr::{CompileError, Program};
use cortado_formats::schema::TableSchema;
use cortado_logical::{
    ColumnId, Join, JoinKey, JoinKind, Logical, Output, Relation, Scalars, SortKey, Top, Upload,
};

use super::compiled::Compiled;
use super::types::Query;

/// Completes a plan that has its pipelines and keyings.
pub(super) fn complete(
    mut compiled: Compiled,
    tables: &[TableSchema],
    queries: &[Query],
) -> Result<Compiled, CompileError> {
    let havings = queries.iter().filter_map(|query| Some(&query.having.as_ref()?.program));
    compiled.needs_rules_2 =
        compiled.programs.iter().chain(havings).find_map(Program::needs_rules_2).map(str::to_owned);
    let mut plan = Logical::default();
    plan.outputs = queries.iter().map(|query| output(query, &mut plan.scalars)).collect();
    let mut compiled = compiled.lowered(tables, plan)?;
    // The logical plan does not know which columns are never null.
    for (result, query) in compiled.results.iter_mut().zip(queries) {
        result.columns =
            query.select.iter().map(|(name, at)| (name.clone(), query.columns[*at].1)).collect();
    }
    Ok(compiled)
}

fn output(query: &Query, scalars: &mut Scalars) -> Output {
    let ids: Vec<ColumnId> =
        query.columns.iter().map(|(name, ty)| scalars.declare(name, ty.ty)).collect();
    let key = |by: &SortKey| SortKey { column: ids[by.column], ..*by };
    let columns = ids.iter().copied().zip(query.base.iter().copied()).collect();
    let mut relation = Relation::Upload { upload: Upload::Pipeline(query.pipeline), columns };
    if let Some(having) = &query.having {
        relation =
            relation
                .filter(vec![scalars.program.import(&having.program, having.filter, |at| ids[at])]);
    }
    if let Some(top) = &query.top {
        let per = top.per.iter().map(|at| ids[*at]).collect();
        let top = Top { per, by: top.by.iter().map(key).collect(), ..*top };
        relation = Relation::Top { input: Box::new(relation), top };
    }
    let mut added = ids[query.base.len()..].iter().copied();
    for join in &query.joins {
        let left = ids[join.left];
        let right = scalars.declare("key", scalars.column_type(left));
        let picked = join.picks.iter().zip(&mut added).map(|(pick, id)| (id, 2 + pick));
        let kind = if join.inner { JoinKind::Inner } else { JoinKind::Left };
        let table = Relation::Upload {
            upload: Upload::Keying(join.keying),
            columns: picked.chain([(right, 1)]).collect(),
        };
        let keys = vec![JoinKey {
            left: scalars.read(left),
            right: scalars.read(right),
            nulls_match: false,
        }];
        relation =
            Relation::Join(Box::new(Join { keys, ..Join::new(kind, relation, table, Vec::new()) }));
    }
    let others = (0..ids.len()).filter(|at| query.order.iter().all(|by| by.column != *at));
    let order =
        query.order.iter().map(key).chain(others.map(|at| SortKey::ascending(ids[at]))).collect();
    let select = query.select.iter().map(|(name, at)| (name.clone(), ids[*at])).collect();
    Output {
        name: query.output.clone(),
        relation,
        select,
        order,
        offset: 0,
        limit: query.limit,
        is_unrounded: false,
        has_offsets: false,
        packing: None,
    }
}
