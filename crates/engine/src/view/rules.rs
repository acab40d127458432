//! What a view can maintain. Each refusal says why, and what to do.

use std::collections::BTreeSet;

use cortado_expr::CompileError;
use cortado_logical::{JoinKind, Relation, StreamTable, Table};
use cortado_sql::{Place, Query, SqlError, syntax};
use cortado_types::{Field, Language};
use sqlparser::tokenizer::Token;

/// Most rows of a table that a view joins.
pub(super) const TABLE_ROWS: usize = 250_000;
/// Most rows that joins and sliding windows make of one event.
pub(super) const FAN_OUT: usize = 256;
/// Most bytes of the texts in the keys and arguments of one row.
pub(super) const TEXT_BYTES: usize = 16 << 10;
/// The members that a published row has beside its columns.
const RESERVED: [&str; 7] = ["key", "revision", "cut", "state", "cursor", "deleted", "error"];

pub(super) const FILES: &str = "a view can't read files, since only the client has them; store them with CREATE TABLE, and join that";
const ORDER: &str = "a view keeps all its rows, in no order; write ORDER BY, LIMIT and DISTINCT ON in the query that reads the view";
const WINDOWS: &str = "a view can't maintain window functions, since they need all rows at once; write them in the query that reads the view";
const TWICE: &str = "a view takes each event by itself, so it can name one stream, once, and has no subquery that needs other \
    events; make a view for each part, and combine them in a query";

/// Checks what only the text tells.
pub(super) fn check_text(query: &Query, language: Language) -> Result<(), SqlError> {
    let tokens = syntax::tokens(&query.text, language)?;
    if let Some(found) = tokens.iter().find(|token| matches!(token.token, Token::Placeholder(_))) {
        return Err(SqlError::new(
            "a view has no parameters; write the value",
            Place::of(found.span.start),
        ));
    }
    match syntax::query(tokens, language)?.order_by {
        Some(_) => Err(SqlError::new(ORDER, Some(Place::START))),
        None => Ok(()),
    }
}

/// Checks that a query keeps all its rows.
pub(super) fn check_limit(offset: u64, limit: Option<u64>) -> Result<(), CompileError> {
    if offset > 0 || limit.is_some() { Err(ORDER.into()) } else { Ok(()) }
}

/// The only stream among the tables, and its place.
pub(super) fn stream_of(tables: &[Table]) -> Result<(usize, StreamTable), CompileError> {
    let mut found = None;
    for (at, table) in tables.iter().enumerate() {
        match table {
            Table::Stored(_) => {}
            Table::Stream(stream) if found.is_none() => found = Some((at, stream.clone())),
            Table::Stream(_) => return Err(TWICE.into()),
            Table::View(view) => {
                return Err(format!(
                    "a view can't read the view '{}', whose rows change; read its stream",
                    view.name
                )
                .into());
            }
        }
    }
    found.ok_or_else(|| {
        "a view reads a stream, and this query names none; CREATE TABLE … AS keeps its result"
            .into()
    })
}

pub(super) fn check_names(columns: &[Field]) -> Result<(), CompileError> {
    let mut seen = BTreeSet::new();
    for Field { name, .. } in columns {
        if RESERVED.contains(&name.as_str()) {
            return Err(format!(
                "a view can't have a column '{name}', since its published rows use that name; rename it with AS"
            ).into());
        }
        if !seen.insert(name) {
            return Err(format!("two columns are named '{name}'; rename one with AS").into());
        }
    }
    Ok(())
}

/// Why this operator can't be the last one before the selected expressions.
pub(super) fn not_on_top(relation: &Relation) -> &'static str {
    fn aggregates(relation: &Relation) -> bool {
        matches!(relation, Relation::Aggregate { .. })
            || relation.inputs().into_iter().take(1).any(aggregates)
    }
    match relation {
        _ if !aggregates(relation) => {
            "a view needs GROUP BY or an aggregate such as sum or count; query the stream for single events"
        }
        Relation::Window { .. } => WINDOWS,
        Relation::Top { .. } => ORDER,
        _ => {
            "a view ends with its aggregates; write the joins, subqueries and unions over them in the query that reads the view"
        }
    }
}

/// How often a relation scans the table with this place.
pub(super) fn scans(relation: &Relation, stream: usize) -> usize {
    let own = matches!(relation, Relation::Stored { table, .. } if *table == stream);
    usize::from(own)
        + relation.inputs().into_iter().map(|input| scans(input, stream)).sum::<usize>()
}

/// Checks that the operators below the aggregation take each event by itself.
pub(super) fn check_rows(relation: &Relation, stream: usize) -> Result<(), CompileError> {
    let has_events = |relation| scans(relation, stream) > 0;
    let mut open = vec![relation];
    if scans(relation, stream) != 1 {
        return Err(TWICE.into());
    }
    while let Some(relation) = open.pop() {
        open.extend(relation.inputs());
        return Err(match relation {
            Relation::Join(join) if join.kind == JoinKind::Full || (join.kind != JoinKind::Inner && has_events(&join.right)) => {
                "a view can't tell which rows of a table have no event; write FROM the stream JOIN or LEFT JOIN the table"
            }
            Relation::Join(_) | Relation::Filter { .. } | Relation::Project { .. } | Relation::Stored { .. } | Relation::Values { .. } => continue,
            _ if !has_events(relation) => "a view can filter and join tables, and this subquery needs more; store its rows with CREATE TABLE … AS, and join them",
            Relation::Window { .. } => WINDOWS,
            Relation::Top { .. } => ORDER,
            Relation::Aggregate { .. } => "a view groups its events once; make a view of the inner groups, and aggregate them in the query that reads it",
            _ => "a view can't add other rows to its events; write UNION in the query that reads the view",
        }.into());
    }
    Ok(())
}
