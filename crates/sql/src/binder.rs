//! The binder: from the syntax trees of queries to a [logical plan](cortado_logical). It resolves names, checks types,
//! and lowers all of SQL to the plan's few operators. What it does not support is an error that names the construct.
//!
//! A `WITH` query is bound again for each use, so the work could double with each level. The limits here bound it.

mod aggregate;
mod assignment;
mod call;
pub(crate) mod checks;
mod declared;
mod error;
mod expanding;
mod expression;
mod files;
mod findings;
mod frame;
mod from;
mod group_by;
mod grouping;
mod grouping_sets;
mod hop;
mod items;
mod load;
mod locks;
mod naming;
mod nodes;
mod origins;
pub(crate) mod parameters;
mod percentile;
mod query;
mod records;
mod recursion;
pub(crate) mod schema;
mod scope;
mod select;
mod set_function;
mod sets;
mod spellings;
mod stored;
mod subquery;
mod system_columns;
mod table_function;
mod uses;
mod width;
pub(crate) mod window;
mod windowing;
mod write;

use std::collections::BTreeSet;

use cortado_expr::{Correction, Parameters, fuel};
use cortado_logical::{ColumnId, Logical, Output, Packing, StoredColumn};
use cortado_types::{Choice, Language, Settings, SqlState, Type};
use sqlparser::ast;
use sqlparser::tokenizer::{Span, TokenWithSpan};

use crate::lineage::Casts;
use crate::tokens::{make_cast, names_rows, rounded_intervals};

use self::error::{Binding, coded, refuse, wrong};
pub use self::findings::{FileTimes, Findings, Loss, Mention, Retyped, Use};
use self::scope::{Env, OpenQuery, Read, Rows, Scanned};
use crate::catalog::{NamedQuery, RESULT_FILE, TABLE_FILE};
use crate::{Catalog, Query, Unprepared, Work, syntax};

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
pub fn bind(work: &Work, catalog: &Catalog) -> Result<(Logical, Findings), Unprepared> {
    let mut binder = Binder::new(catalog);
    binder.found.now_us = catalog.context.as_ref().map(|context| context.now_us);
    binder.work(work)?;
    binder.note_sums();
    binder.note_uses();
    Ok((binder.plan, binder.found))
}

/// Like [`bind`], for all values of some parameters that have this [signature](cortado_expr::Parameters::signature). `None`
/// if the plan depends on the values.
pub fn bind_generic(
    work: &Work,
    catalog: &Catalog,
    signature: &[(Type, bool)],
) -> Option<(Logical, Findings)> {
    let mut binder = Binder { signature, ..Binder::new(catalog) };
    let remarks = &mut binder.plan.scalars.program.remarks;
    (remarks.is_generic, remarks.given, remarks.context) = (true, signature.len(), None);
    remarks.has_subject = signature.get(Parameters::SUBJECT).is_some_and(|(_, is_null)| !is_null);
    binder.work(work).ok()?;
    binder.plan.scalars.program.holds_for_all_values().then_some((binder.plan, binder.found))
}

/// Like [`bind`], for the query of a view. All its aggregates have states that can be merged.
pub fn bind_view(query: &Query, catalog: &Catalog) -> Result<Logical, Unprepared> {
    let mut binder = Binder { is_view: true, ..Binder::new(catalog) };
    binder.work(&Work::Reports(vec![(String::new(), query.clone())])).map(|()| binder.plan)
}

/// What [`Language::V1`] may get wrong in some work. Call it within [`cortado_expr::fuel::run`].
pub fn corrections(work: &Work, catalog: &Catalog) -> BTreeSet<Correction> {
    let catalog = Catalog { language: Language::V2, ..catalog.clone() };
    let mut binder = Binder::new(&catalog);
    // Some corrections are refusals.
    let _ = binder.work(work);
    let tree = |query: &Query, language| {
        syntax::query(syntax::tokens(&query.text, language).ok()?, language).ok()
    };
    let differs = work
        .queries()
        .iter()
        .any(|(_, query)| tree(query, Language::V1) != tree(query, Language::V2));
    let mut all = binder.plan.scalars.program.remarks.corrections;
    all.extend(differs.then_some(Correction::Syntax));
    all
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
    /// That of the parameters of a generic plan; empty for any other.
    signature: &'c [(Type, bool)],
    used: Used,
    /// The columns of files that have no value, and the columns of subqueries that pass them on.
    nulls: BTreeSet<ColumnId>,
    /// The columns of integers that PostgreSQL keeps in less than 64 bits.
    narrow: BTreeSet<ColumnId>,
    /// The columns that get the values of `INSERT … VALUES`.
    inserted: Vec<StoredColumn>,
    /// The view whose query is being bound.
    inside: Option<&'c NamedQuery>,
    /// Whether the mistake that is being returned names the view in which it lies.
    has_named_view: bool,
    found: Findings,
    /// For each use of a table with a primary key: the columns of the key, and all columns.
    keyed: Vec<[Vec<ColumnId>; 2]>,
    /// The queries of `WITH RECURSIVE` that are being bound.
    open: Vec<OpenQuery>,
    /// For each use of a stored table, what its system columns are made of.
    scanned: Vec<Scanned>,
    /// Whether a text may name `ctid`.
    may_name_rows: bool,
    casts: Casts,
    /// So many views enclose the query that is being bound.
    views_deep: usize,
    /// The key of what was just looked up in the catalog.
    listed_key: Option<String>,
}

/// How much of each limit is used.
#[derive(Default)]
struct Used {
    terms: usize,
    scans: usize,
    selects: usize,
    depth: usize,
}

