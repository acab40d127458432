//! The binder: from the syntax trees of queries to a [logical plan](cortado_logical). It resolves names, checks types,
//! and lowers all of SQL to the plan's few operators. What it does not support is an error that names the construct.
//!
//! A `WITH` query is bound again for each use, so the work could double with each level. The limits here bound it.

mod aggregate;
mod call;
mod error;
mod expression;
mod frame;
mod from;
mod grouping;
mod hop;
mod items;
mod load;
mod nodes;
mod parameters;
mod percentile;
mod query;
mod scope;
mod select;
mod sets;
mod subquery;
mod window;
mod windowing;

use cortado_expr::fuel;
use cortado_logical::{Logical, Output};
use sqlparser::tokenizer::Span;

use self::error::{Binding, wrong};
use self::scope::{Env, Read, Rows};
use crate::{Catalog, Query, TABLE_FILE, Unprepared, Work};

/// Most nodes of all expressions of a job.
const NODES: usize = 16_384;
/// Most parts of expressions that are bound. Equal parts are one node, but each takes time.
const TERMS: usize = 16 * NODES;
/// Most uses of file patterns and tables.
const SCANS: usize = 128;
/// Most times that a `SELECT` or `VALUES` is bound.
const SELECTS: usize = 1_024;
/// Most levels of queries, also through `WITH`.
const DEPTH: usize = 64;
/// Most columns of a query.
const COLUMNS: usize = 1_024;

/// Makes the logical plan of a job. Call it within [`cortado_expr::fuel::run`].
pub fn bind(work: &Work, catalog: &Catalog) -> Result<Logical, Unprepared> {
    bind_for(work, catalog, false)
}

/// Like [`bind`], for the query of a view. All its aggregates have states that can be merged.
pub fn bind_view(query: &Query, catalog: &Catalog) -> Result<Logical, Unprepared> {
    bind_for(&Work::Reports(vec![(String::new(), query.clone())]), catalog, true)
}

fn bind_for(work: &Work, catalog: &Catalog, is_view: bool) -> Result<Logical, Unprepared> {
    let mut binder = Binder {
        catalog,
        is_view,
        plan: Logical::default(),
        reads: Vec::new(),
        parameters: Vec::new(),
        used: Used::default(),
    };
    match work {
        Work::Reports(reports) => {
            for (name, query) in reports {
                binder.output(name, query, |_, rows| Ok(rows))?;
            }
        }
        Work::Load(target, query) => {
            binder.output(TABLE_FILE, query, |binder, rows| binder.load(target, rows))?;
        }
    }
    Ok(binder.plan)
}

/// What all queries of a job share.
struct Binder<'c> {
    catalog: &'c Catalog,
    is_view: bool,
    plan: Logical,
    /// Every column that an expression has named. Those since the start of a subquery tell what it depends on.
    reads: Vec<Read>,
    /// Where the current query has parameters.
    parameters: Vec<Span>,
    used: Used,
}

/// How much of each limit is used.
#[derive(Default)]
struct Used {
    terms: usize,
    scans: usize,
    selects: usize,
    depth: usize,
}

impl Binder<'_> {
    fn output(
        &mut self,
        name: &str,
        query: &Query,
        finish: impl FnOnce(&mut Self, Rows) -> Binding<Rows>,
    ) -> Binding<()> {
        let rows = self.parse(&query.text).and_then(|tree| {
            let rows = self.query(&tree, &Env::Root)?;
            let rows = finish(self, rows)?;
            self.check_limits(Span::empty()).map(|()| rows)
        });
        let rows = rows.map_err(|error| match error {
            Unprepared::Wrong(error) => Unprepared::Wrong(query.placed(error)),
            Unprepared::NeedsTable(name, error) => {
                Unprepared::NeedsTable(name, query.placed(error))
            }
            other => other,
        })?;
        let order = rows.total_order();
        let Rows { relation, columns, offset, limit, .. } = rows;
        let select = columns.into_iter().map(|column| (column.name, column.id)).collect();
        let name = name.to_owned();
        self.plan.outputs.push(Output { name, relation, select, order, offset, limit });
        Ok(())
    }

    fn check_limits(&self, at: Span) -> Binding<()> {
        fuel::check().map_err(|message| wrong(message, at))?;
        let limits = [
            (self.used.scans, SCANS, "uses of files and tables"),
            (self.used.selects, SELECTS, "SELECTs"),
            (self.used.depth, DEPTH, "levels of queries"),
            (self.plan.scalars.program.nodes.len(), NODES, "different columns and expressions"),
            (self.used.terms, TERMS, "parts of expressions"),
        ];
        let Some((_, most, what)) = limits.into_iter().find(|(used, most, _)| used > most) else {
            return Ok(());
        };
        let message = format!(
            "a statement has at most {most} {what}, with each use of a WITH query; store a part with CREATE TABLE"
        );
        Err(wrong(message, at))
    }
}

fn check_width(columns: usize, at: Span) -> Binding<()> {
    match columns {
        0 => Err(wrong("the query has no columns; name some, or write *", at)),
        1..=COLUMNS => Ok(()),
        _ => Err(wrong(format!("a query has at most {COLUMNS} columns"), at)),
    }
}
