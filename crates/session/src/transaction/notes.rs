//! The notes about changes of definitions, grants and tokens: those that wait in the catalog, and the table that has the others.

use cortado_protocol::catalog::{CHANGES, CatalogRequest, Keys, Note, NotePage};
use cortado_protocol::client::ClientResponse;
use cortado_sdk::Error;

use super::Transaction;
use crate::tables::Table;

impl Transaction {
    /// The notes of its version that no table has, each with its own version.
    pub(crate) async fn waiting_notes(&mut self) -> Result<Vec<(u64, Note)>, Error> {
        let (version, mut all) = (self.catalog().await?.version(), Vec::new());
        while self.remote.is_some() {
            let NotePage { notes, moved_at } = self.notes_from(all.len()).await?;
            if moved_at > version {
                return Err(Error::stale());
            }
            let count = all.len();
            all.extend(notes.into_iter().take_while(|(own, _)| *own <= version));
            if all.len() == count {
                break;
            }
        }
        Ok(all)
    }

    /// Some of the waiting notes as they are now, without so many of the first.
    pub(crate) async fn notes_from(&mut self, from: usize) -> Result<NotePage, Error> {
        match self.remote()?.catalog.ask(CatalogRequest::Notes(from as u32)).await? {
            ClientResponse::Notes(page) => Ok(page),
            _ => Err(Error::unexpected()),
        }
    }

    /// The table with the other notes, if there are any.
    pub(crate) async fn moved_notes(&mut self) -> Result<Option<Table>, Error> {
        let found = self.catalog().await?.named(CHANGES.1).find(|table| table.owner == CHANGES.0);
        match found.map(|table| table.id) {
            Some(id) => self.table(id, &Keys::NONE).await.map(Some),
            None => Ok(None),
        }
    }
}
