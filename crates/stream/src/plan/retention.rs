//! How long a stream keeps events and ids.

use super::check::{check_horizon, check_retention, least_retention};
use super::document::StreamTable;
use super::panes;
use super::parts::{AlertRule, Window};
use super::span::{parse_span, span_ms};

use cortado_engine::CompileError;

/// Number of steps in which a time of retention advances.
const STEPS: i64 = 8;
/// The same for a limit of bytes: the last step decides how much is retired at once.
const FINE_STEPS: i64 = 512;

/// The checked limits. Spans are milliseconds.
#[derive(Debug)]
pub(super) struct Retention {
    pub(super) lateness_ms: i64,
    pub(super) horizon_ms: i64,
    pub(super) retention_ms: Option<i64>,
    pub(super) retention_bytes: Option<u64>,
    /// The share of the retention that is retired at once, before it is rounded to windows.
    pub(super) step_ms: Option<i64>,
    /// The shortest time for which windows must be kept.
    pub(super) shortest_ms: i64,
}

impl Retention {
    /// Checks the keys of `[stream]`. A plan without windows has columns, and gets panes that suit its retention.
    pub(super) fn new(
        stream: &StreamTable,
        windows: &mut Vec<Window>,
        alerts: &[AlertRule],
    ) -> Result<Self, CompileError> {
        let has_panes = windows.is_empty();
        let read = |text: &str| if has_panes { parse_span(text) } else { span_ms(text, 0) };
        let span = |text: &Option<String>| text.as_deref().map(read).transpose();
        let (lateness_ms, retention_ms) =
            (span(&stream.lateness)?.unwrap_or(0), span(&stream.retention)?);
        let retention_bytes = stream.retention_bytes;
        let steps = if retention_bytes.is_some() { FINE_STEPS } else { STEPS };
        let step_ms = retention_ms.map(|retention| retention / steps);
        if has_panes {
            windows.push(panes::pane(stream.pane.as_deref(), step_ms)?);
        } else if stream.pane.is_some() {
            return Err("'pane' is for streams with [[columns]]".into());
        }
        let least_ms = least_retention(lateness_ms, (windows, alerts));
        if let Some(retention_ms) = retention_ms {
            check_retention(retention_ms, least_ms)?;
        } else if retention_bytes.is_some() {
            let why = "'retention_bytes' says when less is kept than 'retention': name both";
            return Err(why.into());
        }
        let asked_ms = span(&stream.horizon)?;
        let horizon_ms = if has_panes {
            panes::horizon_ms(asked_ms, retention_ms)?
        } else {
            check_horizon(asked_ms, retention_ms.map(|retention| retention - lateness_ms), windows)?
        };
        let shortest_ms = least_ms.max(lateness_ms.saturating_add(horizon_ms));
        Ok(Self { lateness_ms, horizon_ms, retention_ms, retention_bytes, step_ms, shortest_ms })
    }
}
