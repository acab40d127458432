//! Stands in for the parts of the engine that run SQL. The engine can't plan a query yet, so no statement gets here.
//! Delete this file when the engine has these names.

use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::{Durability, FinalError, Mapped, Plan, Recompute, Report, Scratch};
use cortado_protocol::JobId;
use cortado_protocol::job::BatchHeader;

#[derive(Clone, Default)]
pub(crate) struct LocalTables {}

impl LocalTables {
    pub(crate) fn insert(&mut self, _: JobId, _: Vec<Bytes>) {}

    pub(crate) fn remove(&mut self, _: JobId) {}
}

pub(crate) struct Outcome {
    pub(crate) reports: Vec<Report>,
    pub(crate) loaded: Vec<Bytes>,
    pub(crate) rows_by_stage: Vec<u64>,
}

fn refused<T>() -> Result<T, FinalError> {
    Err(FinalError::Spec("the engine can't run SQL in one process".to_owned()))
}

pub(crate) trait Computing: Sized {
    const SLOTS: u8 = 1;

    fn within(self, _: usize, _: Arc<dyn Scratch + Send + Sync>) -> Self {
        self
    }

    fn reading(self, _: &LocalTables) -> Self {
        self
    }

    fn add_mapped(&mut self, _: &BatchHeader, _: Mapped) -> Result<(), FinalError> {
        refused()
    }

    fn run(self, _: Durability) -> Result<Outcome, FinalError> {
        refused()
    }
}

impl Computing for Recompute {}

pub(crate) trait Planned {
    fn is_sql(&self) -> bool {
        false
    }

    fn explain(&self) -> Vec<String> {
        Vec::new()
    }
}

impl Planned for Plan {}
