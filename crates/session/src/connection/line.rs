//! Cuts messages and rows into frames. A message is JSON, and rows are CSV. The first byte of a frame says which it
//! has, and whether more of it follows.

use std::io::{Read, Write};
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::frame::Channel;
use cortado_sdk::Error;
use serde::Serialize;
use tempfile::NamedTempFile;
use tokio::time::timeout;

use crate::results::csv::Csv;
use crate::results::rows::Rows;
use crate::results::temporary::{self, Charge};

const PIECE_BYTES: u64 = Csv::MEMORY_BYTES;
/// How long the other end may take no frame. A session keeps its turn and its reserved keys meanwhile.
const SILENCE: Duration = Duration::from_secs(60);
const IS_ROWS: u8 = 1;
const IS_LAST: u8 = 2;

/// A part of a message or of rows.
pub(super) struct Piece {
    pub(super) bytes: Bytes,
    pub(super) is_rows: bool,
    pub(super) is_last: bool,
}

/// One end of the stream. After dropping a future that sends, drop it, too.
pub(super) struct Line(pub(super) Box<dyn Channel>);

impl Line {
    pub(super) async fn send(&mut self, message: &(impl Serialize + Sync)) -> Result<(), Error> {
        let json = serde_json::to_vec(message).map_err(|_| Error::unexpected())?;
        self.send_all(0, &json[..], Path::new("")).await
    }

    pub(super) async fn send_rows(&mut self, rows: &Rows) -> Result<(), Error> {
        self.send_all(IS_ROWS, rows.report().open()?, rows.path()).await
    }

    async fn send_all(&mut self, kind: u8, mut all: impl Read, path: &Path) -> Result<(), Error> {
        loop {
            let mut frame = vec![kind];
            let read = all.by_ref().take(PIECE_BYTES).read_to_end(&mut frame);
            let length = read.map_err(|source| Error::io("read", path, source))?;
            let is_last = (length as u64) < PIECE_BYTES;
            frame[0] |= if is_last { IS_LAST } else { 0 };
            if timeout(SILENCE, self.0.send(frame.into())).await != Ok(true) {
                return Err(Error::unreachable("the connection of the session has ended"));
            }
            if is_last {
                return Ok(());
            }
        }
    }

    /// `None` once the other end is gone. Dropping the future loses nothing.
    pub(super) async fn receive(&mut self) -> Option<Piece> {
        let frame = self.0.receive().await?;
        let kind = *frame.first()?;
        let (is_rows, is_last) = (kind & IS_ROWS != 0, kind & IS_LAST != 0);
        Some(Piece { bytes: frame.slice(1..), is_rows, is_last })
    }
}

/// The rows that have arrived before the next message.
#[derive(Default)]
pub(super) struct Arrived {
    pub(super) whole: Vec<Csv>,
    partial: Option<NamedTempFile>,
}

impl Arrived {
    /// Many rows go to a file in `folder`.
    pub(super) fn add(&mut self, piece: Piece, folder: &Path) -> Result<(), Error> {
        let mut file = match self.partial.take() {
            None if piece.is_last => {
                self.whole.push(Csv::Memory(piece.bytes));
                return Ok(());
            }
            None => temporary::file(folder)?,
            Some(file) => file,
        };
        file.write_all(&piece.bytes).map_err(temporary::failed(folder))?;
        match piece.is_last {
            true => self.whole.push(Csv::File(file, Charge::default())),
            false => self.partial = Some(file),
        }
        Ok(())
    }
}
