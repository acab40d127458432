//! Which stages a plan has, and which ones each reads.

use cortado_protocol::limits::SLOTS;

use crate::plan::{Plan, Query, Shape};

/// What a stage does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// Reads the batches of its slots, and combines their groups.
    Scan,
    /// Completes the groups of its keys.
    Fold,
    /// Takes the top n of its groups of rows.
    Top,
    /// Does the join with this place in each query, for its keys.
    Join(usize),
    /// Merges sorted lines into the result files. It has one task, at the coordinator.
    Merge,
}

impl Stage {
    /// The name of its kind.
    #[must_use]
    pub const fn kind(self) -> &'static str {
        match self {
            Self::Scan => "scan",
            Self::Fold => "fold",
            Self::Top => "top",
            Self::Join(_) => "join",
            Self::Merge => "merge",
        }
    }
}

impl std::fmt::Display for Stage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Join(at @ 1..) => write!(f, "join {}", at + 1),
            _ => f.write_str(self.kind()),
        }
    }
}

/// Batches that a stage reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// A table of the job itself.
    Upload(usize),
    /// A load of a stored table.
    Load {
        /// The load.
        load: crate::sql::Load,
        /// The key of the table's owner.
        owner: u64,
    },
}

/// The stages of a job. They are numbered from the scan to the merge, and each reads only earlier ones.
#[derive(Clone, Debug)]
pub struct Stages {
    pub(super) plan: Plan,
    pub(super) partitions: usize,
    all: Vec<Stage>,
    /// By stage, the stages that it reads.
    inputs: Vec<Vec<u8>>,
    uploads: Vec<Source>,
    pub(super) float_sums: bool,
}

impl Stages {
    /// The number of the scan.
    pub const SCAN: u8 = 0;

    /// The stages of a job with so many slots.
    #[must_use]
    pub fn new(plan: &Plan, slots: u8) -> Self {
        let paths: Vec<_> = plan.queries().iter().map(|query| path(plan, query)).collect();
        let mut all: Vec<_> =
            paths.iter().flatten().copied().chain([Stage::Scan, Stage::Merge]).collect();
        all.sort_unstable();
        all.dedup();
        let partitions = usize::from(slots).clamp(1, SLOTS);
        let uploads = (0..plan.tables().len()).map(Source::Upload).collect();
        let (plan, inputs) = (plan.clone(), vec![Vec::new(); all.len()]);
        let mut stages = Self { plan, partitions, inputs, all, uploads, float_sums: false };
        for step in paths.iter().flat_map(|path| path.windows(2)) {
            let (from, to) = (stages.number(step[0]), stages.number(step[1]));
            let inputs = &mut stages.inputs[usize::from(to)];
            inputs.push(from);
            inputs.extend(matches!(step[1], Stage::Join(_)).then_some(Self::SCAN));
            inputs.sort_unstable();
            inputs.dedup();
        }
        stages
    }

    /// The number of the merge.
    #[must_use]
    pub fn last(&self) -> u8 {
        (self.all.len() - 1) as u8
    }

    /// The stage with this number.
    #[must_use]
    pub fn get(&self, stage: u8) -> Option<Stage> {
        self.all.get(usize::from(stage)).copied()
    }

    /// The stages that a stage reads.
    #[must_use]
    pub fn inputs(&self, stage: u8) -> &[u8] {
        self.inputs.get(usize::from(stage)).map_or(&[], Vec::as_slice)
    }

    /// The batches that a stage reads.
    #[must_use]
    pub fn reads(&self, stage: u8) -> &[Source] {
        if stage == Self::SCAN { &self.uploads } else { &[] }
    }

    /// Sums in floating point, which loses digits: a fault that the simulator must find.
    #[doc(hidden)]
    #[must_use]
    pub fn with_float_sums(self) -> Self {
        Self { float_sums: true, ..self }
    }

    pub(super) fn number(&self, stage: Stage) -> u8 {
        self.all.partition_point(|other| *other < stage) as u8
    }
}

/// The stages through which the rows of a query go.
pub(super) fn path(plan: &Plan, query: &Query) -> Vec<Stage> {
    let mut path = vec![Stage::Scan];
    path.extend(
        matches!(plan.pipelines()[query.pipeline].shape, Shape::Groups { .. })
            .then_some(Stage::Fold),
    );
    path.extend(query.top.as_ref().map(|_| Stage::Top));
    path.extend((0..query.joins.len()).map(Stage::Join));
    path.push(Stage::Merge);
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_has_only_the_stages_that_its_queries_need() {
        let graph = |text: &str| {
            let stages = Stages::new(&Plan::parse(text).unwrap(), 8);
            let line = |at| format!("{} {:?}", stages.get(at).unwrap(), stages.inputs(at));
            (0..=stages.last()).map(line).collect::<Vec<_>>().join(", ")
        };
        assert_eq!(
            graph(crate::COFFEE),
            "scan [], fold [0], top [1], join [0, 1, 2], join 2 [0, 3], merge [0, 3, 4]"
        );
        let rows = "name = 'x'\n[tables.t]\nfiles = 't.csv'\ncolumns = { a = 'int' }\n[[queries]]\noutput = 'o'\nfrom = 't'";
        assert_eq!(graph(rows), "scan [], merge [0]");
    }
}
