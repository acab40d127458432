//! Gathers the dead letters of a stream, as `cortado events dead replay` does.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::client::{ClientRequest, ClientResponse, ErrorKind};
use cortado_protocol::stream::{Cursor, Place, Row, StreamRequest, StreamResponse};
use cortado_protocol::{JobId, frame};
use cortado_sdk::{Error, Requests};
use serde_json::Value;

/// Publishers that send dead letters again have names that begin so.
pub(super) const REPLAY: &str = "dead-replay-";

/// The pause after an error.
const PAUSE: Duration = Duration::from_millis(200);
const OUTPUTS: [&str; 2] = ["deadletter.validation", "deadletter.processing"];

/// The events of the dead letters of a stream, as they were sent.
pub(super) async fn gather(cluster: &dyn Requests, job: JobId) -> Result<Vec<String>, Error> {
    let mut letters = Letters::default();
    while let Some(request) = letters.request() {
        let (response, tail) = match cluster.ask(ClientRequest::Stream(job, request)).await {
            Ok(answer) => answer,
            Err(error) => {
                tokio::time::sleep(PAUSE).await;
                (ClientResponse::Error(error.into()), Bytes::new())
            }
        };
        letters.take(&response, &tail).map_err(Error::incomplete)?;
    }
    Ok(letters.lines)
}

/// Dead letters, as far as they were read.
#[derive(Default)]
struct Letters {
    /// The output that is read, and how far it was.
    output: usize,
    cursor: Cursor,
    /// Rows to ask for, by their place. Two coordinators may have reported the same event.
    rows: BTreeMap<Place, Value>,
    /// The events, as they were sent.
    lines: Vec<String>,
}

impl Letters {
    /// The next request; `None` if all is known.
    fn request(&self) -> Option<StreamRequest> {
        if let Some(output) = OUTPUTS.get(self.output) {
            let (output, after) = ((*output).to_owned(), self.cursor.clone());
            return Some(StreamRequest::Rows { output, after });
        }
        let (place, row) = self.rows.first_key_value()?;
        let is_row = row.get("webhook").is_some();
        Some(if is_row { StreamRequest::Deliver(*place) } else { StreamRequest::Dead(*place) })
    }

    /// Takes an answer in. After an error the same is asked again, unless a dead letter is not there any more.
    fn take(&mut self, response: &ClientResponse, tail: &Bytes) -> Result<(), String> {
        match response {
            ClientResponse::Stream(StreamResponse::Rows { cursor, .. }) => {
                let rows: Vec<Row> =
                    frame::from_postcard(tail).map_err(|error| error.to_string())?;
                rows.iter().for_each(|row| self.take_row(&row.json));
                if self.cursor == *cursor {
                    (self.output, self.cursor) = (self.output + 1, Cursor::default());
                } else {
                    self.cursor = cursor.clone();
                }
            }
            ClientResponse::Stream(StreamResponse::Dead { .. }) => {
                let Some((place, row)) = self.rows.pop_first() else { return Ok(()) };
                let raw = String::from_utf8_lossy(tail).into_owned();
                if row["raw"] != raw.as_str() {
                    return Err(format!(
                        "the dead letter at {place:?} is {raw}, and its row {row}"
                    ));
                }
                self.lines.push(raw);
            }
            ClientResponse::Stream(StreamResponse::Sending) => drop(self.rows.pop_first()),
            // It is retired, or the node does not have it. Its row has all of it.
            ClientResponse::Error(error)
                if error.kind == ErrorKind::NotFound && self.output == OUTPUTS.len() =>
            {
                let row = self.rows.pop_first().map(|(_, row)| row).unwrap_or_default();
                if row.get("webhook").is_none() {
                    self.lines.extend(row["raw"].as_str().map(str::to_owned));
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// A valid event that is not counted would not be a second time either. What was sent again is still
    /// listed at its first place.
    fn take_row(&mut self, json: &str) {
        let row: Value = serde_json::from_str(json).unwrap_or_default();
        let text = |field: &str| row[field].as_str().unwrap_or_default();
        if row.get("event_id").is_none() && !text("publisher").starts_with(REPLAY) {
            let place = Place::from_text(text("dead_id"));
            self.rows.extend(place.map(|place| (place, row.clone())));
        }
    }
}