impl<'c> Binder<'c> {
    fn new(catalog: &'c Catalog) -> Self {
        let (reads, parameters, used, nulls, inserted, found) = Default::default();
        let mut plan = Logical::default();
        plan.scalars.program.language = Some(catalog.language);
        plan.scalars.program.remarks.settings.clone_from(&catalog.settings);
        plan.scalars.program.remarks.context.clone_from(&catalog.context);
        Self {
            catalog,
            is_view: false,
            signature: &[],
            inside: None,
            has_named_view: false,
            narrow: BTreeSet::new(),
            keyed: Vec::new(),
            open: Vec::new(),
            scanned: Vec::new(),
            may_name_rows: false,
            casts: Casts::new(),
            views_deep: 0,
            listed_key: None,
            plan,
            reads,
            parameters,
            used,
            nulls,
            inserted,
            found,
        }
    }

    fn work(&mut self, work: &Work) -> Binding<()> {
        let plain = |rows| (rows, None);
        match work {
            Work::Reports(reports) => {
                for (name, query) in reports {
                    self.output(name, query, |this, tree| {
                        this.query(tree, &Env::Root).map(|rows| plain(this.as_declared(rows)))
                    })?;
                }
                let is_exact = self.has(Choice::ExactResults);
                for output in &mut self.plan.outputs {
                    (output.is_unrounded, output.has_offsets) = (is_exact, is_exact);
                }
                Ok(())
            }
            Work::Rows(target, query) => {
                self.output(RESULT_FILE, query, |this, tree| {
                    this.rows_for(target, tree).map(|rows| plain(this.in_written_order(rows)))
                })?;
                self.plan.outputs.iter_mut().for_each(|output| output.is_unrounded = true);
                Ok(())
            }
            Work::Load(target, query) => {
                self.output(TABLE_FILE, query, |this, tree| this.load(target, tree).map(plain))
            }
            Work::Write(write) => write.queries().try_for_each(|(kind, query)| {
                self.output(TABLE_FILE, query, |this, tree| {
                    this.part(write, kind, tree).map(|(rows, packing)| (rows, Some(packing)))
                })
            }),
        }
    }

    /// Whether the language has a correction, on which the query depends.
    fn corrects(&mut self, correction: Correction) -> bool {
        self.plan.scalars.program.corrects(correction)
    }

    fn has(&self, choice: Choice) -> bool {
        self.plan.scalars.program.has(choice)
    }

    /// The tokens of a query, under the present settings.
    fn tokens(&mut self, text: &str) -> Binding<Vec<TokenWithSpan>> {
        let mut tokens = syntax::tokens(text, self.catalog.language)?;
        if self.has(Choice::Revised) {
            let literals = rounded_intervals(&tokens).into_iter().rev();
            literals.for_each(|literal| make_cast(&mut tokens, literal));
        }
        self.may_name_rows |= names_rows(text);
        Ok(tokens)
    }

    /// Binds a part that has settings of its own.
    fn under<T>(&mut self, settings: Settings, bind: impl FnOnce(&mut Self) -> T) -> T {
        let outer = std::mem::replace(&mut self.plan.scalars.program.remarks.settings, settings);
        let bound = bind(self);
        self.plan.scalars.program.remarks.settings = outer;
        bound
    }

    fn is_corrected(&self) -> bool {
        self.plan.scalars.program.is_corrected()
    }

    /// Fails for a construct that neither [`Language::V1`] nor a materialized view has.
    fn only_in_queries(&self, construct: &str, at: Span) -> Binding<()> {
        refuse(&[(!self.is_corrected(), construct)], || at)?;
        if self.is_view {
            let message = format!(
                "a materialized view can't have {construct}; write it in the query that reads the view"
            );
            return Err(coded(SqlState::UNSUPPORTED, message, at));
        }
        Ok(())
    }

    fn output(
        &mut self,
        name: &str,
        query: &Query,
        bind: impl FnOnce(&mut Self, &ast::Query) -> Binding<(Rows, Option<Packing>)>,
    ) -> Binding<()> {
        let rows = self.parse(&query.text).and_then(|tree| {
            let rows = bind(self, &tree)?;
            self.check_limits(Span::empty()).map(|()| rows)
        });
        let (rows, packing) = rows.map_err(|error| match error {
            Unprepared::Wrong(error) => Unprepared::Wrong(query.placed(error)),
            Unprepared::NeedsTable(name, error) => {
                Unprepared::NeedsTable(name, query.placed(error))
            }
            other => other,
        })?;
        let order = if packing.is_some() { rows.order.clone() } else { rows.total_order() };
        let Rows { relation, columns, offset, limit, .. } = rows;
        let select = columns.into_iter().map(|column| (column.name, column.id)).collect();
        self.plan.outputs.push(Output {
            name: name.to_owned(),
            relation,
            select,
            order,
            offset,
            limit,
            is_unrounded: false,
            has_offsets: false,
            packing,
        });
        Ok(())
    }

    fn check_limits(&self, at: Span) -> Binding<()> {
        fuel::check().map_err(|message| coded(SqlState::LIMIT, message, at))?;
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
        Err(coded(SqlState::LIMIT, message, at))
    }
}

fn check_width(columns: usize, at: Span) -> Binding<()> {
    match columns {
        0 => Err(wrong("the query has no columns; name some, or write *", at)),
        1..=COLUMNS => Ok(()),
        _ => Err(wrong(format!("a query has at most {COLUMNS} columns"), at)),
    }
}
