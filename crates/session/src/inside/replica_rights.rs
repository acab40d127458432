//! The streams and the rights in the replica of one node. Reading them needs no majority, and they may lack the latest commits.

use std::sync::{Arc, Mutex};

use cortado_protocol::JobId;
use cortado_protocol::catalog::{CatalogRequest, Listing, Name, RIGHTS};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::rights::Caller;
use cortado_sdk::Error;

use super::Inside;
use crate::lock::lock;
use crate::stream_rights::StreamRights;
use crate::tables::definition_of;
use crate::views::directory::Directory;
use cortado_rights::{Access, Principal, Rights};

/// Reads them. It keeps what it has read last, so that the node answers only with what has changed.
#[derive(Default)]
pub struct ReplicaRights(Mutex<Known>);

#[derive(Clone, Default)]
struct Known {
    version: Option<u64>,
    /// The object with the rights.
    wanted: Vec<JobId>,
    rights: Arc<Rights>,
    names: Arc<[Name]>,
}

impl ReplicaRights {
    /// The streams as a caller has them at a node. `node` has to see all objects.
    ///
    /// # Errors
    /// If the node has no replica, and gets none in time.
    pub async fn read(&self, node: &Inside, caller: &Caller) -> Result<StreamRights, Error> {
        let mut known = lock(&self.0).clone();
        loop {
            let (wanted, version) = (known.wanted.clone(), known.version);
            let read = CatalogRequest::Read { wanted, known: version, may_lag: true };
            let Listing { objects: listed, is_partial, .. } =
                match node.ask(ClientRequest::Catalog(read)).await?.0 {
                    ClientResponse::Listing(listing) => listing,
                    // Nothing has changed, or the catalog has not begun.
                    _ => break,
                };
            match listed.objects.iter().find(|object| object.owner == RIGHTS.0) {
                Some(brief) if brief.content.is_none() && known.wanted != [brief.id] => {
                    known.wanted = vec![brief.id];
                    continue;
                }
                Some(object) => known.rights = Arc::new(definition_of(object)?),
                None if is_partial => {}
                None => known.rights = Arc::default(),
            }
            if !is_partial {
                known.names = listed.names.into();
            }
            known.version = Some(listed.version);
            lock(&self.0).clone_from(&known);
            break;
        }
        let principal = Principal::of(caller.clone());
        Ok(StreamRights::new(Directory::new(Access::new(known.rights, principal), known.names)))
    }
}
