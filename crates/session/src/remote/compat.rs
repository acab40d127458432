//! Drops a table in a cluster whose catalog has not begun.

use cortado_protocol::catalog::Object;
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::Error;
use crate::listener::{Event, Listener};
use crate::requests::{self, Requests};

/// Requests under way at the same time.
const AT_ONCE: usize = 8;

/// Deletes the head of a table, and then its other loads.
pub(crate) async fn drop_table(
    cluster: &dyn Requests,
    table: &Object,
    listener: &dyn Listener,
) -> Result<(), Error> {
    requests::delete(cluster, table.id, table.exists).await?;
    let content = table.content.clone().unwrap_or_default();
    let done = content.loads.iter().skip(1).map(|load| (*load, true));
    let loads = Vec::from_iter(done.chain(content.other_loads.iter().map(|load| (*load, false))));
    let deleted =
        stream::iter(loads).map(|(load, has_ended)| requests::delete(cluster, load, has_ended));
    if let Err(error) = deleted.buffer_unordered(AT_ONCE).try_collect::<()>().await {
        listener
            .tell(Event::Warning(&format!("some space of the table is freed only later: {error}")));
    }
    Ok(())
}
