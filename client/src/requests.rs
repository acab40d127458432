//! A cluster for the code that the client shares with the nodes' HTTP server.

use std::borrow::Borrow;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::Rules;
use cortado_protocol::client::{ClientRequest, ClientResponse, ClusterView};
use cortado_protocol::rights::Caller;
use cortado_sdk::{Reply, Requests};

use crate::{Cluster, Error, rules};

/// Sends requests through a borrowed or a shared [`Cluster`].
pub(crate) struct Through<C>(pub(crate) C);

impl<C: Borrow<Cluster> + Send + Sync> Requests for Through<C> {
    fn ask(&self, request: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)> {
        reply(async move { self.0.borrow().request(&request).await })
    }

    fn terms(&self) -> Reply<'_, (ClusterView, Rules)> {
        reply(rules::for_new_work(self.0.borrow()))
    }

    fn caller(&self) -> &Caller {
        self.0.borrow().caller()
    }

    fn patience(&self) -> Duration {
        self.0.borrow().patience()
    }
}

/// The same call, with the errors of a session.
pub(crate) fn reply<'a, T>(
    call: impl Future<Output = Result<T, Error>> + Send + 'a,
) -> Reply<'a, T> {
    use cortado_sdk::Error as To;
    Box::pin(async {
        call.await.map_err(|error| match error {
            Error::BadInput(why) => To::BadInput(why),
            Error::NotFound(why) => To::NotFound(why),
            Error::Ended(why) => To::Ended(why),
            Error::Unreachable(why) => To::Unreachable(why),
            Error::Io { action, path, source } => To::Io { action, path, source },
            other => To::Incomplete(other.to_string()),
        })
    })
}
