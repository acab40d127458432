//! Computes a query in this process, in ways that must all give the same bytes.

use std::error::Error;
use std::sync::Arc;

use cortado_engine::blocks::Blocks;
use cortado_engine::sql::{self, Catalog, FileTable, Optimizer, Query, StoredTable, Target, Work};
use cortado_engine::{MemoryScratch, Outcome, Recompute};
use cortado_protocol::JobId;
use cortado_protocol::job::TableFiles;
use cortado_types::Dialect;

use super::select::spelled;
use super::tables::{COLUMNS, NAMES, NULL, Tables};
use crate::support::{DURABILITY, Random, cut};

/// How a query is computed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Way {
    /// From stored tables, and not from files.
    stored: bool,
    /// The rows of each file, as the catalog says.
    estimates: [u64; NAMES.len()],
    optimizer: Optimizer,
    batch_bytes: usize,
    /// Operators spill beyond so many bytes.
    memory: Option<usize>,
}

impl Way {
    pub(super) const PLAIN: Self = Self {
        stored: false,
        estimates: [10; 3],
        optimizer: Optimizer::V1,
        batch_bytes: 1 << 20,
        memory: None,
    };

    pub(super) fn of_seed(seed: u64) -> Self {
        let random = &mut Random(seed.rotate_left(32));
        Self {
            stored: random.chance(30),
            estimates: NAMES.map(|_| 1_000u64.pow(random.below(4) as u32)),
            batch_bytes: 1 << (5 + random.below(6)),
            memory: random.chance(50).then(|| 1 << (6 + random.below(9))),
            optimizer: if random.chance(70) { Optimizer::V3 } else { Optimizer::V1 },
        }
    }
}

/// The result file of a query, or why there is none.
pub(super) fn result(
    text: &str,
    tables: &Tables,
    way: Way,
    dialect: Dialect,
) -> Result<Vec<u8>, Box<dyn Error>> {
    let mut job = Job { tables, way, catalog: Catalog::default(), local: Blocks::default() };
    (job.catalog.settings.dialect, job.catalog.optimizer) = (dialect, way.optimizer);
    for (name, rows) in NAMES.iter().zip(way.estimates) {
        let file = FileTable {
            pattern: format!("{name}.csv"),
            options: toml::Table::from_iter([("null".to_owned(), vec![NULL].into())]),
            columns: COLUMNS.map(|(name, _, ty)| (name.to_owned(), ty.into())).to_vec(),
            rows,
        };
        job.catalog.files.insert(file.pattern.clone(), file);
    }
    for name in NAMES.iter().filter(|name| way.stored && text.contains(&format!("@{name}"))) {
        job.load(name)?;
    }
    let text =
        spelled(
            text,
            false,
            |name| if way.stored { name.to_owned() } else { format!("'{name}.csv'") },
        );
    let outcome =
        job.run("sql", &Work::Reports(vec![("result.csv".to_owned(), Query::new(text))]))?;
    Ok(outcome.reports[0].load().unwrap().bytes.to_vec())
}

struct Job<'a> {
    tables: &'a Tables,
    way: Way,
    catalog: Catalog,
    local: Blocks,
}

impl Job<'_> {
    fn id(&self) -> JobId {
        JobId((self.catalog.stored.len() as u8 + 1).into())
    }

    fn load(&mut self, name: &str) -> Result<(), Box<dyn Error>> {
        let target = Target { name: name.to_owned(), ..Target::default() };
        let outcome =
            self.run(name, &Work::Load(target, Query::new(format!("select * from '{name}.csv'"))))?;
        let table = StoredTable::parse(&outcome.reports[0].load().unwrap().bytes).unwrap();
        self.local.extend(outcome.blocks);
        self.catalog.stored.insert(name.to_owned(), table);
        Ok(())
    }

    fn run(&self, name: &str, work: &Work) -> Result<Outcome, Box<dyn Error>> {
        let plan = sql::prepare(name, work, &self.catalog)?.plan;
        let files = NAMES
            .iter()
            .enumerate()
            .map(|(at, name)| (format!("{name}.csv"), self.tables.csv(at).into_bytes()));
        let files: Vec<_> = files.collect();
        let dataset = plan
            .tables()
            .iter()
            .map(|table| files.iter().filter(|(name, _)| table.matches(name)).cloned().collect());
        let (mut spec, batches) =
            cut(&plan, Recompute::SLOTS as u8, &dataset.collect(), self.way.batch_bytes);
        spec.job = self.id();
        if spec.tables.is_empty() {
            spec.tables.push(TableFiles::none());
        }
        let mut recompute = Recompute::new(&plan, &spec).unwrap().reading(self.local.clone());
        if let Some(memory) = self.way.memory {
            recompute = recompute.within(memory, Arc::new(MemoryScratch::new(usize::MAX)));
        }
        for (header, payload) in &batches {
            recompute.add(header, payload)?;
        }
        Ok(recompute.run(DURABILITY)?)
    }
}
