//! A collection of metrics at one moment, by name and labels.

use std::collections::BTreeMap;
use std::fmt::Error;
use std::time::Duration;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

/// Labels of a figure.
type Labels = Vec<(&'static str, String)>;

/// The values of one figure.
#[derive(Clone, Debug)]
enum Values {
    /// Values, and whether they are counters.
    Plain(Vec<(Labels, f64)>, bool),
    /// Times.
    Histograms(Vec<(Labels, Histogram)>),
}

/// Times by class: upper bounds in seconds with their counts, and the sum.
#[derive(Clone, Debug)]
struct Histogram(Vec<(f64, u64)>, f64);

/// Metrics at one moment, by name and labels.
#[derive(Clone, Debug, Default)]
pub struct Sheet(BTreeMap<&'static str, (&'static str, Values)>);

impl Sheet {
    fn put(
        &mut self,
        name: &'static str,
        help: &'static str,
        labels: Labels,
        value: Value,
        grows: bool,
    ) {
        let new = || (help, Values::Plain(Vec::new(), grows));
        if let Values::Plain(all, _) = &mut self.0.entry(name).or_insert_with(new).1 {
            all.push((labels, value.0));
        }
    }

    /// A figure without labels.
    pub fn one(&mut self, name: &'static str, help: &'static str, value: impl Into<Value>) {
        self.set(name, help, &[], value);
    }

    /// One of several values of a figure.
    pub fn set(
        &mut self,
        name: &'static str,
        help: &'static str,
        labels: &[(&'static str, String)],
        value: impl Into<Value>,
    ) {
        self.put(name, help, labels.to_vec(), value.into(), false);
    }

    /// One of several counts that only grow.
    pub fn count(
        &mut self,
        name: &'static str,
        help: &'static str,
        labels: &[(&'static str, String)],
        value: impl Into<Value>,
    ) {
        self.put(name, help, labels.to_vec(), value.into(), true);
    }

    /// One of several histograms of times: upper bounds in seconds, the count of each class and of longer
    /// times, and the sum.
    pub fn histogram(
        &mut self,
        name: &'static str,
        help: &'static str,
        labels: &[(&'static str, String)],
        bounds: &[f64],
        counts: &[u64],
        sum: Duration,
    ) {
        let bounds = bounds.iter().copied().chain([f64::INFINITY]);
        let buckets = bounds.zip(counts.iter().copied()).collect();
        let one = (labels.to_vec(), Histogram(buckets, sum.as_secs_f64()));
        let new = || (help, Values::Histograms(Vec::new()));
        if let Values::Histograms(all) = &mut self.0.entry(name).or_insert_with(new).1 {
            all.push(one);
        }
    }

    /// The metrics as a registry.
    pub(crate) fn registry(&self, prefix: &str) -> Registry {
        let mut registry = Registry::with_prefix(prefix);
        registry.register_collector(Box::new(self.clone()));
        registry
    }
}

/// A figure's value.
pub struct Value(f64);

impl From<u64> for Value {
    fn from(value: u64) -> Self {
        Self(value as f64)
    }
}

impl From<bool> for Value {
    fn from(value: bool) -> Self {
        Self(f64::from(u8::from(value)))
    }
}

impl From<f64> for Value {
    fn from(value: f64) -> Self {
        Self(value)
    }
}

impl Collector for Sheet {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), Error> {
        for (name, (help, values)) in &self.0 {
            match values {
                Values::Plain(all, grows) => {
                    let kind = if *grows { MetricType::Counter } else { MetricType::Gauge };
                    let mut metric = encoder.encode_descriptor(name, help, None, kind)?;
                    for (labels, value) in all {
                        let one = metric.encode_family(labels)?;
                        match grows {
                            true => ConstCounter::new(*value).encode(one)?,
                            false => ConstGauge::new(*value).encode(one)?,
                        }
                    }
                }
                Values::Histograms(all) => {
                    let kind = MetricType::Histogram;
                    let mut metric = encoder.encode_descriptor(name, help, None, kind)?;
                    for (labels, Histogram(buckets, sum)) in all {
                        let count = buckets.iter().map(|(_, count)| count).sum();
                        let write = |mut one: MetricEncoder<'_>| {
                            one.encode_histogram::<NoLabelSet>(*sum, count, buckets, None)
                        };
                        // The encoder writes no empty labels.
                        write(metric.encode_family(labels)?)?;
                    }
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::prometheus_text;

    use super::*;

    #[test]
    fn histograms_of_one_name_have_their_labels_and_count_what_is_beyond_the_bounds() {
        let mut sheet = Sheet::default();
        let labels = |name: &str| [("stream", name.to_owned())];
        let sum = Duration::from_millis(2_500);
        sheet.histogram("close_seconds", "Times", &labels("a"), &[0.5, 1.0], &[1, 0, 1], sum);
        sheet.histogram(
            "close_seconds",
            "Times",
            &labels("b"),
            &[0.5, 1.0],
            &[0; 3],
            Duration::ZERO,
        );
        sheet.histogram("sync_seconds", "Times", &[], &[0.5], &[2, 3], sum);
        let mut text = String::new();
        prometheus_text::encode(&mut text, &sheet.registry("cortado")).unwrap();
        for line in [
            "cortado_close_seconds_bucket{stream=\"a\",le=\"0.5\"} 1",
            "cortado_close_seconds_bucket{stream=\"a\",le=\"1\"} 1",
            "cortado_close_seconds_bucket{stream=\"a\",le=\"+Inf\"} 2",
            "cortado_close_seconds_sum{stream=\"a\"} 2.5",
            "cortado_close_seconds_count{stream=\"b\"} 0",
            "cortado_sync_seconds_bucket{le=\"+Inf\"} 5",
            "cortado_sync_seconds_count 5",
        ] {
            assert!(text.lines().any(|found| found == line), "no {line} in {text}");
        }
        assert_eq!(text.matches("# TYPE cortado_close_seconds histogram").count(), 1, "{text}");
    }
}
