//! Parses the queries of a plan.

use cortado_expr::{Aggregate, CompileError, Compiler, NodeId, Outcome, Program, parse_aggregate};
use cortado_formats::schema::document::{Located, Source, Table, Value};
use cortado_formats::schema::{PlanError, TableSchema};

use super::compiled::check_output;
use super::names;
use super::parser::{Columns, QueryParser, with_names};
use super::steps::{mentioned_names, renamed};
use super::types::{LIST_LIMIT, NODES, Pipeline, Query, Shape, place_in};

const KEYS: [&str; 12] = [
    "output",
    "from",
    "where",
    "columns",
    "group_by",
    "aggregates",
    "having",
    "top",
    "joins",
    "select",
    "order_by",
    "limit",
];

impl<'a> QueryParser<'a> {
    pub(super) fn new(source: Source<'a>, tables: &'a [TableSchema]) -> Self {
        let programs = vec![Program::default(); tables.len()];
        Self { source, tables, programs, pipelines: vec![], keyings: vec![], queries: vec![] }
    }

    pub(super) fn table(&self, name: &Located) -> Result<usize, PlanError> {
        self.tables.iter().position(|table| table.name == name.text).ok_or_else(|| {
            let names: Vec<_> = self.tables.iter().map(|table| table.name.as_str()).collect();
            let message =
                format!("unknown table '{}'; the tables are: {}", name.text, names.join(", "));
            self.source.error(name.offset, message)
        })
    }

