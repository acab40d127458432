//! The list of the catalog that some callers see. A round fetches only what has changed.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use cortado_protocol::JobId;
use cortado_protocol::catalog::{
    CatalogRequest, Name, NameId, NameState, Object, ObjectKind, Objects, RIGHTS,
};
use cortado_protocol::client::ClientResponse;
use cortado_protocol::outbox::OutboxStatus;
use cortado_sdk::Error;

use super::objects::ObjectMap;
use super::rounds::Rounds;
use crate::lock::lock;

/// Most contents that a list asks for.
const WANTED: usize = 32;

/// One version of the catalog. Cloning is cheap.
#[derive(Clone, Debug, Default)]
pub struct Listed {
    /// Its number.
    pub version: u64,
    /// Its tables and plain views.
    pub objects: ObjectMap,
    /// Its streams and their views.
    pub names: Arc<[Name]>,
    /// The outboxes of those streams.
    pub outboxes: Arc<BTreeMap<JobId, OutboxStatus>>,
    /// See [`Objects::is_provisional`].
    pub is_provisional: bool,
    /// Since this version, no name, no plain view and no right has changed.
    pub(crate) defined_at: u64,
}

impl From<Objects> for Listed {
    fn from(Objects { version, objects, names, is_provisional }: Objects) -> Self {
        let objects = objects.into();
        let (names, outboxes) = (names.into(), Arc::default());
        Self { version, objects, names, outboxes, is_provisional, defined_at: version }
    }
}

impl Listed {
    /// About how much memory it takes.
    pub(crate) fn bytes(&self) -> usize {
        self.objects.bytes() + 256 * self.names.len()
    }
}

/// Whether the names of a list have a stream that takes events.
pub(crate) fn is_running(names: &[Name], stream: JobId) -> bool {
    names
        .binary_search_by_key(&NameId::of(stream), |name| name.id)
        .is_ok_and(|at| names[at].state == NameState::Live)
}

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
