//! The client's end of a connection.

use std::path::Path;

use cortado_protocol::frame::Channel;
use cortado_sdk::Error;

use super::line::{Arrived, Line};
use crate::messages::{ToClient, ToNode};
use crate::results::csv::Csv;
use crate::script::Script;

/// The stream to a session in a node.
pub(super) struct ClientEnd {
    /// `None` after a message was sent in part.
    line: Option<Line>,
    /// The last script that the node has got.
    pub(super) script: Option<Script>,
    /// Whether the node has taken over what an earlier session has kept.
    pub(super) has_kept: bool,
    message: Vec<u8>,
    rows: Arrived,
}

impl ClientEnd {
    pub(super) fn new(channel: Box<dyn Channel>) -> Self {
        let (script, has_kept, message, rows) = Default::default();
        Self { line: Some(Line(channel)), script, has_kept, message, rows }
    }

    /// Returns whether the node may get it.
    pub(super) async fn send(&mut self, message: &ToNode) -> bool {
        let Some(mut line) = self.line.take() else { return false };
        let is_sent = line.send(message).await.is_ok();
        self.line = is_sent.then_some(line);
        is_sent
    }

    /// The next message with the rows before it, many of which are in `folder`; `None` once the node is gone. Dropping the
    /// future loses nothing.
    pub(super) async fn receive(
        &mut self,
        folder: &Path,
    ) -> Result<Option<(ToClient, Vec<Csv>)>, Error> {
        while let Some(line) = &mut self.line
            && let Some(piece) = line.receive().await
        {
            if piece.is_rows {
                self.rows.add(piece, folder)?;
                continue;
            }
            self.message.extend_from_slice(&piece.bytes);
            if piece.is_last {
                let message = serde_json::from_slice(&std::mem::take(&mut self.message));
                let rows = std::mem::take(&mut self.rows.whole);
                return Ok(Some((message.map_err(|_| Error::unexpected())?, rows)));
            }
        }
        Ok(None)
    }
}
