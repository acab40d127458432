//! The one moment of a snapshot or a backup, also for posts: no table and no outbox changes while it takes its cuts. So it
//! has a row if it has the event that followed it, and the other way round.
//!
//! A second list proves that. If it differs from the first one, the next attempt reserves the tables and streams.

use cortado_protocol::catalog::{CatalogRequest, Lease, ObjectKind};
use cortado_sdk::Error;

use super::Transaction;

impl Transaction {
    /// Begins anew, with a version whose parts stay. [`Transaction::end_standstill`] has to follow.
    pub(crate) async fn begin_standstill(&mut self) -> Result<(), Error> {
        self.end();
        if self.is_restless {
            let (streams, access) = (self.streams().await?.1.with_data(), self.access().await?);
            let tables = self.catalog().await?.objects().filter(|object| {
                object.kind == ObjectKind::Table && access.keeps((*object).into())
            });
            let all = tables
                .map(|table| table.id)
                .chain(streams.iter().map(|stream| stream.job()))
                .collect();
            self.remote()?.catalog.reserve(all).await?;
            self.end();
        }
        self.begin_statement();
        self.catalog().await.map(drop)
    }

    /// Takes the lease of its version now, so that a snapshot can list parts that are merged before its commit.
    pub(crate) async fn take_lease(&mut self) -> Result<(), Error> {
        let version = self.confirmed_version().await?;
        let client = &self.remote()?.catalog;
        client.ask(CatalogRequest::Hold(Lease { version, session: client.session })).await?;
        self.catalog().await?.note_lease();
        Ok(())
    }

    /// Lets commits go on. Returns whether the cuts that were taken meanwhile have the moment of its version.
    pub(crate) async fn end_standstill(&mut self) -> Result<bool, Error> {
        let client = &mut self.remote()?.catalog;
        let later = client.list().await;
        // A reservation also ends by itself.
        let _ = client.reserve(Vec::new()).await;
        let access = self.access().await?;
        let is_same = self.catalog().await?.is_same(&later?, |target| access.holds(target));
        self.is_restless |= !is_same;
        Ok(is_same)
    }
}
