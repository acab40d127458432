//! Compares the wall clock of this process with the [time of the cluster](cortado_protocol::time).

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use cortado_engine::sql::SqlState;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::time::{ClusterTime, TOLERANCE_MS};
use tokio::time::Instant;

use crate::ambient::Reading;
use crate::{Error, Requests};

/// For so long, an answer about the cluster's time confirms readings.
const TRUST_FOR: Duration = Duration::from_secs(1);

/// What the members' clocks show.
///
/// # Errors
/// Like [`Requests::ask`].
pub async fn cluster_time(cluster: &dyn Requests) -> Result<ClusterTime, Error> {
    match cluster.ask(ClientRequest::Time).await? {
        (ClientResponse::Time(time), _) => Ok(time),
        _ => Err(Error::unexpected()),
    }
}

/// Keeps a process from storing the times of a clock that is far from an agreeing majority.
#[derive(Debug, Default)]
pub struct ClockCheck {
    /// The last time on which a majority has agreed.
    agreed: Mutex<Option<Reading>>,
}

impl ClockCheck {
    /// Checks an earlier reading of this process's clock, and the present one.
    ///
    /// # Errors
    /// [`Error::Unreachable`] if one of them is wrong; otherwise like [`Requests::ask`].
    pub async fn check(&self, cluster: &dyn Requests, earlier: Reading) -> Result<(), Error> {
        let present = Reading::now();
        // How far the first wrong reading is ahead, in milliseconds.
        let error_by = |agreed: Reading| {
            let now = Instant::now();
            let ahead = |own: Reading| i128::from(own.ms_at(now)) - i128::from(agreed.ms_at(now));
            [earlier, present].map(ahead).into_iter().find(|ms| ms.abs() > i128::from(TOLERANCE_MS))
        };
        let last = *self.agreed.lock().unwrap_or_else(PoisonError::into_inner);
        if last.is_some_and(|last| last.at.elapsed() < TRUST_FOR && error_by(last).is_none()) {
            return Ok(());
        }
        let Some(agreed_ms) = cluster_time(cluster).await?.agreed_ms else { return Ok(()) };
        let agreed = Reading { shown: Duration::from_millis(agreed_ms), at: Instant::now() };
        *self.agreed.lock().unwrap_or_else(PoisonError::into_inner) = Some(agreed);
        let Some(ahead_ms) = error_by(agreed) else { return Ok(()) };
        let (seconds, side) =
            (ahead_ms.abs() / 1_000, if ahead_ms > 0 { "ahead of" } else { "behind" });
        Err(Error::Unreachable(SqlState::STARTING.with(format!(
            "this node's clock was {seconds} s {side} those of most nodes, so nothing was stored: use another node, or set the clock right"
        ))))
    }
}
