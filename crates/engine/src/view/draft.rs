//! Makes the definition of a view.

use std::collections::BTreeSet;
use std::io::BufRead;

use bytes::Bytes;
use cortado_exec::chunk::Builder;
use cortado_expr::CompileError;
use cortado_expr::fuel::{self, Budget};

use cortado_logical::Table;
use cortado_protocol::view::DEFINITION_BYTES;
use cortado_sql::{Catalog, Query, SqlError, Unprepared, quoted};
use cortado_types::Language;

use super::bound::{BoundView, refusal};
use super::compiled::View;
use super::definition::{BODY_BYTES, Definition, Frozen};
use super::page::Encoded;
use super::planner::ViewPlan;
use super::rules::TABLE_ROWS;
use crate::receipt::thousands;
use crate::result_chunks::ResultChunks;

/// A query that a view can maintain. Its definition still lacks the rows of the tables that it joins.
#[derive(Debug)]
pub struct Draft {
    definition: Definition,
    warnings: BTreeSet<String>,
}

impl Draft {
    /// Checks the query of a view.
    ///
    /// # Errors
    /// [`Unprepared::NeedsTable`] for a name that the catalog lacks, or what a view can't maintain and why.
    pub fn new(query: &Query, catalog: &Catalog) -> Result<Self, Unprepared> {
        // A definition knows each table by its name in the query.
        let mut catalog = Catalog { files: Default::default(), ..catalog.clone() };
        for (name, table) in &mut catalog.stored {
            table.name.clone_from(name);
            // Its copy has only what queries see.
            table.columns.retain(|column| !column.is_dropped());
            table.masks.clear();
        }
        catalog.streams.iter_mut().for_each(|(name, stream)| stream.name.clone_from(name));
        let plan = || {
            let bound = BoundView::new(query, &catalog)?;
            let stored = (catalog.language >= Language::V2).then(|| bound.to_json());
            let warnings = bound.scalars.program.remarks.warnings.clone();
            Ok::<_, Unprepared>((
                ViewPlan::new(bound, &catalog).map_err(|why| refusal(why, query))?,
                stored,
                warnings,
            ))
        };
        let (ViewPlan { stream, tables, .. }, plan, warnings) =
            fuel::run(Budget::NEW, plan).map_err(|why| refusal(why, query))??;
        let frozen = |(table, kept): (Table, _)| Frozen {
            name: table.name().to_owned(),
            columns: table.fields(),
            kept,
            rows: Encoded::default(),
        };
        let definition = Definition {
            query: query.text.clone(),
            stream: stream.name,
            columns: stream.columns,
            time: stream.time,
            tables: tables.into_iter().map(frozen).collect(),
            plan,
            settings: catalog.settings.clone(),
        };
        Ok(Self { definition, warnings })
    }

    /// What its author may mean otherwise than it is read.
    pub fn warnings(&self) -> impl Iterator<Item = &str> {
        self.warnings.iter().map(String::as_str)
    }

    /// Lets the view tell later whether its tables are still as in this catalog; see [`View::freshness`].
    #[must_use]
    pub fn with_fingerprints(mut self, catalog: &Catalog) -> Self {
        self.definition.add_fingerprints(catalog);
        self
    }

    /// The key of its stream in the catalog.
    #[must_use]
    pub fn stream(&self) -> &str {
        &self.definition.stream
    }

    /// For each stored table, the query that fetches what the view needs of it.
    #[must_use]
    pub fn queries(&self) -> Vec<Query> {
        let query = |Frozen { name, kept, .. }: &Frozen| {
            let columns: Vec<_> = kept.iter().map(|column| quoted(&column.name)).collect();
            let columns = if columns.is_empty() { "1".to_owned() } else { columns.join(", ") };
            Query {
                text: format!("SELECT {columns} FROM {} LIMIT {}", quoted(name), TABLE_ROWS + 1),
                place: None,
            }
        };
        self.definition.copies().map(query).collect()
    }

    /// The definition, given the result file of each of the [`Draft::queries`].
    ///
    /// # Errors
    /// If the tables are too large, an expression fails for one of their rows, or the files are not these results.
    pub fn define(self, results: Vec<impl BufRead>) -> Result<Bytes, SqlError> {
        self.encode(results).map_err(|message| SqlError::new(message, None))
    }

    fn encode(mut self, results: Vec<impl BufRead>) -> Result<Bytes, CompileError> {
        let tables = self.definition.copies().count();
        if results.len() != tables {
            return Err(format!("the view needs the rows of {tables} tables").into());
        }
        for (table, result) in self.definition.tables.iter_mut().zip(results) {
            table.rows = freeze(table, result)
                .map_err(|why| format!("the table '{}': {why}", table.name))?;
        }
        let bytes = self
            .definition
            .encode()
            .filter(|bytes| bytes.len() <= DEFINITION_BYTES)
            .ok_or_else(too_large)?;
        View::open(&bytes).map(|_| bytes)
    }
}

fn freeze(table: &Frozen, result: impl BufRead) -> Result<Encoded, CompileError> {
    let mut rows = Builder::new(&table.kept);
    for chunk in ResultChunks::new(result, table.kept.iter().map(|column| column.ty))
        .map_err(|error| error.to_string())?
    {
        rows.append(&chunk.map_err(|error| error.to_string())?);
        if rows.rows() > TABLE_ROWS || rows.bytes() > BODY_BYTES {
            return Err(too_large().into());
        }
    }
    Ok(Encoded::of(&rows.take()))
}

fn too_large() -> String {
    format!(
        "a view keeps a copy of the columns that it reads of its tables: at most {} rows of each, and in all {} MiB, or {} \
         KiB after compression. Join a smaller table, or group by the key and join when you query the view",
        thousands(TABLE_ROWS as u64),
        BODY_BYTES >> 20,
        DEFINITION_BYTES >> 10
    )
}
