//! Counts and times for `/metrics`, and the steps of jobs for traces.

use std::time::Duration;

use cortado_protocol::JobId;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};

use crate::telemetry::traces::Traces;

/// Upper bounds of the classes of the time to acknowledge, in seconds.
const ACKNOWLEDGE: [f64; 12] =
    [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 5.0, 30.0];

/// The same of the time of tasks: a task on a batch takes milliseconds, one on a large job minutes.
const TASK: [f64; 12] = [0.001, 0.002, 0.005, 0.02, 0.05, 0.1, 0.5, 1.0, 5.0, 20.0, 60.0, 300.0];

/// Counts by one label, whose values are part of the program.
type Counts = Family<Label, Counter>;
/// Times by one label of that kind.
type Times = Family<Label, Histogram, fn() -> Histogram>;
type Label = [(&'static str, &'static str); 1];

/// Counts of one node.
pub(crate) struct Meters {
    pub(crate) registry: Registry,
    batches: Counts,
    batch_bytes: Counter,
    acknowledge: Histogram,
    tasks: Times,
    /// Receives the steps of jobs.
    pub(crate) traces: Traces,
}

impl Default for Meters {
    fn default() -> Self {
        let mut registry = Registry::with_prefix("cortado");
        let batches = Counts::default();
        let batch_bytes = <Counter>::default();
        let acknowledge = Histogram::new(ACKNOWLEDGE);
        // Exists from the start, so that the first one appears as an increase.
        for outcome in ["durable", "retry", "refused"] {
            drop(batches.get_or_create(&[("outcome", outcome)]));
        }
        let help = "Batches of clients that this node has answered";
        registry.register("batches", help, batches.clone());
        let help = "Size of the batches that are durable";
        registry.register_with_unit("batch_durable", help, Unit::Bytes, batch_bytes.clone());
        let help = "Time from a batch's arrival to its acknowledgement";
        registry.register_with_unit("batch_acknowledge", help, Unit::Seconds, acknowledge.clone());
        let tasks: Times = Family::new_with_constructor(|| Histogram::new(TASK));
        let help = "Time that the workers took for a task, without waiting for a worker";
        registry.register_with_unit("task", help, Unit::Seconds, tasks.clone());
        let traces = Traces::default();
        Self { registry, batches, batch_bytes, acknowledge, tasks, traces }
    }
}

impl Meters {
    /// A batch of this size was answered.
    pub(crate) fn batch(
        &self,
        trace: (JobId, u64),
        outcome: &'static str,
        bytes: usize,
        took: Duration,
    ) {
        self.traces.batch(trace, outcome, bytes, took);
        self.batches.get_or_create(&[("outcome", outcome)]).inc();
        if outcome == "durable" {
            self.batch_bytes.inc_by(bytes as u64);
            self.acknowledge.observe(took.as_secs_f64());
        }
    }

    /// A worker has done a task of this kind.
    pub(crate) fn task(&self, kind: &'static str, took: Duration) {
        self.tasks.get_or_create(&[("task", kind)]).observe(took.as_secs_f64());
    }
}
