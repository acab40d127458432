//! Plans for statements that touch a few rows of tables. Such a plan names no parts, and runs without stages: it looks its
//! rows up, and passes them through the operators of one task. A *generic* one also leaves the values of its parameters open,
//! so a statement is planned once.
//!
//! Stages can compute all that it can. So it declines whatever is large or fails, and they say why.

mod halt;
mod lookup;

use std::collections::{BTreeMap, BTreeSet};

use cortado_exec::brief::BriefRun;
use cortado_exec::chunk::Chunk;
use cortado_exec::dataflow::{Dataflow, Does, Sends};
use cortado_exec::error::FinalError;
use cortado_exec::lower::lower_for_one_task;
use cortado_exec::operators::expressions::Expressions;
use cortado_exec::operators::project::project;
use cortado_exec::report::Report;
use cortado_exec::spill::Space;
pub use cortado_expr::Parameters;
use cortado_expr::fuel::{self, Budget};
use cortado_logical::{Logical, StoredColumn, StoredTable};
use cortado_protocol::catalog::Keys;
use cortado_sql::binder::{Findings, bind, bind_generic};
use cortado_sql::optimizer::optimize_as_written;
pub use cortado_sql::values_of;
use cortado_sql::{Catalog, SqlError, Unprepared, Work};
use cortado_types::Type;

pub use self::halt::Halt;
use self::lookup::Lookup;
pub use self::lookup::OpenBlock;
use crate::blocks::{Blocks, Written};
use crate::keys::{KeyScan, Values};

/// A plan over the [shapes](shape_of) of some tables.
pub struct BriefPlan {
    dataflow: Dataflow,
    inputs: Vec<Input>,
    /// By scan, the place of its input.
    scanned: Vec<usize>,
    found: Findings,
    /// The names and the types of its result.
    pub columns: Vec<(String, Type)>,
    /// What the user may mean otherwise than it is read.
    pub warnings: BTreeSet<String>,
    /// Whether it holds for all parameters with the same signature.
    pub is_generic: bool,
    /// About how much memory it takes.
    pub bytes: usize,
}

/// What all scans together read of a table.
struct Input {
    /// Its key in the catalog.
    name: String,
    columns: BTreeSet<usize>,
    /// For each scan, the values of each column of the key. `None` for all rows.
    keys: Option<Vec<Vec<Values<Expressions>>>>,
}

/// What a plan has made.
pub enum Made {
    /// The result of a query.
    Rows(Report),
    /// New parts.
    Parts(Box<Written>, Blocks),
}

/// What a plan knows of the table that has a key in the catalog.
#[must_use]
pub fn shape_of(key: &str, table: &StoredTable) -> StoredTable {
    let columns =
        table.columns.iter().map(|column| StoredColumn { range: None, ..column.clone() }).collect();
    StoredTable {
        name: key.to_owned(),
        columns,
        shows_ids: table.shows_ids,
        ..StoredTable::default()
    }
}

impl BriefPlan {
    /// Plans some work over a catalog that has only shapes. Given a signature, the plan is generic if it can be. `None` if
    /// the work needs stages.
    ///
    /// # Errors
    /// What the catalog lacks, or what is wrong.
    pub fn new(
        work: &Work,
        catalog: &Catalog,
        signature: Option<&[(Type, bool)]>,
    ) -> Result<Option<Self>, Unprepared> {
        let plan = || {
            let Some(own) = Self::of(bind(work, catalog)?) else { return Ok(None) };
            let generic = signature.and_then(|types| Self::of(bind_generic(work, catalog, types)?));
            let is_alike =
                |plan: &Self| plan.columns == own.columns && plan.warnings == own.warnings;
            Ok(Some(generic.filter(is_alike).map_or(own, |plan| Self { is_generic: true, ..plan })))
        };
        fuel::run(Budget::NEW, plan).map_err(|why| SqlError::new(why.to_string(), None))?
    }

