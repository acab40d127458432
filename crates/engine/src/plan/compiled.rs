//! What both front ends make: the pipelines that batches are mapped by, and the dataflow behind them.

use std::collections::BTreeSet;

use cortado_exec::dataflow::{Dataflow, Scan, Source};
use cortado_exec::fold::Grouping;
use cortado_exec::lower::{Mapped, lower};
use cortado_expr::{CompileError, Program};
use cortado_formats::schema::TableSchema;
use cortado_logical::{Logical, Relation, StoredTable, StreamTable, Table, Upload, ViewTable};
use cortado_sql::Write;
use cortado_sql::binder::Findings;
use cortado_types::{ColumnType, Language, Type};

use super::types::{Keying, Pipeline, Shape};
use crate::keys::KeyScans;
use crate::max_rejects::MaxRejects;
use crate::receipt::RECEIPT_FILE;
use crate::view::ranges::Ranges;

/// A plan as both front ends make it: the pipelines of the mapping, and the dataflow behind them.
#[derive(Debug, Default)]
pub(crate) struct Compiled {
    pub(super) name: String,
    pub(super) hash: u64,
    /// `None` for a TOML plan.
    pub(crate) language: Option<Language>,
    pub(super) warnings: BTreeSet<String>,
    /// What a TOML plan says about its rejected rows.
    pub(super) max_rejects: Option<MaxRejects>,
    pub(crate) found: Findings,
    /// The name of something in it that older rules do not know.
    pub(super) needs_rules_2: Option<String>,
    /// By table.
    pub(super) programs: Vec<Program>,
    pub(super) pipelines: Vec<Pipeline>,
    pub(super) keyings: Vec<Keying>,
    pub(super) stored: Vec<StoredTable>,
    pub(super) streams: Vec<StreamTable>,
    pub(super) views: Vec<ViewTable>,
    /// What it needs of these views and streams.
    pub(super) ranges: Ranges,
    pub(super) key_scans: KeyScans,
    /// The table that it loads.
    pub(crate) target: Option<String>,
    /// The parts that it writes.
    pub(crate) write: Option<Box<Write>>,
    pub(crate) results: Vec<ResultFile>,
    pub(super) dataflow: Dataflow,
}

/// A compiled plan, and the tables whose files it reads.
pub(super) type Planned = (Compiled, Vec<TableSchema>);

/// A result file of a plan.
#[derive(Debug)]
pub(crate) struct ResultFile {
    pub(crate) name: String,
    pub(super) columns: Vec<(String, ColumnType)>,
    /// Those that it is made of.
    pub(crate) pipelines: BTreeSet<usize>,
}

impl Keying {
    /// The types of its key and of its columns. The key is never null, since null matches nothing.
    pub(crate) fn types(&self, table: &TableSchema) -> Vec<ColumnType> {
        let key = ColumnType { nullable: false, ..table.columns[self.key].ty };
        [key]
            .into_iter()
            .chain(self.columns.iter().map(|column| table.columns[*column].ty))
            .collect()
    }
}

impl Compiled {
    /// The types of a pipeline's keys, or of its rows if it has none.
    pub(crate) fn key_types(&self, pipeline: &Pipeline) -> Vec<ColumnType> {
        pipeline.shape.keys().iter().map(|node| self.programs[pipeline.table].ty(*node)).collect()
    }

    pub(crate) fn grouping(&self, pipeline: &Pipeline) -> Option<Grouping> {
        let Shape::Groups { aggregates, .. } = &pipeline.shape else { return None };
        Some(Grouping { keys: self.key_types(pipeline), aggregates: aggregates.clone() })
    }

    /// Adds the results and the stages of a logical plan over its pipelines and keyings.
    pub(super) fn lowered(
        mut self,
        tables: &[TableSchema],
        mut plan: Logical,
    ) -> Result<Self, CompileError> {
        for output in &plan.outputs {
            let ty = |column| ColumnType { ty: plan.scalars.column_type(column), nullable: true };
            let columns =
                output.select.iter().map(|(name, column)| (name.clone(), ty(*column))).collect();
            let (mut open, mut pipelines) = (vec![&output.relation], BTreeSet::new());
            while let Some(relation) = open.pop() {
                if let Relation::Upload { upload: Upload::Pipeline(at), .. } = relation {
                    pipelines.extend(self.going_into(*at));
                }
                open.extend(relation.inputs());
            }
            self.results.push(ResultFile { name: output.name.clone(), columns, pipelines });
        }
        let dataflow =
            lower(&mut plan, &|upload| self.scans(tables, upload), self.language.is_some())?;
        let (ranges, key_scans) = (Ranges::of(&plan, &plan.scalars), KeyScans::of(&plan));
        for table in plan.tables {
            match table {
                Table::Stored(table) => self.stored.push(table),
                Table::Stream(stream) => self.streams.push(stream),
                Table::View(view) => self.views.push(view),
            }
        }
        Ok(Self { ranges, key_scans, dataflow, ..self })
    }

    fn going_into(&self, into: usize) -> impl Iterator<Item = usize> {
        (0..self.pipelines.len()).filter(move |at| self.pipelines[*at].into == into)
    }

    fn scans(&self, tables: &[TableSchema], upload: Upload) -> (Vec<Scan>, Mapped) {
        let scan = |table: usize, section| Scan {
            table: tables[table].name.clone(),
            sources: vec![Source::Upload(table)],
            section,
            ..Scan::default()
        };
        match upload {
            Upload::Keying(at) => {
                let (keying, number) =
                    (&self.keyings[at], ColumnType { ty: Type::Int, nullable: false });
                let types = [vec![number], keying.types(&tables[keying.table])].concat();
                (vec![scan(keying.table, self.pipelines.len() + at)], Mapped::Rows(types))
            }
            Upload::Pipeline(at) => {
                let pipeline = &self.pipelines[at];
                let mapped = match self.grouping(pipeline) {
                    Some(grouping) => Mapped::Groups(grouping),
                    None if matches!(pipeline.shape, Shape::Stored(_)) => Mapped::Stored,
                    None => Mapped::Rows(self.key_types(pipeline)),
                };
                (self.going_into(at).map(|at| scan(self.pipelines[at].table, at)).collect(), mapped)
            }
        }
    }
}

/// Checks the name of a result file.
pub(super) fn check_output<'t>(
    name: &str,
    mut taken: impl Iterator<Item = &'t str>,
) -> Result<(), CompileError> {
    let plain = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-');
    let problem =
        if name.is_empty() || name.len() > 100 || name.starts_with('.') || !name.bytes().all(plain)
        {
            "is no file name; expected letters, digits, '.', '_' and '-'"
        } else if name == RECEIPT_FILE {
            "is the name of the receipt; expected another one"
        } else if taken.any(|other| other == name) {
            "is the output of another query; expected another name"
        } else {
            return Ok(());
        };
    Err(format!("'{name}' {problem}").into())
}
