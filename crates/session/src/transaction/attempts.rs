//! Decides whether a transaction runs again after a conflict. From the third attempt on it reserves its tables, so that
//! short ones can't starve it.

use cortado_sdk::Error;
use tokio::time::Instant;

use super::Transaction;

/// The attempts without a reservation.
const OPTIMISTIC: usize = 2;
/// So many attempts are made however long they take.
const ATTEMPTS: usize = 5;

/// The attempts of one transaction.
pub(crate) struct Attempts {
    made: usize,
    began: Instant,
    may_reserve: bool,
}

impl Attempts {
    pub(crate) fn new(may_reserve: bool) -> Self {
        Self { made: 0, began: Instant::now(), may_reserve }
    }

    pub(crate) const fn is_first(&self) -> bool {
        self.made == 0
    }

    /// Ends an attempt. Returns whether another one follows.
    pub(crate) async fn again(
        &mut self,
        txn: &mut Transaction,
        error: Option<&Error>,
    ) -> Result<bool, Error> {
        let touched = txn.end();
        let Some(remote) = txn.cluster() else { return Ok(false) };
        self.made += 1;
        let has_time = self.made < ATTEMPTS || self.began.elapsed() < remote.port.patience();
        if !(has_time && error.is_some_and(Error::is_stale)) {
            // A reservation also ends by itself.
            let _ = remote.catalog.reserve(Vec::new()).await;
            return Ok(false);
        }
        if self.may_reserve && self.made >= OPTIMISTIC {
            remote.catalog.reserve(touched).await?;
        }
        Ok(true)
    }
}
