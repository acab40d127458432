//! Advisory locks. Each is a reservation in the catalog that lasts while its node renews it.

use std::collections::BTreeMap;

use cortado_engine::sql::SqlState;
use cortado_protocol::catalog::{Access, Footprint};
use cortado_protocol::{JobId, client_key};
use cortado_sdk::Error;
use tokio::task::JoinSet;

use super::catalog::CatalogClient;

/// Most locks of a session.
const LOCKS: usize = 8;

/// The locks of a session by their keys: how often it has each, and the task that ends if the lock is lost.
#[derive(Default)]
pub(crate) struct AdvisoryLocks(BTreeMap<u64, (u64, JoinSet<()>, Option<CatalogClient>)>);

impl AdvisoryLocks {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether it has got the lock. Each name has its own keys, and a session without a cluster has no rival.
    pub(crate) async fn lock(
        &mut self,
        key: u64,
        owner: &str,
        mut catalog: Option<CatalogClient>,
        waits: bool,
    ) -> Result<bool, Error> {
        if let Some((count, ..)) = self.0.get_mut(&key) {
            *count += 1;
            return Ok(true);
        }
        if self.0.len() >= LOCKS {
            return Err(Error::coded(
                SqlState::LIMIT,
                format!("a session has at most {LOCKS} advisory locks; unlock some"),
            ));
        }
        let mut renewal = JoinSet::new();
        if let Some(catalog) = &mut catalog {
            let keys: Footprint =
                [(JobId(client_key(owner).into()), Access::exclusive([key].into_iter().collect()))]
                    .into();
            if !catalog.hold(&keys, waits).await? {
                catalog.free().await;
                return Ok(false);
            }
            renewal.spawn(catalog.helper().keep_holding(keys));
        }
        self.0.insert(key, (1, renewal, catalog));
        Ok(true)
    }

    /// Gives one hold of a key up, or all of all keys. Returns whether it had any.
    pub(crate) async fn unlock(&mut self, key: Option<u64>) -> bool {
        let had = key.is_none_or(|key| self.0.contains_key(&key));
        let is_over = |own: &u64, (count, ..): &mut (u64, _, _)| {
            *count -= u64::from(key == Some(*own));
            key.is_none() || *count == 0
        };
        for (_, (_, mut renewal, catalog)) in Vec::from_iter(self.0.extract_if(.., is_over)) {
            renewal.shutdown().await;
            if let Some(mut catalog) = catalog {
                catalog.free().await;
            }
        }
        had
    }

    /// Fails once if a lock is lost.
    pub(crate) fn check(&mut self) -> Result<(), Error> {
        let before = self.0.len();
        self.0.retain(|_, (_, renewal, _)| renewal.try_join_next().is_none());
        let message = "the session has lost an advisory lock, since its node could not reach the catalog; take the lock again";
        if self.0.len() == before {
            Ok(())
        } else {
            Err(Error::Conflict(SqlState::LOCKED.with(message)))
        }
    }
}
