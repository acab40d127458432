//! The panes and the horizon of a stream with columns. A pane is the span of event time for which a view keeps one
//! partial state of each row.

use super::parts::Window;
use super::span::{DAY_MS, HOUR_MS, span_ms};

use cortado_engine::CompileError;

/// The lengths that panes get unless the plan names one. Each divides those before it.
const LENGTHS_MS: [i64; 12] =
    [DAY_MS, 6 * HOUR_MS, HOUR_MS, 900_000, 300_000, 60_000, 15_000, 5_000, 1_000, 500, 100, 10];

/// The only kind of windows of a stream with columns. `step_ms` is how much time is to be retired at once.
pub(super) fn pane(asked: Option<&str>, step_ms: Option<i64>) -> Result<Window, CompileError> {
    let every_ms = match asked {
        Some(text) => span_ms(text, 1)?,
        None => coarse_ms(1, step_ms).min(HOUR_MS),
    };
    if HOUR_MS % every_ms != 0 {
        return Err("'pane' has to divide an hour, as 1h, 5m and 1s do".into());
    }
    let (output, stats) = (String::new(), String::new());
    Ok(Window { output, every_ms, group_by: Vec::new(), stats, ids: false })
}

/// The longest usual multiple of a pane that fits a step of the retention.
pub(super) fn coarse_ms(pane_ms: i64, step_ms: Option<i64>) -> i64 {
    let fits = |ms: &i64| ms % pane_ms == 0 && step_ms.is_none_or(|step| *ms <= step);
    LENGTHS_MS.into_iter().find(fits).unwrap_or(pane_ms)
}

pub(super) fn horizon_ms(
    asked_ms: Option<i64>,
    retention_ms: Option<i64>,
) -> Result<i64, CompileError> {
    let longest_ms = retention_ms.unwrap_or(i64::MAX);
    match asked_ms {
        Some(asked_ms) if asked_ms > longest_ms => {
            Err("'horizon' is longer than 'retention': shorten it, or keep events longer".into())
        }
        _ => Ok(asked_ms.unwrap_or(DAY_MS.min(longest_ms))),
    }
}