    fn of((mut plan, found): (Logical, Findings)) -> Option<Self> {
        for output in &mut plan.outputs {
            optimize_as_written(&mut output.relation, &mut plan.scalars).ok()?;
        }
        let (dataflow, scalars) = (lower_for_one_task(&mut plan).ok()?, &plan.scalars);
        let is_known = |node| scalars.columns_of([node]).is_empty();
        let mut scans = KeyScan::all(&plan, &is_known, |nodes| {
            Expressions::new(scalars, &Vec::from_iter(nodes), &[])
        });
        let mut inputs = Vec::from_iter(plan.tables.iter().enumerate().map(|(at, table)| {
            let keys: Option<Vec<_>> =
                scans.extract_if(.., |scan| scan.table == at).map(|scan| scan.key).collect();
            Input {
                name: table.name().to_owned(),
                columns: BTreeSet::new(),
                keys: keys.filter(|keys| !keys.is_empty()),
            }
        }));
        let places = dataflow
            .scans
            .iter()
            .map(|scan| inputs.iter().position(|input| input.name == scan.table));
        let (scanned, mut open): (Vec<_>, _) = (places.collect::<Option<_>>()?, Vec::new());
        for fragment in &dataflow.fragments {
            let Sends::Lines(operator, _) = &fragment.sends else { return None };
            open.push(operator);
        }
        let mut bytes = 256 * scalars.program.nodes.len() + scalars.program.literals.len();
        while let Some(operator) = open.pop() {
            bytes += 1_024 + 128 * operator.fields.len();
            if let Does::Stored { scan, columns } = &operator.does {
                inputs[scanned[*scan]].columns.extend(columns);
            }
            open.extend(BriefRun::takes(&operator.does).then(|| operator.inputs())?);
        }
        let selected = plan.outputs.last()?.select.iter();
        let columns = selected.map(|(name, id)| (name.clone(), scalars.column_type(*id))).collect();
        let warnings = scalars.program.remarks.warnings.clone();
        Some(Self { dataflow, inputs, scanned, found, columns, warnings, is_generic: false, bytes })
    }

    /// Runs it over tables that have its shapes. `read` gets the keys of each table on which the outcome depends.
    ///
    /// # Errors
    /// If it has made nothing.
    pub fn run<'p>(
        &'p self,
        (work, parameters): (&Work, &Parameters),
        (tables, block): (&BTreeMap<&str, &StoredTable>, OpenBlock<'_>),
        read: &mut BTreeMap<&'p str, Keys>,
        space: &Space<'_>,
    ) -> Result<Made, Halt> {
        let mut rows = vec![Chunk::default(); self.inputs.len()];
        // The tables that are read whole have the keys of the others.
        for is_by_key in [false, true] {
            for (at, input) in self
                .inputs
                .iter()
                .enumerate()
                .filter(|(_, input)| input.keys.is_some() == is_by_key)
            {
                let lookup = Lookup {
                    table: tables.get(&*input.name).ok_or(Halt::Declined)?,
                    columns: &input.columns,
                    block,
                };
                let keys = read.entry(&input.name).or_insert(Keys::All);
                match &input.keys {
                    None => rows[at] = lookup.all()?,
                    Some(scans) => {
                        let of_scan = |key: &Vec<_>| {
                            key.iter().map(|values| chunk_of(values, parameters, &rows)).collect()
                        };
                        (rows[at], *keys) = lookup
                            .by_keys(&scans.iter().map(of_scan).collect::<Result<Vec<_>, _>>()?)?;
                    }
                }
            }
        }
        let scanned = &Vec::from_iter(self.scanned.iter().map(|at| &rows[*at]));
        self.compute(work, &BriefRun { parameters, scanned, space })
    }

    fn compute(&self, work: &Work, run: &BriefRun<'_>) -> Result<Made, Halt> {
        let mut packed = Vec::new();
        for fragment in &self.dataflow.fragments {
            let Sends::Lines(operator, lines) = &fragment.sends else { return Err(Halt::Declined) };
            let sorted = lines.sort(&mut |emit| run.run(operator, emit), run.space)?;
            let Some(packing) = &lines.packing else {
                return Ok(Made::Rows(lines.report(sorted, run.space)?));
            };
            packed.push(lines.pack(packing, sorted, run.space).map_err(|error| match error {
                FinalError::Rows(_) => Halt::Refused(error),
                _ => Halt::Declined,
            })?);
        }
        let Work::Write(write) = work else { return Err(Halt::Declined) };
        Ok(Made::Parts(
            Written::of(write, &self.found, &packed).into(),
            crate::blocks::blocks_of(write, packed),
        ))
    }
}

/// A chunk whose cells are these values.
fn chunk_of(
    values: &Values<Expressions>,
    parameters: &Parameters,
    inputs: &[Chunk],
) -> Result<Chunk, FinalError> {
    let listed = match values {
        Values::Stored { table, column } => return Ok(inputs[*table].pick(&[*column])),
        Values::Listed(listed) => listed.with_values(parameters),
    };
    let mut row = Chunk::default();
    project((&[], &listed), &Chunk { rows: 1, vectors: Vec::new() }, &mut |made| {
        row = made;
        Ok(())
    })
    .map(|()| row)
}
