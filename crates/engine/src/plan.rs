//! Plans: the tables of a job and the queries over them. A plan is data (TOML or SQL); no code here or
//! below knows any particular plan. `docs/reference/plans.md` describes the format. Client and nodes parse the same
//! text.
//!
//! A plan compiles into *pipelines* (what is computed over the batches of one table),
//! *keyings* (columns of a reference table with the key column for joins) and a logical plan from their
//! rows to the files, which is lowered to stages. Queries over the same rows and keys share a pipeline.

mod compiled;
mod doubts;
mod file_times;
mod file_types;
mod from_toml;
mod names;
mod parser;
mod push_into_upload;
mod query;
mod sources;
pub(crate) mod sql;
mod steps;
mod types;

use std::sync::Arc;

use cortado_exec::dataflow::Dataflow;
use cortado_expr::Program;
use cortado_expr::fuel::{self, Budget};
use cortado_formats::schema::document::{Source, Table};
use cortado_formats::schema::{HeaderError, Layout, PlanError, TableSchema, tables};
use cortado_logical::{StoredColumn, StoredTable, StreamTable, ViewTable};
use cortado_protocol::catalog::Keys;
use cortado_protocol::view::KeyRange;
use cortado_protocol::{Rules, content_hash};
use cortado_types::{ColumnType, Language, instant};
use toml::de::DeTable;
pub(crate) use types::{Keying, Pipeline, Shape};

use self::compiled::Compiled;
use self::parser::QueryParser;
use self::types::LIST_LIMIT;
use crate::keys::BlockAtHand;
use crate::max_rejects::MaxRejects;
use crate::view::Ranges;

/// Longest plan in bytes.
const PLAN_BYTES: usize = 256 << 10;

/// A parsed and checked plan. Cloning is cheap.
///
/// `docs/reference/plans.md` describes the format.
/// ```
/// let plan = cortado_engine::Plan::parse(cortado_engine::COFFEE).unwrap();
/// assert_eq!(plan.outputs().next(), Some("q1.csv"));
/// let error = cortado_engine::Plan::parse("name = 'x'\ncolour = 1").unwrap_err();
/// assert_eq!(error.line, 2);
/// ```
#[derive(Clone, Debug)]
pub struct Plan {
    compiled: Arc<Compiled>,
    rules: Rules,
    /// Their files have the same rules.
    tables: Arc<[TableSchema]>,
}

impl Plan {
    /// A plan that computes nothing.
    #[must_use]
    pub fn none() -> Self {
        Self::of((Compiled::default(), Vec::new()), "")
    }

    /// The plan of a text.
    pub(crate) fn of((compiled, tables): (Compiled, Vec<TableSchema>), text: &str) -> Self {
        let hash = if text.is_empty() { 0 } else { content_hash(text.as_bytes()) };
        Self {
            compiled: Arc::new(Compiled { hash, ..compiled }),
            rules: Rules::NEWEST,
            tables: tables.into(),
        }
    }

    /// Parses and checks a plan. It has the newest rules.
    ///
    /// # Errors
    /// If the plan has a mistake: the line, what is wrong and what was expected.
    pub fn parse(text: &str) -> Result<Self, PlanError> {
        Self::parse_within(text, Budget::NEW)
    }

    /// Like [`Plan::parse`], with this budget of steps.
    ///
    /// # Errors
    /// Like [`Plan::parse`].
    pub fn parse_within(text: &str, budget: Budget) -> Result<Self, PlanError> {
        let source = Source(text);
        if text.starts_with(sql::MARK) {
            let compiled = sql::read(text, budget).map_err(|message| source.error(0, message))?;
            return Ok(Self::of(compiled, text));
        }
        if text.len() > PLAN_BYTES {
            return Err(source.error(0, format!("a plan has at most {PLAN_BYTES} bytes")));
        }
        fuel::run(budget, || Self::read(source)).map_err(|message| source.error(0, message))?
    }

