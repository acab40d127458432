//! Keeps the metrics that were read, so that only new ones have to be read.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use cortado_protocol::JobId;
use cortado_protocol::stream::Cursor;
use cortado_session::lock;
use serde_json::{Map, Value};

/// Time without a request after which metrics are dropped.
const IDLE: Duration = Duration::from_secs(300);

/// The metrics of a stream.
#[derive(Default)]
pub(crate) struct Rollup {
    /// The position up to which they were read.
    pub(crate) cursor: Cursor,
    /// The last revision of each.
    pub(crate) rows: Vec<Map<String, Value>>,
}

/// The metrics of a stream, for one at a time.
type Shared = Arc<tokio::sync::Mutex<Rollup>>;

/// The metrics of streams.
#[derive(Default)]
pub(crate) struct Rollups(Mutex<BTreeMap<JobId, (Instant, Shared)>>);

impl Rollups {
    pub(crate) fn of(&self, job: JobId) -> Shared {
        let mut all = lock(&self.0);
        all.retain(|_, (used, _)| used.elapsed() < IDLE);
        let (used, known) = all.entry(job).or_insert_with(|| (Instant::now(), Arc::default()));
        *used = Instant::now();
        Arc::clone(known)
    }
}
