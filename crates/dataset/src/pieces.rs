//! Readers of what a function makes.

use std::io::{self, BufWriter, Read, Write};
use std::sync::mpsc::{SyncSender, sync_channel};

/// Bytes that are handed over at once.
pub(super) const CHUNK_BYTES: usize = 64 << 10;

pub(super) type Stream = Box<dyn Read + Send>;

/// The pieces that `next` puts into an empty buffer. It returns whether more may follow.
pub(super) fn from_fn(
    next: impl FnMut(&mut Vec<u8>) -> io::Result<bool> + Send + 'static,
) -> Stream {
    Box::new(Pieces { next, has_more: true, piece: Vec::new(), at: 0 })
}

struct Pieces<F> {
    next: F,
    has_more: bool,
    /// It is not read yet from `at` on.
    piece: Vec<u8>,
    at: usize,
}

impl<F: FnMut(&mut Vec<u8>) -> io::Result<bool>> Read for Pieces<F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.at == self.piece.len() && self.has_more {
            self.piece.clear();
            self.at = 0;
            self.has_more = (self.next)(&mut self.piece).inspect_err(|_| self.piece.clear())?;
        }
        let len = (&self.piece[self.at..]).read(buffer)?;
        self.at += len;
        Ok(len)
    }
}

/// A chunk; `None` is the end.
type Message = io::Result<Option<Vec<u8>>>;

/// The bytes that `write` writes, and then its error if it has one. It runs on a thread, since the readers of
/// zip archives and workbooks borrow their file. Dropping the reader makes its next write fail.
pub(super) fn piped(
    write: impl FnOnce(&mut dyn Write) -> io::Result<()> + Send + 'static,
) -> io::Result<Stream> {
    let (sender, chunks) = sync_channel(1);
    std::thread::Builder::new().name("unpack".to_owned()).spawn(move || {
        let mut out = BufWriter::with_capacity(CHUNK_BYTES, Writer(sender.clone()));
        let written = write(&mut out).and_then(|()| out.flush());
        // Nobody may be left to tell.
        let _ = sender.send(written.map(|()| None));
    })?;
    Ok(from_fn(move |piece| {
        let chunk =
            chunks.recv().map_err(|_| io::Error::other("the thread that unpacks has failed"))??;
        Ok(chunk.map(|chunk| *piece = chunk).is_some())
    }))
}

struct Writer(SyncSender<Message>);

impl Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.send(Ok(Some(bytes.to_vec()))).map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