    fn read(source: Source<'_>) -> Result<Self, PlanError> {
        let text = source.0;
        let document = DeTable::parse(text).map_err(|error| {
            source.error(error.span().map_or(0, |span| span.start), error.message())
        })?;
        let root = Table::root(source, "the plan", &document);
        root.only(&["name", "max_rejects", "tables", "queries", "sniffed", "given"])?;
        let name = root.required("name")?.text()?.text;
        let max_rejects = root.optional("max_rejects").map(|value| {
            let text = value.text().map(|text| text.text);
            let text = text.or_else(|_| value.count().map(|rows| rows.to_string()))?;
            text.parse().map_err(|why: String| value.error(why))
        });
        let max_rejects = max_rejects.transpose()?;
        let (sniffed, given) = (root.optional("sniffed"), root.optional("given"));
        let tables = tables::parse(&root.required("tables")?, sniffed.as_ref(), given.as_ref())?;
        let mut parser = QueryParser::new(source, &tables);
        let queries_value = root.required("queries")?;
        let list = queries_value.list()?;
        if list.is_empty() || list.len() > LIST_LIMIT {
            return Err(queries_value.error(format!("a plan has 1 to {LIST_LIMIT} queries")));
        }
        for query in list {
            parser.query(&query.table()?)?;
        }
        let QueryParser { programs, pipelines, keyings, queries, .. } = parser;
        let compiled =
            Compiled { name, max_rejects, programs, pipelines, keyings, ..Compiled::default() };
        let compiled = from_toml::complete(compiled, &tables, &queries)
            .map_err(|message| source.error(0, message))?;
        Ok(Self::of((compiled, tables), text))
    }

    /// How many rows it lets a job reject, if it says so.
    #[must_use]
    pub fn max_rejects(&self) -> Option<MaxRejects> {
        self.compiled.max_rejects
    }

    /// The same plan for a job with these rules.
    #[must_use]
    pub fn under(self, rules: Rules) -> Self {
        let mut tables = self.tables.to_vec();
        tables.iter_mut().for_each(|table| table.files.rules = rules);
        Self { rules, tables: tables.into(), ..self }
    }

    /// Checks that every node with the plan's rules knows all that the plan says.
    ///
    /// # Errors
    /// A sentence that names what needs newer rules.
    pub fn check_rules(&self) -> Result<(), String> {
        if self.rules.checks_files() && self.compiled.language > Some(Language::of(self.rules)) {
            return Err(Rules::V3.needed_by("this version of SQL"));
        }
        let new = self
            .tables()
            .iter()
            .find_map(|table| table.files.key_of_rules_2())
            .or(self.compiled.needs_rules_2.as_deref());
        new.filter(|_| !self.rules.checks_files())
            .map_or(Ok(()), |new| Err(Rules::V2.needed_by(&format!("'{new}'"))))
    }

    /// The rules by which its batches are mapped.
    #[must_use]
    pub fn rules(&self) -> Rules {
        self.rules
    }

