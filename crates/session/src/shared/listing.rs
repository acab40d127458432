//! The list of the catalog that some callers see. A round fetches only what has changed.

use std::sync::{Arc, Mutex};

use cortado_protocol::JobId;
use cortado_protocol::catalog::{CatalogRequest, Object, ObjectKind, RIGHTS};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_sdk::{Error, Requests};

use super::rounds::Rounds;
use crate::lock::lock;
use crate::tables::Listed;

/// Most contents that a list asks for.
const WANTED: usize = 32;

/// The latest list of the catalog, and the rounds in which statements confirm it.
#[derive(Default)]
pub(crate) struct Listing {
    pub(crate) rounds: Rounds<Listed>,
    /// The objects whose contents a list has lacked.
    wanted: Mutex<Vec<JobId>>,
    /// The last list, and the contents that it was asked for.
    last: Mutex<Option<(Listed, Vec<JobId>)>>,
}

impl Listing {
    /// A listing with a bug that the simulator has to find.
    pub(crate) fn joining_earlier_rounds() -> Self {
        Self { rounds: Rounds::closing_late(), ..Self::default() }
    }

    /// That of its last list.
    pub(crate) fn version(&self) -> Option<u64> {
        lock(&self.last).as_ref().map(|(listed, _)| listed.version)
    }

    /// Reads the list, and says whether the node has sent one. It has the content of an `object`, as the next lists do. If it
    /// `may_lag`, it is that of one node, which may lack the latest commits.
    pub(crate) async fn read(
        &self,
        cluster: &dyn Requests,
        object: Option<JobId>,
        may_lag: bool,
    ) -> Result<(Listed, bool), Error> {
        let wanted = self.wanted_with(object);
        let last = lock(&self.last)
            .as_ref()
            .filter(|(_, asked)| *asked == wanted)
            .map(|(listed, _)| listed.clone());
        let known = last.as_ref().map(|listed| listed.version);
        let request = CatalogRequest::Read { wanted: wanted.clone(), known, may_lag };
        let listed = match cluster.ask(ClientRequest::Catalog(request)).await?.0 {
            ClientResponse::Accepted => return Ok((last.ok_or_else(Error::unexpected)?, false)),
            ClientResponse::Listing(changes) if changes.is_partial => {
                let mut listed = last.ok_or_else(Error::unexpected)?;
                let defines =
                    |object: &Object| object.kind == ObjectKind::View || object.owner == RIGHTS.0;
                if changes.objects.objects.iter().any(defines) {
                    listed.defined_at = changes.objects.version;
                }
                listed.objects.extend(changes.objects.objects);
                Listed {
                    version: changes.objects.version,
                    outboxes: Arc::new(changes.outboxes),
                    ..listed
                }
            }
            ClientResponse::Listing(listing) => {
                Listed { outboxes: Arc::new(listing.outboxes), ..listing.objects.into() }
            }
            _ => return Err(Error::unexpected()),
        };
        *lock(&self.last) = (!listed.is_provisional).then(|| (listed.clone(), wanted));
        Ok((listed, true))
    }

    fn wanted_with(&self, object: Option<JobId>) -> Vec<JobId> {
        let mut wanted = lock(&self.wanted);
        wanted.retain(|other| Some(*other) != object);
        wanted.extend(object);
        let beyond = wanted.len().saturating_sub(WANTED);
        wanted.drain(..beyond);
        wanted.clone()
    }
}
