//! A response's body that another thread writes, no faster than the caller reads.

use std::io::{self, Write};
use std::sync::Arc;

use axum::body::Body;
use bytes::Bytes;
use futures_util::stream;
use tokio::runtime::Handle;
use tokio::sync::mpsc;

use super::permits::RequestPermit;

/// Most bytes of a piece.
pub(super) const PIECE_BYTES: usize = 64 << 10;
/// Pieces that wait for the connection.
const AHEAD: usize = 2;
/// What a writer is reckoned to hold while it waits, beside its row. That also bounds the threads that wait.
const WAITING_BYTES: usize = 4 << 20;

/// Writes a body. Unless [`Pipe::finish`] is called, the connection breaks, so that a part can't be taken for all.
pub(super) struct Pipe {
    pieces: mpsc::Sender<Option<Bytes>>,
    permit: Arc<RequestPermit>,
}

impl Pipe {
    pub(super) fn open(permit: Arc<RequestPermit>) -> (Self, Body) {
        let (sender, pieces) = mpsc::channel(AHEAD);
        let pieces = stream::try_unfold(pieces, |mut pieces| async {
            let piece: Option<Bytes> = pieces.recv().await.ok_or(io::ErrorKind::UnexpectedEof)?;
            io::Result::Ok(piece.map(|piece| (piece, pieces)))
        });
        (Self { pieces: sender, permit }, Body::from_stream(pieces))
    }

    /// Ends the body as a complete one.
    pub(super) fn finish(self) {
        // The caller may be gone.
        let _ = self.send(None, 0);
    }

    fn send(&self, piece: Option<Bytes>, row_bytes: usize) -> io::Result<()> {
        let sent =
            self.permit.wait_for_client(WAITING_BYTES + 2 * row_bytes, self.pieces.send(piece));
        Handle::current().block_on(sent).map_err(|_| io::ErrorKind::BrokenPipe.into())
    }
}

impl Write for Pipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let piece = &bytes[..bytes.len().min(PIECE_BYTES)];
        self.send(Some(Bytes::copy_from_slice(piece)), bytes.len()).map(|()| piece.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use http_body_util::BodyExt;

    use super::*;
    use crate::sql::permits::Permits;

    #[test]
    fn a_body_that_is_not_finished_is_an_error() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let _entered = runtime.enter();
        let read = |end: fn(Pipe)| {
            let (mut pipe, body) = Pipe::open(
                Arc::new(Permits::default()).idle(crate::sql::permits::Account::of("ci")).into(),
            );
            pipe.write_all(b"1\n").unwrap();
            end(pipe);
            body.collect().now_or_never().unwrap().map(|all| all.to_bytes())
        };
        assert_eq!(read(Pipe::finish).unwrap(), "1\n");
        assert!(read(drop).is_err());
    }
}
