//! Where the statements of a command or of the library run.

use std::collections::BTreeSet;
use std::sync::Arc;

use cortado_protocol::job::JobStatus;
use cortado_session::connection::{Connection, Preferences};
use cortado_session::{Answer, Listener, Options, Script, Session};

use super::port::{connect, session_here};
use crate::{Cluster, Error};

/// Its methods are those of [`Session`].
pub(crate) enum Backend {
    Node(Box<Connection>),
    /// Without a cluster.
    Here(Box<Session>, Preferences),
}

impl Backend {
    pub(crate) fn new(cluster: Option<Arc<Cluster>>, options: Options) -> Self {
        match cluster {
            Some(cluster) => Self::Node(connect(cluster, options).into()),
            None => Self::Here(session_here(options).into(), Preferences::default()),
        }
    }

    pub(crate) fn preferences(&mut self) -> &mut Preferences {
        match self {
            Self::Node(connection) => &mut connection.preferences,
            Self::Here(_, preferences) => preferences,
        }
    }

    pub(crate) async fn execute(
        &mut self,
        script: &Script,
        at: usize,
        listener: &dyn Listener,
    ) -> Result<Answer, Error> {
        match self {
            Self::Node(connection) => connection.execute(script, at, listener).await,
            Self::Here(session, preferences) => {
                session.prefer(preferences)?;
                session.execute(script, at, listener).await
            }
        }
    }

    pub(crate) async fn cancel(&mut self) -> Result<Option<JobStatus>, Error> {
        match self {
            Self::Node(connection) => connection.cancel().await,
            Self::Here(session, _) => session.cancel().await,
        }
    }

    pub(crate) async fn names(&mut self) -> Result<BTreeSet<String>, Error> {
        match self {
            Self::Node(connection) => connection.names().await,
            Self::Here(session, _) => session.names().await,
        }
    }

    pub(crate) async fn loss_of(
        &mut self,
        script: &Script,
        at: usize,
    ) -> Result<Option<String>, Error> {
        match self {
            Self::Node(connection) => connection.loss_of(script, at).await,
            Self::Here(session, _) => session.loss_of(script, at).await,
        }
    }

    pub(crate) fn is_in_transaction(&self) -> bool {
        match self {
            Self::Node(connection) => connection.is_in_transaction(),
            Self::Here(session, _) => session.is_in_transaction(),
        }
    }

    pub(crate) fn fail_transaction(&mut self) {
        match self {
            Self::Node(connection) => connection.fail_transaction(),
            Self::Here(session, _) => session.fail_transaction(),
        }
    }
}
