//! A response's body that another thread writes, no faster than the caller reads.

use std::io::{self, Write};

use axum::body::Body;
use bytes::Bytes;
use futures_util::stream;
use tokio::sync::mpsc;

/// Most bytes of a piece.
pub(super) const PIECE_BYTES: usize = 64 << 10;
/// Pieces that wait for the connection.
const AHEAD: usize = 2;

/// Writes a body. Unless [`Pipe::finish`] is called, the connection breaks, so that a part can't be taken for all.
pub(super) struct Pipe(mpsc::Sender<Option<Bytes>>);

impl Pipe {
    pub(super) fn open() -> (Self, Body) {
        let (sender, pieces) = mpsc::channel(AHEAD);
        let pieces = stream::try_unfold(pieces, |mut pieces| async {
            let piece: Option<Bytes> = pieces.recv().await.ok_or(io::ErrorKind::UnexpectedEof)?;
            io::Result::Ok(piece.map(|piece| (piece, pieces)))
        });
        (Self(sender), Body::from_stream(pieces))
    }

    /// Ends the body as a complete one.
    pub(super) fn finish(self) {
        // The caller may be gone.
        let _ = self.0.blocking_send(None);
    }
}

impl Write for Pipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let piece = &bytes[..bytes.len().min(PIECE_BYTES)];
        let sent = self.0.blocking_send(Some(Bytes::copy_from_slice(piece)));
        sent.map(|()| piece.len()).map_err(|_| io::ErrorKind::BrokenPipe.into())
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

    #[test]
    fn a_body_that_is_not_finished_is_an_error() {
        let read = |end: fn(Pipe)| {
            let (mut pipe, body) = Pipe::open();
            pipe.write_all(b"1\n").unwrap();
            end(pipe);
            body.collect().now_or_never().unwrap().map(|all| all.to_bytes())
        };
        assert_eq!(read(Pipe::finish).unwrap(), "1\n");
        assert!(read(drop).is_err());
    }
}
