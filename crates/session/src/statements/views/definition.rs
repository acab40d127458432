//! Makes the definition of a materialized view from its query.

use bytes::Bytes;
use cortado_engine::sql::{NewView, Query, SqlState};
use cortado_engine::view::Draft;
use cortado_protocol::catalog::schema_of;
use cortado_sdk::Error;

use crate::Run;
use crate::context::work::{not_planned, unrounded};
use crate::planner::sources::StreamSource;
use crate::statements::names::check_lasting;
use crate::views::options::FROZEN;

/// Plans the query of a view. Returns its stream, too.
pub(super) async fn draft_view(
    run: &mut Run<'_>,
    query: &Query,
) -> Result<(Draft, StreamSource), Error> {
    let (draft, mut sources) = run.plan(&|catalog| Draft::new(query, catalog)).await?;
    check_lasting(&sources)?;
    if sources.has_private {
        let message =
            "a materialized view can't read a system relation; copy it with CREATE TABLE … AS";
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    }
    // `REFRESH` reads the text again, without a search path.
    if let Some((written, table)) = sources
        .tables
        .iter()
        .find(|(key, table)| schema_of(&table.name).is_some() && schema_of(key).is_none())
    {
        let message = format!(
            "a materialized view names the tables of schemas in full; write {} for {written}",
            table.name
        );
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    }
    let source = sources.streams.remove(draft.stream()).ok_or_else(not_planned)?;
    if sources.catalog.streams.values().any(|table| table.has_windows) {
        return Err(source.stream.lacks_columns());
    }
    Ok((draft.with_fingerprints(&sources.catalog), source))
}

/// Refuses a view that joins tables, unless it says that copies of their present rows will do.
pub(super) fn check_frozen(draft: &Draft, new: &NewView) -> Result<(), Error> {
    if draft.queries().is_empty() || new.options.iter().any(|option| option.key == FROZEN.0) {
        return Ok(());
    }
    let message = format!(
        "a materialized view would keep a copy of the tables that it joins, and miss their later rows. Group only the \
         stream, by the columns of the join, and join when you read: CREATE MATERIALIZED VIEW totals AS SELECT … FROM \
         {stream} GROUP BY …; CREATE VIEW {name} AS SELECT … FROM totals JOIN …. To keep the copy until a REFRESH, add \
         WITH (tables = 'frozen')",
        stream = draft.stream(),
        name = new.name,
    );
    Err(Error::coded(SqlState::UNSUPPORTED, message))
}

/// The definition of a view, with the present rows of the tables that it joins.
pub(super) async fn define_view(run: &mut Run<'_>, draft: Draft) -> Result<Bytes, Error> {
    let mut results = Vec::new();
    for query in draft.queries() {
        results.push(run.query(unrounded(query)).await?);
    }
    let results = results.iter().map(|rows| rows.report().open()).collect::<Result<Vec<_>, _>>()?;
    draft.define(results).map_err(|error| run.cx.script.mistake(&error))
}
