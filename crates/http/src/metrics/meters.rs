//! Counts and times of the requests over HTTP.

use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};

/// Upper bounds of the classes of the time of statements and posts, in seconds.
const REQUEST: [f64; 14] =
    [0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 5.0, 30.0, 300.0];

type Label = [(&'static str, &'static str); 1];
type Times = Family<Label, Histogram, fn() -> Histogram>;

/// The meters, and the registry that has them all.
pub(crate) struct Meters {
    pub(crate) registry: Registry,
    http: Family<Label, Counter>,
    requests: Times,
}

impl Default for Meters {
    fn default() -> Self {
        let mut registry = Registry::with_prefix("cortado");
        let http = Family::<Label, Counter>::default();
        let help = "Answers over HTTP, by class of their status";
        registry.register("http_answers", help, http.clone());
        let requests: Times = Family::new_with_constructor(|| Histogram::new(REQUEST));
        let help = "Time from a request with SQL or events to the head of its answer";
        registry.register_with_unit("http_request", help, Unit::Seconds, requests.clone());
        Self { registry, http, requests }
    }
}

impl Meters {
    /// A request over HTTP was answered.
    pub(crate) fn http(&self, status: u16) {
        let class = match status {
            0..=399 => "2xx",
            400..=499 => "4xx",
            _ => "5xx",
        };
        self.http.get_or_create(&[("class", class)]).inc();
    }

    /// A request of this kind was answered.
    pub(crate) fn request(&self, kind: &'static str, took: Duration) {
        self.requests.get_or_create(&[("kind", kind)]).observe(took.as_secs_f64());
    }
}