    fn compile<T>(
        &mut self,
        table: usize,
        text: &Located,
        compile: impl Fn(&mut Compiler<'_>, &str) -> Result<T, CompileError>,
    ) -> Result<T, PlanError> {
        let schema = &self.tables[table];
        let columns: Columns =
            schema.columns.iter().map(|column| (column.name.clone(), column.ty)).collect();
        let program = &mut self.programs[table];
        let mut compiler =
            Compiler { table: &schema.name, columns: &columns, program, names: None };
        let compiled = with_names(&mut compiler, &text.text, compile)
            .map_err(|message| self.source.error(text.offset, message))?;
        if self.programs[table].nodes.len() > NODES {
            let message = format!("more than {NODES} different subexpressions over one table");
            return Err(self.source.error(text.offset, message));
        }
        Ok(compiled)
    }

    pub(super) fn query(&mut self, query: &Table<'a>) -> Result<(), PlanError> {
        query.only(&KEYS)?;
        let Located { text: output, offset } = query.required("output")?.text()?;
        let taken = self.queries.iter().map(|query| query.output.as_str());
        check_output(&output, taken).map_err(|problem| self.source.error(offset, problem))?;
        let tables = self.sources(&query.required("from")?)?;
        let (pipeline, base, mut columns) = self.source(query, &tables, tables[0])?;
        for table in &tables[1..] {
            let (other, ..) = self.source(query, &tables, *table)?;
            self.pipelines[other].into = pipeline;
        }
        let having = match query.optional("having") {
            None => None,
            Some(having) if !is_grouped(query) => {
                let message = "'having' needs 'group_by' or 'aggregates'; expected 'where'";
                return Err(having.error(message));
            }
            Some(having) => Some(self.having(&having, &output, &columns, (pipeline, &base))?),
        };
        let top = query.optional("top").map(|top| self.top(&top.table()?, &columns)).transpose()?;
        let joins = match query.optional("joins") {
            None => Vec::new(),
            Some(joins) => {
                let join = |join: &Value<'a>| self.join(&join.table()?, &mut columns);
                let list = joins.list()?;
                if list.len() > LIST_LIMIT {
                    return Err(joins.error(format!("a query has at most {LIST_LIMIT} joins")));
                }
                list.iter().map(join).collect::<Result<_, _>>()?
            }
        };
        let select = match query.optional("select") {
            None => columns.iter().enumerate().map(|(at, (name, _))| (name.clone(), at)).collect(),
            Some(select) => select
                .texts()?
                .iter()
                .map(|item| {
                    let (name, alias) = renamed(item, &columns);
                    Ok((alias.text, self.column(&name, &columns)?))
                })
                .collect::<Result<Vec<_>, PlanError>>()?,
        };
        if select.is_empty() {
            return Err(query.error("a query selects at least one column"));
        }
        let order = self.orders(&query.texts("order_by")?, &columns)?;
        let limit = query.optional("limit").map(|limit| limit.count()).transpose()?;
        self.queries.push(Query {
            output,
            pipeline,
            base,
            columns,
            having,
            top,
            joins,
            select,
            order,
            limit,
        });
        Ok(())
    }

    /// The pipeline over one of the query's tables.
    fn source(
        &mut self,
        query: &Table<'a>,
        tables: &[usize],
        table: usize,
    ) -> Result<(usize, Vec<usize>, Columns), PlanError> {
        let filter = match query.optional("where") {
            None => None,
            Some(text) => Some(self.compile(table, &text.text()?, |c, text| c.condition(text))?),
        };
        if is_grouped(query) {
            self.groups(query, table, filter, tables.len() == 1)
        } else {
            self.rows(query, tables[0], table, filter)
        }
    }

    /// Adds a pipeline without aggregation: the query's rows. The columns are in the order of the query's
    /// first table.
    fn rows(
        &mut self,
        query: &Table<'a>,
        first: usize,
        table: usize,
        filter: Option<NodeId>,
    ) -> Result<(usize, Vec<usize>, Columns), PlanError> {
        let mut nodes = Vec::new();
        let mut columns = Columns::new();
        if let Some(named) = query.optional("columns") {
            (nodes, columns) = self.named(table, &named)?;
        } else {
            let mentioned = mentioned_names(query, &|name| {
                self.tables[first].columns.iter().any(|column| column.name == name)
            })?;
            let own = &self.tables[table].columns;
            for column in &self.tables[first].columns {
                let index = own.iter().position(|other| other.name == column.name);
                let Some(index) = index else { continue };
                if mentioned.is_empty() || mentioned.contains(&column.name) {
                    nodes.push(self.programs[table].column(index, column.ty));
                    columns.push((column.name.clone(), column.ty));
                }
            }
        }
        let into = self.pipelines.len();
        self.pipelines.push(Pipeline { table, filter, shape: Shape::Rows(nodes), into });
        Ok((into, (0..columns.len()).collect(), columns))
    }

    /// Columns that a query makes of a row: `{ name = "expression" }`, or a list of the table's columns.
    fn named(
        &mut self,
        table: usize,
        value: &Value<'a>,
    ) -> Result<(Vec<NodeId>, Columns), PlanError> {
        let mut named: Vec<(String, NodeId)> = Vec::new();
        if value.is_table() {
            for (name, text) in value.table()?.entries() {
                let node = self.compile(table, &text.text()?, |c, text| c.value(text))?;
                named.push((name.text.clone(), node));
            }
        } else {
            for Located { text: name, offset } in value.texts()? {
                let schema = &self.tables[table];
                let place =
                    |name: &str| schema.columns.iter().position(|column| column.name == name);
                let name = names::name(&name, &|name| place(name).is_some());
                let own = place(&name);
                let Some(index) = own.filter(|_| named.iter().all(|(other, _)| *other != name))
                else {
                    let names: Vec<_> = schema.columns.iter().map(|c| c.name.as_str()).collect();
                    let message = format!(
                        "'{name}' is not another column of '{}'; expected one of: {}, or {{ name = \"expression\" }}",
                        schema.name,
                        names.join(", ")
                    );
                    return Err(self.source.error(offset, message));
                };
                named.push((name, self.programs[table].column(index, schema.columns[index].ty)));
            }
        }
        let program = &self.programs[table];
        Ok(named.into_iter().map(|(name, node)| (node, (name, program.ty(node)))).unzip())
    }

    /// Adds a pipeline with aggregation, or shares an earlier one with the same rows and keys if it may.
    fn groups(
        &mut self,
        query: &Table<'a>,
        table: usize,
        filter: Option<NodeId>,
        shares: bool,
    ) -> Result<(usize, Vec<usize>, Columns), PlanError> {
        if let Some(columns) = query.optional("columns") {
            return Err(
                columns.error("'columns' and aggregation exclude each other; expected 'group_by'")
            );
        }
        let (mut keys, mut columns) = (Vec::new(), Columns::new());
        if let Some(group_by) = query.optional("group_by") {
            (keys, columns) = self.named(table, &group_by)?;
        }
        let mut aggregates = Vec::new();
        if let Some(named) = query.optional("aggregates") {
            for (name, text) in named.table()?.entries() {
                if columns.iter().any(|(other, _)| *other == name.text) {
                    let message = format!("'{}' names a key and an aggregate", name.text);
                    return Err(self.source.error(name.offset, message));
                }
                let mut aggregate = self.compile(table, &text.text()?, parse_aggregate)?;
                let counts = aggregate.kind.rule().outcome == Outcome::Count;
                // Without keys there is one row even if no row was aggregated.
                aggregate.output.nullable |= keys.is_empty() && !counts;
                aggregates.push(aggregate);
                columns.push((name.text.clone(), aggregate.output));
            }
        }
        if columns.len() > LIST_LIMIT {
            let message = format!("a query has at most {LIST_LIMIT} keys and aggregates");
            return Err(query.error(message));
        }
        let (pipeline, places) = self.shared_pipeline(table, filter, &keys, &aggregates, shares);
        let base = (0..keys.len()).chain(places.iter().map(|place| keys.len() + place)).collect();
        Ok((pipeline, base, columns))
    }

    /// The pipeline, and the positions of the aggregates in it. Pipelines with aggregates that can fail
    /// for a row are not shared: the row would be rejected for the other query too.
    fn shared_pipeline(
        &mut self,
        table: usize,
        filter: Option<NodeId>,
        keys: &[NodeId],
        wanted: &[Aggregate],
        shares: bool,
    ) -> (usize, Vec<usize>) {
        let program = &self.programs[table];
        let fails = |a: &Aggregate| a.arguments().any(|node| program.nodes[node].fallible);
        let alone =
            |at: usize| self.pipelines.iter().filter(|pipeline| pipeline.into == at).count() == 1;
        let same = |pipeline: &Pipeline| {
            let Shape::Groups { keys: other, aggregates } = &pipeline.shape else { return false };
            pipeline.table == table
                && pipeline.filter == filter
                && other == keys
                && !aggregates.iter().chain(wanted).any(fails)
        };
        let found = self.pipelines.iter().position(same).filter(|at| shares && alone(*at));
        let at = found.unwrap_or_else(|| {
            let shape = Shape::Groups { keys: keys.to_vec(), aggregates: Vec::new() };
            let into = self.pipelines.len();
            self.pipelines.push(Pipeline { table, filter, shape, into });
            into
        });
        let Shape::Groups { aggregates, .. } = &mut self.pipelines[at].shape else {
            return (at, Vec::new());
        };
        // The pipelines of one query have the same places, so each aggregate has its own there.
        let place = |new: &Aggregate| place_in(aggregates, *new, |old, new| shares && old == new);
        (at, wanted.iter().map(place).collect())
    }
}

fn is_grouped(query: &Table<'_>) -> bool {
    query.optional("group_by").is_some() || query.optional("aggregates").is_some()
}
