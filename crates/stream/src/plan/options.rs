//! The options of `[stream]` that `ALTER STREAM` has changed. A schema set has them, beside its columns.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use super::{Columns, StreamPlan, parse_span, span_text};

/// The options that can change, beside the quota.
pub(crate) const CHANGING: [&str; 7] =
    ["retention", "retention_bytes", "horizon", "lateness", "idle", "seal", "future"];
/// The value that takes a limit away.
pub(crate) const UNLIMITED: &str = "forever";

/// See the module's description. Spans are milliseconds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Options {
    /// Each horizon that it was given, with the time of the first event that has it. So all copies of an event have the
    /// same one, whenever they arrive.
    #[serde(default)]
    pub(crate) horizons: Vec<(i64, i64)>,
    pub(crate) changed: Table,

    #[serde(skip)]
    pub(super) future_ms: Option<i64>,
}

impl Options {
    /// Reads the spans that each batch needs.
    pub(super) fn checked(mut self) -> Result<Self, String> {
        if let Some(key) = self.changed.keys().find(|key| !CHANGING.contains(&key.as_str())) {
            return Err(format!(
                "the option '{key}' can't change; quota_bytes, {} can",
                CHANGING.join(", ")
            ));
        }
        let span = |key| self.changed.get(key).and_then(Value::as_str).map(parse_span).transpose();
        self.future_ms = span("future")?;
        if self.horizons.iter().any(|(_, ms)| !(0..1 << 44).contains(ms)) {
            return Err("'horizon' is too long".to_owned());
        }
        Ok(self)
    }

    /// Changes the keys of a table `[stream]`.
    pub(crate) fn apply(&self, stream: &mut Table) {
        stream.extend(self.changed.clone());
        stream.retain(|key, value| {
            !key.starts_with("retention") || value.as_str() != Some(UNLIMITED)
        });
    }
}

impl StreamPlan {
    /// The plan with the options that are in force with some columns. Its panes stay, since views are stored by them.
    ///
    /// # Errors
    /// A sentence that says why the options do not fit together.
    pub fn with_options(&self, columns: &Columns) -> Result<Self, String> {
        let Some(options) = columns.options() else { return Ok(self.clone()) };
        let (text, rules) = &self.0.source;
        let mut plan: Table = text.parse().map_err(|_| "the plan is no TOML")?;
        if let Some(Value::Table(stream)) = plan.get_mut("stream") {
            stream.insert("pane".to_owned(), span_text(self.pane_ms()).into());
            stream.insert("horizon".to_owned(), span_text(self.horizon_ms()).into());
            options.apply(stream);
        }
        let mut changed =
            Self::parse_under(&plan.to_string(), *rules).map_err(|error| error.message)?;
        if let Some(checked) = Arc::get_mut(&mut changed.0) {
            checked.coarse_ms = Some(self.coarse_pane_ms());
            checked.longest_horizon_ms = self
                .horizon_ms()
                .max(options.horizons.iter().map(|(_, ms)| *ms).max().unwrap_or(0));
        }
        Ok(changed)
    }
}
