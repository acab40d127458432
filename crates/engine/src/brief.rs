//! Plans for statements that touch a few rows of tables and views. Such a plan names no parts, and runs without stages: it looks its
//! rows up, and passes them through the operators of one task. A *generic* one also leaves the values of its parameters open,
//! so a statement is planned once.
//!
//! Stages can compute all that it can. So it declines whatever is large or fails, and they say why.

mod halt;
mod lookup;

use std::collections::{BTreeMap, BTreeSet};

use cortado_exec::brief::BriefRun;
use cortado_exec::chunk::{CHUNK_ROWS, Chunk, Emit};
use cortado_exec::dataflow::{Dataflow, Does, Sends};
use cortado_exec::error::FinalError;
use cortado_exec::lower::lower_for_one_task;
use cortado_exec::operators::expressions::Expressions;
use cortado_exec::operators::project::project;
use cortado_exec::spill::{Block, Space};
use cortado_exec::typed_rows::TypedRows;
pub use cortado_expr::Parameters;
use cortado_expr::fuel::{self, Budget};
use cortado_logical::{Logical, StoredColumn, StoredTable, Table, ViewTable};
use cortado_protocol::catalog::Keys;
use cortado_sql::binder::{Findings, bind, bind_generic};
use cortado_sql::optimizer::optimize_as_written;
pub use cortado_sql::values_of;
use cortado_sql::{Catalog, SqlError, Unprepared, Work, convert_values};
use cortado_types::{Field, Settings, Type};

pub use self::halt::Halt;
pub use self::lookup::OpenBlock;
use self::lookup::{Lookup, is_small};
use crate::blocks::{Blocks, Written};
use crate::keys::{KeyScan, Values};
use crate::view::{Ranges, page};

