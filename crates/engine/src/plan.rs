//! Plans: the tables of a job and the queries over them. A plan is data (TOML); no code here or
//! below knows any particular plan. `docs/plans.md` describes the format. Client and nodes parse the same
//! text.
//!
//! A plan compiles into *pipelines* (what is computed over the batches of one table),
//! *keyings* (columns of a reference table with the key column for joins) and *queries* (the steps
//! from a pipeline's rows to a file). Queries over the same rows and keys share a pipeline.

mod discovered;
mod document;
mod files;
mod layout;
mod names;
mod parser;
mod pattern;
mod query;
mod sources;
mod steps;
mod tables;
mod types;

use std::sync::Arc;

use cortado_protocol::{Rules, Slot, content_hash};
pub use document::PlanError;
pub use files::{Compression, FileOptions, Format};
pub use layout::{Filler, HeaderError, Layout};
pub use pattern::FilePattern;
pub use tables::{ColumnSchema, TableSchema};
use toml::de::DeTable;
pub use types::slot_of;
pub(crate) use types::{Having, Join, Keying, Order, Pipeline, Query, Shape, Top};

use self::document::{Source, Table};
use self::parser::QueryParser;
use self::types::LIST_LIMIT;
use crate::expr::{Program, on_large_stack};
use crate::tally::Tally;
use crate::types::ColumnType;

/// Longest plan in bytes.
const PLAN_BYTES: usize = 256 << 10;

/// A parsed and checked plan. Cloning is cheap.
///
/// `docs/plans.md` describes the format.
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

#[derive(Debug)]
struct Compiled {
    name: String,
    hash: u64,
    programs: Vec<Program>,
    pipelines: Vec<Pipeline>,
    keyings: Vec<Keying>,
    queries: Vec<Query>,
}

impl Plan {
    /// A plan that computes nothing.
    #[must_use]
    pub fn none() -> Self {
        let compiled = Compiled {
            name: String::new(),
            hash: 0,
            programs: Vec::new(),
            pipelines: Vec::new(),
            keyings: Vec::new(),
            queries: Vec::new(),
        };
        Self { compiled: Arc::new(compiled), rules: Rules::NEWEST, tables: Arc::new([]) }
    }

    /// Parses and checks a plan. It has the newest rules.
    ///
    /// # Errors
    /// If the plan has a mistake: the line, what is wrong and what was expected.
    pub fn parse(text: &str) -> Result<Self, PlanError> {
        let source = Source(text);
        if text.len() > PLAN_BYTES {
            return Err(source.error(0, format!("a plan has at most {PLAN_BYTES} bytes")));
        }
        on_large_stack(|| Self::read(source)).map_err(|message| source.error(0, message))?
    }

    fn read(source: Source<'_>) -> Result<Self, PlanError> {
        let text = source.0;
        let document = DeTable::parse(text).map_err(|error| {
            source.error(error.span().map_or(0, |span| span.start), error.message())
        })?;
        let root = Table::root(source, &document);
        root.only(&["name", "tables", "queries", "sniffed", "given"])?;
        let name = root.required("name")?.text()?.text;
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
        let hash = content_hash(text.as_bytes());
        let compiled = Compiled { name, hash, programs, pipelines, keyings, queries };
        Ok(Self { compiled: Arc::new(compiled), rules: Rules::NEWEST, tables: tables.into() })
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
        let havings =
            self.compiled.queries.iter().filter_map(|query| Some(&query.having.as_ref()?.program));
        let function =
            self.compiled.programs.iter().chain(havings).find_map(Program::needs_rules_2);
        let new = self.tables().iter().find_map(|table| table.files.key_of_rules_2()).or(function);
        new.filter(|_| !self.rules.checks_files()).map_or(Ok(()), |new| {
            Err(format!(
                "'{new}' needs rules {}: upgrade all nodes first; see `cortado nodes`",
                Rules::V2
            ))
        })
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
        self.compiled.queries.iter().map(|query| query.output.as_str())
    }

    /// Names and types of the columns of a result file; none if the plan has no such output.
    #[must_use]
    pub fn columns_of(&self, output: &str) -> Vec<(&str, ColumnType)> {
        let query = self.compiled.queries.iter().find(|query| query.output == output);
        let column = |query: &Query, at: usize| query.columns[at].1;
        query.map_or_else(Vec::new, |query| {
            query.select.iter().map(|(name, at)| (name.as_str(), column(query, *at))).collect()
        })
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

    /// The slot of a group key or a reference key. It is the same for all plans: [`slot_of`].
    #[must_use]
    pub fn slot_of_key(&self, key: &[u8], slots: usize) -> Slot {
        slot_of(key, slots)
    }

    pub(crate) fn program(&self, table: usize) -> &Program {
        &self.compiled.programs[table]
    }

    pub(crate) fn pipelines(&self) -> &[Pipeline] {
        &self.compiled.pipelines
    }

    /// The pipelines of a query, one for each of its tables.
    pub(crate) fn pipelines_of(&self, query: &Query) -> impl Iterator<Item = (usize, &Pipeline)> {
        let own = query.pipeline;
        self.pipelines().iter().enumerate().filter(move |(_, pipeline)| pipeline.into == own)
    }

    /// Whether a query aggregates without keys, and its pipelines have made nothing.
    pub(crate) fn aggregates_nothing(&self, query: &Query, made: &[Tally]) -> bool {
        let is_empty = |at: usize| made.get(at).is_none_or(|made| made.entries == 0);
        query.global && self.pipelines_of(query).all(|(at, _)| is_empty(at))
    }

    /// The queries that read what a pipeline makes.
    pub(crate) fn queries_of(&self, pipeline: usize) -> impl Iterator<Item = &Query> {
        let into = self.pipelines().get(pipeline).map(|pipeline| pipeline.into);
        self.queries().iter().filter(move |query| Some(query.pipeline) == into)
    }

    pub(crate) fn keyings(&self) -> &[Keying] {
        &self.compiled.keyings
    }

    pub(crate) fn queries(&self) -> &[Query] {
        &self.compiled.queries
    }

    /// The types of a pipeline's keys, or of its rows if it has none.
    pub(crate) fn key_types(&self, pipeline: &Pipeline) -> Vec<ColumnType> {
        let program = self.program(pipeline.table);
        let (Shape::Rows(nodes) | Shape::Groups { keys: nodes, .. }) = &pipeline.shape;
        nodes.iter().map(|node| program.ty(*node)).collect()
    }

    /// The type of a keying's key. It is never null, since null matches nothing.
    pub(crate) fn keying_key(&self, keying: &Keying) -> ColumnType {
        let ty = self.tables[keying.table].columns[keying.key].ty;
        ColumnType { nullable: false, ..ty }
    }

    /// The types of the columns that a join adds.
    pub(crate) fn joined_types(&self, join: &Join) -> Vec<ColumnType> {
        let columns = self.keying_columns(&self.keyings()[join.keying]);
        join.picks.iter().map(|pick| ColumnType { nullable: true, ..columns[*pick] }).collect()
    }

    /// The types of a keying's columns.
    pub(crate) fn keying_columns(&self, keying: &Keying) -> Vec<ColumnType> {
        let columns = &self.tables[keying.table].columns;
        keying.columns.iter().map(|column| columns[*column].ty).collect()
    }
}
