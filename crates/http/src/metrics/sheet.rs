//! A collection of metrics at one moment, by name and labels.

use std::collections::BTreeMap;
use std::fmt::Error;
use std::time::Duration;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric, NoLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

/// The name and the value of a label.
type Label<'v> = (&'static str, &'v str);
type Labels = Vec<(&'static str, String)>;

/// One value of a figure. All of them are of one kind.
#[derive(Debug)]
enum Sample {
    Gauge(f64),
    Counter(f64),
    /// Times by class: upper bounds in seconds with their counts, and the sum.
    Histogram(Vec<(f64, u64)>, f64),
}

/// Metrics at one moment: by name, the help and the values with their labels.
#[derive(Debug, Default)]
pub struct Sheet(BTreeMap<String, (String, Vec<(Labels, Sample)>)>);

impl Sheet {
    fn put(&mut self, name: &str, help: &str, labels: &[Label<'_>], sample: Sample) {
        let labels = labels.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        let (_, samples) = self.0.entry(name.into()).or_insert_with(|| (help.into(), Vec::new()));
        samples.push((labels, sample));
    }

    /// A figure without labels.
    pub fn one(&mut self, name: &str, help: &str, value: impl Into<Value>) {
        self.set(name, help, &[], value);
    }

    /// One of several values of a figure.
    pub fn set(&mut self, name: &str, help: &str, labels: &[Label<'_>], value: impl Into<Value>) {
        self.put(name, help, labels, Sample::Gauge(value.into().0));
    }

    /// One of several counts that only grow.
    pub fn count(&mut self, name: &str, help: &str, labels: &[Label<'_>], value: impl Into<Value>) {
        self.put(name, help, labels, Sample::Counter(value.into().0));
    }

    /// One of several histograms of times: upper bounds in seconds, the count of each class and of longer
    /// times, and the sum.
    pub fn histogram(
        &mut self,
        name: &str,
        help: &str,
        labels: &[Label<'_>],
        bounds: &[f64],
        counts: &[u64],
        sum: Duration,
    ) {
        let bounds = bounds.iter().copied().chain([f64::INFINITY]);
        let buckets = bounds.zip(counts.iter().copied()).collect();
        self.put(name, help, labels, Sample::Histogram(buckets, sum.as_secs_f64()));
    }

    /// The metrics as a registry.
    pub(crate) fn registry(self, prefix: &str) -> Registry {
        let mut registry = Registry::with_prefix(prefix);
        registry.register_collector(Box::new(self));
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

impl From<usize> for Value {
    fn from(value: usize) -> Self {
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
        for (name, (help, samples)) in &self.0 {
            let kind = match samples.first() {
                Some((_, Sample::Counter(_))) => MetricType::Counter,
                Some((_, Sample::Histogram(..))) => MetricType::Histogram,
                _ => MetricType::Gauge,
            };
            let mut metric = encoder.encode_descriptor(name, help, None, kind)?;
            for (labels, sample) in samples {
                let mut one = metric.encode_family(labels)?;
                match sample {
                    Sample::Gauge(value) => ConstGauge::new(*value).encode(one)?,
                    Sample::Counter(value) => ConstCounter::new(*value).encode(one)?,
                    Sample::Histogram(buckets, sum) => {
                        let count = buckets.iter().map(|(_, count)| count).sum();
                        one.encode_histogram::<NoLabelSet>(*sum, count, buckets, None)?;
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
        let labels = |name| [("stream", name)];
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