    /// The plan's name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.compiled.name
    }

    /// Content hash of the plan's text.
    #[must_use]
    pub fn hash(&self) -> u64 {
        self.compiled.hash
    }

    /// The tables, in the order of the text.
    #[must_use]
    pub fn tables(&self) -> &[TableSchema] {
        &self.tables
    }

    /// Names of the result files in order, without the receipt.
    pub fn outputs(&self) -> impl Iterator<Item = &str> {
        self.compiled.results.iter().map(|result| result.name.as_str())
    }

    /// Names and types of the columns of a result file; none if the plan has no such output.
    #[must_use]
    pub fn columns_of(&self, output: &str) -> Vec<(&str, ColumnType)> {
        let result = self.compiled.results.iter().filter(|result| result.name == output);
        result.flat_map(|result| &result.columns).map(|(name, ty)| (name.as_str(), *ty)).collect()
    }

    /// Whether it was made of SQL.
    #[must_use]
    pub fn is_sql(&self) -> bool {
        self.compiled.language.is_some()
    }

    /// What its author may mean otherwise than it is read.
    pub fn warnings(&self) -> impl Iterator<Item = &str> {
        self.compiled.warnings.iter().map(String::as_str)
    }

    /// The text of `now()`, if it has that value.
    pub(crate) fn now(&self) -> Option<String> {
        let now = instant::from_nanos(i128::from(self.compiled.found.now_us?) * 1_000)?;
        let mut text = Vec::new();
        instant::write(now, &mut text);
        String::from_utf8(text).ok()
    }

    /// The misfits that it may have, if it is a load.
    pub fn misfits(&self) -> impl Iterator<Item = crate::sql::Misfit> {
        self.compiled.found.checks.iter().map(|(_, misfit)| *misfit)
    }

    /// The columns of the table that its rows are for.
    #[must_use]
    pub fn target_columns(&self) -> &[StoredColumn] {
        &self.compiled.found.columns
    }

    /// By their places, the digits that tables declare for the columns of its result.
    #[must_use]
    pub fn digits(&self) -> &std::collections::BTreeMap<usize, u8> {
        &self.compiled.found.digits
    }

    /// The stored tables that it reads.
    #[must_use]
    pub fn stored(&self) -> &[StoredTable] {
        &self.compiled.stored
    }

    /// The streams that it reads.
    #[must_use]
    pub fn streams(&self) -> &[StreamTable] {
        &self.compiled.streams
    }

    /// The views that it names.
    #[must_use]
    pub fn views(&self) -> &[ViewTable] {
        &self.compiled.views
    }

    /// What it needs of its views and streams.
    #[must_use]
    pub fn ranges(&self) -> &Ranges {
        &self.compiled.ranges
    }

    /// The rows that it needs of the view with this name; `None` if it reads no pages of it.
    #[must_use]
    pub fn key_range(&self, view: &str) -> Option<KeyRange> {
        self.ranges().keys(view).cloned()
    }

    /// The times of the events that it needs of the stream with this name, in milliseconds since the Unix epoch.
    #[must_use]
    pub fn time_range(&self, stream: &str) -> std::ops::Range<i64> {
        self.ranges().times(stream)
    }

    /// Whether it reads the column with this place of the stream with this name.
    #[must_use]
    pub fn reads_column(&self, stream: &str, place: usize) -> bool {
        self.ranges().has_column(stream, place)
    }

    /// The [keys](crate::keys) that it reads of a table of its catalog.
    #[must_use]
    pub fn keys_read(&self, table: &StoredTable, block: BlockAtHand<'_>) -> Keys {
        self.compiled.key_scans.keys(&self.compiled.stored, table, block)
    }

    /// The table that it loads.
    #[must_use]
    pub fn target(&self) -> Option<&str> {
        self.compiled.target.as_deref()
    }

    /// Whether any query reads the table's rows; if not, the table only serves lookups.
    #[must_use]
    pub fn counts(&self, table: usize) -> bool {
        self.compiled.pipelines.iter().any(|pipeline| pipeline.table == table)
    }

    /// Finds a table's columns in the header of one of its files. The empty header of an empty file
    /// is accepted.
    ///
    /// # Errors
    /// If a column is missing or occurs twice.
    ///
    /// # Panics
    /// If the plan has no such table.
    pub fn bind_header(&self, table: usize, header: &[String]) -> Result<Layout, HeaderError> {
        self.tables[table].bind(header)
    }

    pub(crate) fn program(&self, table: usize) -> &Program {
        &self.compiled.programs[table]
    }

    pub(crate) fn pipelines(&self) -> &[Pipeline] {
        &self.compiled.pipelines
    }

    /// The names of the result files that a pipeline serves, for a message.
    pub(crate) fn outputs_of(&self, pipeline: usize) -> String {
        let results =
            self.compiled.results.iter().filter(|result| result.pipelines.contains(&pipeline));
        results.map(|result| result.name.as_str()).collect::<Vec<_>>().join(", ")
    }

    pub(crate) fn keyings(&self) -> &[Keying] {
        &self.compiled.keyings
    }

    pub(crate) fn compiled(&self) -> &Compiled {
        &self.compiled
    }

    pub(crate) fn dataflow(&self) -> &Dataflow {
        &self.compiled.dataflow
    }
}
