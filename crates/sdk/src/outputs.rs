//! Reads the rows that a stream publishes.

use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::stream::{Cursor, Row, RowPages, StreamRequest, StreamResponse};
use cortado_protocol::{JobId, frame};
use cortado_report::object_of;
use serde_json::{Map, Value};

use crate::{Error, Requests};

/// Rows of an output.
pub struct Rows {
    /// The rows.
    pub rows: Vec<Row>,
    /// The reader's position after them.
    pub cursor: Cursor,
    /// Whether no more will come.
    pub ended: bool,
    /// Output batches after the cursor that are retired.
    pub gone: u64,
}

/// The rows of an output after a cursor; there may be more than are returned.
///
/// # Errors
/// [`Error::NotFound`] if there is no such output; otherwise like [`Requests::ask`].
pub async fn rows(
    cluster: &dyn Requests,
    job: JobId,
    output: &str,
    mut after: Cursor,
) -> Result<Rows, Error> {
    let (mut pages, mut all_gone) = (RowPages::default(), 0);
    loop {
        let request = StreamRequest::Rows { output: output.to_owned(), after };
        let (answer, tail) = cluster.ask(ClientRequest::Stream(job, request)).await?;
        let ClientResponse::Stream(StreamResponse::Rows { ended, cursor, gone }) = answer else {
            return Err(Error::unexpected());
        };
        let unread = |error| Error::unreachable(format!("a node's rows can't be read: {error}"));
        pages.add(frame::from_postcard(&tail).map_err(unread)?, &cursor);
        all_gone += gone;
        if pages.is_whole() {
            return Ok(Rows { rows: pages.take(), cursor, ended, gone: all_gone });
        }
        after = cursor;
    }
}

/// All present rows of an output, as JSON objects, in the order of their cursors.
///
/// # Errors
/// Like [`rows`].
pub async fn all_rows(
    cluster: &dyn Requests,
    job: JobId,
    output: &str,
) -> Result<Vec<Map<String, Value>>, Error> {
    let (mut all, mut cursor) = (Vec::new(), Cursor::default());
    loop {
        let answer = rows(cluster, job, output, cursor.clone()).await?;
        all.extend(answer.rows.iter().filter_map(object_of));
        if answer.cursor == cursor {
            return Ok(all);
        }
        cursor = answer.cursor;
    }
}
