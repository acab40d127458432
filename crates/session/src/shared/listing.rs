//! The list of the catalog that some callers see. A round fetches only what has changed.

use std::sync::{Arc, Mutex};

use cortado_protocol::JobId;
use cortado_protocol::catalog::{CatalogRequest, Object, ObjectKind, RIGHTS};
use cortado_protocol::client::ClientResponse;
use cortado_sdk::Error;

use super::rounds::Rounds;
use crate::lock::lock;
use crate::tables::Listed;

/// Most contents that a list asks for.
const WANTED: usize = 32;

/// The latest list of the catalog, and the rounds in which statements confirm it.
#[derive(Default)]
pub struct Listing {
    rounds: Rounds<Listed>,
    /// The objects whose contents a list has lacked.
    wanted: Mutex<Vec<JobId>>,
    /// The last list, and what it was asked for.
    last: Mutex<Option<(Listed, CatalogRequest)>>,
}

impl Listing {
    /// A listing with a bug that the simulator has to find.
    #[doc(hidden)]
    #[must_use]
    pub fn joining_earlier_rounds() -> Self {
        Self { rounds: Rounds::closing_late(), ..Self::default() }
    }

    /// That of its last list.
    pub(crate) fn version(&self) -> Option<u64> {
        lock(&self.last).as_ref().map(|(listed, _)| listed.version)
    }

    /// A list with all that was committed before this call. See
    /// [`Rounds::join`].
    ///
    /// # Errors
    /// That of `ask`, or if its answer is no list.
    pub async fn list<E: From<Error>, F: Future<Output = Result<ClientResponse, E>>>(
        &self,
        patience: impl Future<Output = ()>,
        ask: impl FnOnce(CatalogRequest) -> F,
    ) -> Result<Listed, E> {
        let read = async {
            let wanted = lock(&self.wanted).clone();
            self.read(wanted, false, ask).await
        };
        self.rounds.join(patience, read).await
    }

    /// A list with the content of an object. The next lists have that, too.
    pub(crate) async fn list_with<F: Future<Output = Result<ClientResponse, Error>>>(
        &self,
        object: JobId,
        ask: impl FnOnce(CatalogRequest) -> F,
    ) -> Result<Listed, Error> {
        let wanted = {
            let mut wanted = lock(&self.wanted);
            wanted.retain(|other| *other != object);
            wanted.push(object);
            let beyond = wanted.len().saturating_sub(WANTED);
            wanted.drain(..beyond);
            wanted.clone()
        };
        self.read(wanted, false, ask).await
    }

    /// The list of one node, which may lack the latest commits.
    pub(crate) async fn list_lagging<F: Future<Output = Result<ClientResponse, Error>>>(
        &self,
        ask: impl FnOnce(CatalogRequest) -> F,
    ) -> Result<Listed, Error> {
        let wanted = lock(&self.wanted).clone();
        self.read(wanted, true, ask).await
    }

    async fn read<E: From<Error>, F: Future<Output = Result<ClientResponse, E>>>(
        &self,
        wanted: Vec<JobId>,
        may_lag: bool,
        ask: impl FnOnce(CatalogRequest) -> F,
    ) -> Result<Listed, E> {
        let request =
            |known, may_lag| CatalogRequest::Read { wanted: wanted.clone(), known, may_lag };
        let last = lock(&self.last)
            .as_ref()
            .filter(|(_, asked)| *asked == request(None, false))
            .map(|(listed, _)| listed.clone());
        let listed = match ask(request(last.as_ref().map(|listed| listed.version), may_lag)).await?
        {
            ClientResponse::Accepted => return Ok(last.ok_or_else(Error::unexpected)?),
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
            _ => return Err(Error::unexpected().into()),
        };
        *lock(&self.last) =
            (!listed.is_provisional).then(|| (listed.clone(), request(None, false)));
        Ok(listed)
    }
}
