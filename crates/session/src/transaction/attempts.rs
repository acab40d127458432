//! Decides whether a transaction runs again after a conflict. One that has lost reserves its keys, and so waits for its
//! turn. One that needs whole tables or streams holds up more, and first tries once more without.

use cortado_protocol::catalog::Keys;
use cortado_sdk::Error;
use tokio::time::Instant;

use super::Transaction;

/// Most attempts without a reservation.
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
        let is_stale = error.is_some_and(Error::is_stale);
        let ended = txn.catalog.take().filter(|_| is_stale && self.may_reserve);
        txn.end();
        let Some(remote) = txn.cluster() else { return Ok(false) };
        let refused = remote.catalog.refused.take();
        self.made += 1;
        let has_time = self.made < ATTEMPTS || self.began.elapsed() < remote.port.patience();
        if !(has_time && is_stale) {
            remote.catalog.free().await;
            return Ok(false);
        }
        let Some(ended) = ended else { return Ok(true) };
        let is_by_key = refused.as_ref().is_some_and(|keys| {
            keys.values().all(|access| access.read != Keys::All || access.written == Keys::NONE)
        });
        if is_by_key || self.made >= OPTIMISTIC {
            let keys = refused.unwrap_or_else(|| ended.footprint());
            remote.catalog.reserve_keys(keys, ended.version()).await?;
        }
        Ok(true)
    }
}
