//! What a backup and a restore need of the catalog.

use cortado_protocol::catalog::{Name, Object, ObjectKind, Stripes};
use cortado_sdk::Error;

use crate::Transaction;

/// About the most bytes of one commit.
const COMMIT_BYTES: usize = 1 << 20;

/// The objects of one version of the catalog without their contents, and its streams and views. The parts of that
/// version stay until the next call.
pub(crate) async fn pin_version(txn: &mut Transaction) -> Result<(Vec<Object>, Vec<Name>), Error> {
    txn.end();
    txn.begin_statement();
    let objects = txn
        .catalog()
        .await?
        .objects()
        .map(|object| Object { content: None, ..object.clone() })
        .collect();
    Ok((objects, txn.streams().await?.1.names.to_vec()))
}

/// An object of that version with its content, in which all loads are parts.
pub(crate) async fn export_object(txn: &mut Transaction, object: &Object) -> Result<Object, Error> {
    match object.kind {
        ObjectKind::Table => Ok(txn.table(object.id, Stripes::NONE).await?.object()),
        ObjectKind::View | ObjectKind::Snapshot => txn.object(object.id, Stripes::NONE).await,
    }
}

/// Creates objects whose parts are stored, in as few commits as they fit. Snapshots come last.
pub(crate) async fn import_objects(
    txn: &mut Transaction,
    mut objects: Vec<Object>,
) -> Result<(), Error> {
    objects.sort_by_key(|object| object.kind == ObjectKind::Snapshot);
    let mut bytes = 0;
    for object in objects {
        bytes += 256 + object.content.as_ref().map_or(0, |content| content.bytes());
        txn.catalog().await?.put(object);
        if bytes >= COMMIT_BYTES {
            txn.commit().await?;
            txn.renew();
            bytes = 0;
        }
    }
    txn.commit().await?;
    txn.end();
    Ok(())
}
