//! Checks the rights of callers to jobs and streams, with the [grants](super::grants) of this node's replica.

use std::sync::Arc;

use cortado_catalog::State;
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Name, NameId, Transaction};
use cortado_protocol::client::ClientError;
use cortado_protocol::rights::{Caller, Right, Role};
use cortado_rights::{Access, Kind, Principal, Rights, Target};

use super::Facts;
use super::grants::Need;

/// A stream and its materialized views, as the catalog lists them.
fn listed(state: &State, job: JobId) -> Option<(&Name, Vec<&Name>)> {
    let views = state.names_of(job).filter(|name| name.id.view.is_some() && name.state.has_data());
    Some((state.name(NameId::of(job))?, views.collect()))
}

impl Facts {
    /// The grants in this node's replica.
    pub(crate) fn grants(&self) -> Result<Arc<Rights>, ClientError> {
        self.grants.read(&self.catalog)
    }

    /// Checks a right to a job with a keeper. A stream's owner and grants decide what a client may do with it.
    ///
    /// # Errors
    /// A sentence that names what the caller lacks; or that this node has no replica yet.
    pub fn check_right(
        &self,
        caller: &Caller,
        (job, keeper): (JobId, &str),
        (right, need): (Right, Need<'_>),
    ) -> Result<(), ClientError> {
        if caller.role != Role::Client {
            return caller.may_with(right, keeper);
        }
        let grants = self.grants()?;
        match self.catalog.state().and_then(|state| listed(state, job)) {
            Some((stream, views)) => {
                need.check(&Access::new(grants, Principal::of(caller.clone())), stream, &views)
            }
            None => caller.may_with(right, keeper),
        }
    }

    /// Checks that a client owns all streams whose events a transaction changes.
    pub(crate) fn check_commit(
        &self,
        caller: &Caller,
        transaction: &Transaction,
    ) -> Result<(), ClientError> {
        // The catalog itself refuses the streams of other keepers.
        let check = |job| self.check_right(caller, (job, &caller.name), (Right::Change, Need::Own));
        transaction.appended().try_for_each(check)
    }

    /// The owner of a stream with this keeper.
    #[must_use]
    pub fn owner_of(&self, stream: JobId, keeper: &str) -> String {
        let target = Target { kind: Kind::Stream, id: stream, name: "", keeper };
        self.grants()
            .map_or_else(|_| keeper.to_owned(), |grants| grants.owner_of(target).to_owned())
    }
}