/// A plan over the [shapes](shape_of) of some tables.
pub struct BriefPlan {
    dataflow: Dataflow,
    inputs: Vec<Input>,
    /// By scan, the place of its input, unless it reads a view.
    scanned: Vec<Option<usize>>,
    /// If it reads views: the plan whose conditions name their keys.
    logical: Option<Box<Logical>>,
    /// The parameters that it makes of texts, and the settings for that.
    converted: (Vec<(usize, Type)>, Settings),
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

/// What one run of a plan reads.
pub struct Inputs<'i, 'p> {
    /// See [`BriefPlan::complete`].
    pub parameters: &'i Parameters,
    /// By their keys in the catalog. They have the plan's shapes.
    pub tables: &'i BTreeMap<&'i str, &'i StoredTable>,
    /// Gives their blocks.
    pub block: OpenBlock<'i>,
    /// Gives the pages of a view, with the rows of its [range](BriefPlan::ranges).
    pub pages: &'i dyn Fn(&str) -> Option<&'p [Block]>,
}

/// What a plan has made.
pub enum Made {
    /// The result of a query.
    Rows(TypedRows),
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
    /// Plans some work over a catalog that has only shapes. `generic` is the same work or its [shape](cortado_sql::shape), with
    /// the signature of its parameters: the plan is then generic if it can be. `None` if the work needs stages.
    ///
    /// # Errors
    /// What the catalog lacks, or what is wrong.
    pub fn new(
        work: &Work,
        catalog: &Catalog,
        generic: Option<(&Work, &[(Type, bool)])>,
    ) -> Result<Option<Self>, Unprepared> {
        let plan = || {
            let own = Self::of(bind(work, catalog)?);
            let Some(own) = own.filter(|own| own.ranges(&Parameters::default()).is_some()) else {
                return Ok(None);
            };
            let generic =
                generic.and_then(|(work, types)| Self::of(bind_generic(work, catalog, types)?));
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
        let stored = plan.tables.iter().filter(|table| matches!(table, Table::Stored(_)));
        let mut inputs = Vec::from_iter(stored.enumerate().map(|(at, table)| {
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
        let (scanned, mut open): (Vec<_>, _) = (places.collect(), Vec::new());
        for fragment in &dataflow.fragments {
            let Sends::Lines(operator, _) = &fragment.sends else { return None };
            open.push(operator);
        }
        let mut bytes = 256 * scalars.program.nodes.len() + scalars.program.literals.len();
        while let Some(operator) = open.pop() {
            bytes += 1_024 + 128 * operator.fields.len();
            if let Does::Stored { scan, columns } = &operator.does {
                inputs[scanned[*scan]?].columns.extend(columns);
            }
            open.extend(BriefRun::takes(&operator.does).then(|| operator.inputs())?);
        }
        let selected = plan.outputs.last()?.select.iter();
        let columns = selected.map(|(name, id)| (name.clone(), scalars.column_type(*id))).collect();
        let remarks = &scalars.program.remarks;
        let warnings = remarks.warnings.clone();
        let converted = (remarks.converted.clone(), remarks.settings.clone());
        let logical = (inputs.len() < plan.tables.len()).then(|| Box::new(plan));
        let bytes = if logical.is_some() { 2 * bytes } else { bytes };
        Some(Self {
            dataflow,
            inputs,
            scanned,
            logical,
            converted,
            found,
            columns,
            warnings,
            is_generic: false,
            bytes,
        })
    }

    /// By their places, the digits that tables declare for the columns of its result.
    #[must_use]
    pub const fn digits(&self) -> &BTreeMap<usize, u8> {
        &self.found.digits
    }

    /// Adds the values that it makes of the given ones. `None` if it does not hold for these.
    #[must_use]
    pub fn complete(&self, given: Parameters) -> Option<Parameters> {
        let (converted, settings) = &self.converted;
        if converted.is_empty() { Some(given) } else { convert_values(given, converted, settings) }
    }

    /// What it needs of its views. `None` unless it looks up the rows of each by key.
    #[must_use]
    pub fn ranges(&self, parameters: &Parameters) -> Option<Ranges> {
        let Some(plan) = &self.logical else { return Some(Ranges::default()) };
        let ranges = Ranges::of(plan, &plan.scalars.with_values(parameters));
        let is_by_key =
            |table: &Table| matches!(table, Table::Stored(_)) || ranges.is_by_key(table.name());
        plan.tables.iter().all(is_by_key).then_some(ranges)
    }

    /// Whether it reads tables, and looks up the rows of each by key.
    #[must_use]
    pub fn is_by_key(&self) -> bool {
        !self.inputs.is_empty() && self.inputs.iter().all(|input| input.keys.is_some())
    }

    /// Whether those of some tables that it reads whole are small enough.
    #[must_use]
    pub fn may_take(&self, tables: &BTreeMap<String, StoredTable>) -> bool {
        let whole = self.inputs.iter().filter(|input| input.keys.is_none());
        whole.filter_map(|input| tables.get(&input.name)).all(is_small)
    }

    /// Runs it. `read` gets the keys of each table on which the outcome depends.
    ///
    /// # Errors
    /// If it has made nothing.
    pub fn run<'p>(
        &'p self,
        work: &Work,
        &Inputs { parameters, tables, block, pages }: &Inputs<'_, '_>,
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
        let none = Chunk::default();
        let scanned =
            &Vec::from_iter(self.scanned.iter().map(|at| at.map_or(&none, |at| &rows[at])));
        let view_rows = &|scan: usize, fields: &[Field], emit: Emit<'_>| {
            let name = &self.dataflow.scans[scan].table;
            let missing = || FinalError::Spec(format!("the rows of the view '{name}' are missing"));
            let (view, pages) = self.view(name).zip(pages(name)).ok_or_else(missing)?;
            page::read(pages, &view.columns, &mut |rows| {
                rows.pick(fields)?.emit_by(4 * CHUNK_ROWS, emit)
            })
        };
        self.compute(work, &BriefRun { parameters, scanned, view_rows, space })
    }

    fn view(&self, name: &str) -> Option<&ViewTable> {
        self.logical.as_ref()?.tables.iter().find_map(|table| match table {
            Table::View(view) if view.name == name => Some(view),
            _ => None,
        })
    }

    fn compute(&self, work: &Work, run: &BriefRun<'_>) -> Result<Made, Halt> {
        let mut packed = Vec::new();
        for fragment in &self.dataflow.fragments {
            let Sends::Lines(operator, lines) = &fragment.sends else { return Err(Halt::Declined) };
            let Some(packing) = &lines.packing else {
                return Ok(Made::Rows(run.rows(operator, lines)?));
            };
            let sorted = lines.sort(&mut |emit| run.run(operator, emit), run.space)?;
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
