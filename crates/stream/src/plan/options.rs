//! The options of `[stream]` that `ALTER STREAM` has changed. A schema set has them, beside its columns.

use cortado_engine::CompileError;
use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use super::span::parse_span;

/// The options that can change, beside the quota.
pub(crate) const CHANGING: [&str; 7] =
    ["retention", "retention_bytes", "horizon", "lateness", "idle", "seal", "future"];
/// The value that takes a limit away.
pub(crate) const UNLIMITED: &str = "forever";

/// The changed options of a stream. Spans are milliseconds.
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

/// The error for an option that is not one of [`CHANGING`].
pub(crate) fn unchangeable(key: &str) -> CompileError {
    format!("the option '{key}' can't change; quota_bytes, {} can", CHANGING.join(", ")).into()
}

impl Options {
    /// Reads the spans that each batch needs.
    pub(super) fn checked(mut self) -> Result<Self, CompileError> {
        if let Some(key) = self.changed.keys().find(|key| !CHANGING.contains(&key.as_str())) {
            return Err(unchangeable(key));
        }
        let span = |key| self.changed.get(key).and_then(Value::as_str).map(parse_span).transpose();
        self.future_ms = span("future")?;
        if self.horizons.iter().any(|(_, ms)| !(0..1 << 44).contains(ms)) {
            return Err("'horizon' is too long".into());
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
