//! The list of the catalog that some callers see. A round fetches it only if it has changed.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use cortado_protocol::JobId;
use cortado_protocol::catalog::{CatalogRequest, Name, Object, Objects};
use cortado_protocol::client::ClientResponse;
use cortado_sdk::Error;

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
    pub objects: Arc<BTreeMap<JobId, Object>>,
    /// Its streams and their views.
    pub names: Arc<[Name]>,
    /// See [`Objects::is_provisional`].
    pub is_provisional: bool,
}

impl From<Objects> for Listed {
    fn from(Objects { version, objects, names, is_provisional }: Objects) -> Self {
        let objects = Arc::new(objects.into_iter().map(|object| (object.id, object)).collect());
        Self { version, objects, names: names.into(), is_provisional }
    }
}

impl Listed {
    /// About how much memory it takes.
    pub(crate) fn bytes(&self) -> usize {
        let contents = self.objects.values().flat_map(|object| &object.content);
        let of_contents = contents.map(|content| {
            content.definition.len()
                + size_of_val(&content.parts[..])
                + size_of_val(&content.loads[..])
        });
        256 * (self.objects.len() + self.names.len()) + of_contents.sum::<usize>()
    }
}

/// The latest list of the catalog, and the rounds in which statements confirm it.
#[derive(Default)]
pub struct Listing {
    rounds: Rounds<Option<Listed>>,
    /// The objects whose contents a list has lacked.
    wanted: Mutex<Vec<JobId>>,
    /// The last list, and what it was asked for.
    last: Mutex<Option<(Listed, Vec<JobId>)>>,
}

impl Listing {
    /// A listing with a bug that the simulator has to find.
    #[doc(hidden)]
    #[must_use]
    pub fn joining_earlier_rounds() -> Self {
        Self { rounds: Rounds::closing_late(), ..Self::default() }
    }

    /// A list with all that was committed before this call; `None` from a node that knows of no catalog. See
    /// [`Rounds::join`].
    ///
    /// # Errors
    /// That of `ask`, or if its answer is no list.
    pub async fn list<E: From<Error>, F: Future<Output = Result<ClientResponse, E>>>(
        &self,
        patience: impl Future<Output = ()>,
        ask: impl FnOnce(CatalogRequest) -> F,
    ) -> Result<Option<Listed>, E> {
        let read = async {
            let wanted = lock(&self.wanted).clone();
            self.read(wanted, ask).await
        };
        self.rounds.join(patience, read).await
    }

    /// A list with the content of an object. The next lists have that, too.
    pub(crate) async fn list_with<F: Future<Output = Result<ClientResponse, Error>>>(
        &self,
        object: JobId,
        ask: impl FnOnce(CatalogRequest) -> F,
    ) -> Result<Option<Listed>, Error> {
        let wanted = {
            let mut wanted = lock(&self.wanted);
            wanted.retain(|other| *other != object);
            wanted.push(object);
            let beyond = wanted.len().saturating_sub(WANTED);
            wanted.drain(..beyond);
            wanted.clone()
        };
        self.read(wanted, ask).await
    }

    async fn read<E: From<Error>, F: Future<Output = Result<ClientResponse, E>>>(
        &self,
        wanted: Vec<JobId>,
        ask: impl FnOnce(CatalogRequest) -> F,
    ) -> Result<Option<Listed>, E> {
        let last = lock(&self.last)
            .as_ref()
            .filter(|(_, asked)| *asked == wanted)
            .map(|(listed, _)| listed.clone());
        let known = last.as_ref().map(|listed| listed.version);
        match ask(CatalogRequest::List { wanted: wanted.clone(), known }).await? {
            ClientResponse::Accepted if last.is_some() => Ok(last),
            ClientResponse::Objects(None) => Ok(None),
            ClientResponse::Objects(Some(objects)) => {
                let listed = Listed::from(objects);
                *lock(&self.last) = (!listed.is_provisional).then(|| (listed.clone(), wanted));
                Ok(Some(listed))
            }
            _ => Err(Error::unexpected().into()),
        }
    }
}
