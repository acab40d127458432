//! What a backup and a restore need of the catalog.

use cortado_protocol::catalog::{Name, Object, ObjectKind, Stripes};
use cortado_protocol::part::PartId;

use super::Session;
use crate::error::Error;

/// About the most bytes of one commit.
const COMMIT_BYTES: usize = 1 << 20;

impl Session {
    /// The objects of one version of the catalog without their contents, and its streams and views. The parts of that
    /// version stay until the next call.
    ///
    /// # Errors
    /// If the catalog has not begun; otherwise like [`Requests::ask`](crate::Requests::ask).
    pub async fn pin(&mut self) -> Result<(Vec<Object>, Vec<Name>), Error> {
        self.backend.end();
        self.begin_statement();
        self.backend.require_catalog().await?;
        let objects = self
            .backend
            .transaction()
            .await?
            .objects()
            .map(|of| Object { content: None, ..of.clone() })
            .collect();
        Ok((objects, self.backend.streams().await?.1.names.to_vec()))
    }

    /// An object of that version with its content, in which all loads are parts.
    ///
    /// # Errors
    /// With the code of a failed serialization if it has changed since.
    pub async fn export(&mut self, object: &Object) -> Result<Object, Error> {
        match object.kind {
            ObjectKind::Table => Ok(self.backend.table(object.id, Stripes::NONE).await?.object()),
            ObjectKind::View | ObjectKind::Snapshot => {
                self.backend.object(object.id, Stripes::NONE).await
            }
        }
    }

    /// An id for a part or an object that [`Session::import`] is going to commit.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub async fn new_id(&mut self) -> Result<PartId, Error> {
        self.backend.new_id().await
    }

    /// Creates objects whose parts are stored, in as few commits as they fit. Snapshots come last.
    ///
    /// # Errors
    /// With the code of a failed serialization if a name is taken, or if the lease has ended.
    pub async fn import(&mut self, mut objects: Vec<Object>) -> Result<(), Error> {
        objects.sort_by_key(|of| of.kind == ObjectKind::Snapshot);
        let mut bytes = 0;
        for object in objects {
            bytes += 256 + object.content.as_ref().map_or(0, |content| content.bytes());
            self.backend.transaction().await?.put(object);
            if bytes >= COMMIT_BYTES {
                self.backend.commit().await?;
                self.backend.renew();
                bytes = 0;
            }
        }
        self.backend.commit().await?;
        self.backend.end();
        Ok(())
    }
}
