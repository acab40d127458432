//! Reads the rows that a stream publishes.

use cortado_protocol::stream::{Cursor, Row, RowPages, StreamRequest, StreamResponse};
use cortado_protocol::{JobId, frame};
use cortado_report::object_of;
use serde_json::{Map, Value};

use crate::requests::ask_stream;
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
        let (answer, tail) = ask_stream(cluster, job, request).await?;
        let StreamResponse::Rows { ended, cursor, gone } = answer else {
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

/// Visits the present rows of an output after a cursor, page by page. Returns the position behind them.
///
/// # Errors
/// Like [`rows`].
pub async fn each_page(
    cluster: &dyn Requests,
    job: JobId,
    output: &str,
    mut cursor: Cursor,
    visit: &mut (dyn FnMut(&Rows) + Send),
) -> Result<Cursor, Error> {
    loop {
        let page = rows(cluster, job, output, cursor.clone()).await?;
        visit(&page);
        if page.cursor == cursor {
            return Ok(cursor);
        }
        cursor = page.cursor;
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
    let mut all = Vec::new();
    let mut add = |page: &Rows| all.extend(page.rows.iter().filter_map(object_of));
    each_page(cluster, job, output, Cursor::default(), &mut add).await?;
    Ok(all)
}
