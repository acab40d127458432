//! Which stages a job has, and what each reads.

use cortado_exec::dataflow::{Dataflow, Kind, Source, Step};
use cortado_protocol::limits::SLOTS;

use crate::plan::Plan;

/// The name of a stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stage {
    kind: Kind,
    /// How many stages of this kind come before it.
    earlier: u8,
}

impl Stage {
    /// The name of its kind: of what it does first.
    #[must_use]
    pub const fn kind(self) -> &'static str {
        match self.kind {
            Kind::Scan => "scan",
            Kind::Fold => "fold",
            Kind::Top => "top",
            Kind::Window => "window",
            Kind::Join => "join",
            Kind::Merge => "merge",
        }
    }
}

impl std::fmt::Display for Stage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.earlier {
            0 => f.write_str(self.kind()),
            earlier => write!(f, "{} {}", self.kind(), earlier + 1),
        }
    }
}

/// The stages of a job. They are numbered from the scan to the merge, and each reads only earlier ones.
#[derive(Clone, Debug)]
pub struct Stages {
    pub(super) plan: Plan,
    pub(super) partitions: usize,
    pub(super) float_sums: bool,
}

impl Stages {
    /// The stages of a job with so many slots.
    #[must_use]
    pub fn new(plan: &Plan, slots: u8) -> Self {
        Self {
            plan: plan.clone(),
            partitions: usize::from(slots).clamp(1, SLOTS),
            float_sums: false,
        }
    }

    pub(super) fn dataflow(&self) -> &Dataflow {
        self.plan.dataflow()
    }

    fn step(&self, stage: u8) -> Option<&Step> {
        self.dataflow().stages.get(usize::from(stage))
    }

    /// The number of the merge. It has one task, at the coordinator.
    #[must_use]
    pub fn last(&self) -> u8 {
        self.dataflow().stages.len().saturating_sub(1) as u8
    }

    /// The stage with this number.
    #[must_use]
    pub fn get(&self, stage: u8) -> Option<Stage> {
        let kind = self.step(stage)?.kind;
        let earlier =
            self.dataflow().stages[..stage.into()].iter().filter(|step| step.kind == kind);
        Some(Stage { kind, earlier: earlier.count() as u8 })
    }

    /// The stages that a stage reads.
    #[must_use]
    pub fn inputs(&self, stage: u8) -> &[u8] {
        self.step(stage).map_or(&[], |step| &step.inputs)
    }

    /// The batches that a stage reads.
    #[must_use]
    pub fn reads(&self, stage: u8) -> &[Source] {
        self.step(stage).map_or(&[], |step| &step.reads)
    }

    /// Sums in floating point, which loses digits: a fault that the simulator must find.
    #[doc(hidden)]
    #[must_use]
    pub fn with_float_sums(self) -> Self {
        Self { float_sums: true, ..self }
    }

    pub(super) fn name(&self, stage: u8) -> String {
        self.get(stage).map_or_else(String::new, |stage| stage.to_string())
    }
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
            "scan [], fold [0], top [0, 1], join [0, 2], join 2 [0, 3], merge [0, 2, 3, 4]"
        );
        let rows = "name = 'x'\n[tables.t]\nfiles = 't.csv'\ncolumns = { a = 'int' }\n[[queries]]\noutput = 'o'\nfrom = 't'";
        assert_eq!(graph(rows), "scan [], merge [0]");
    }
}
