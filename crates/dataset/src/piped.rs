//! Reads what a function writes. The readers of zip archives and workbooks borrow their file, so they run on a thread.

use std::io::{self, BufWriter, Cursor, Read, Write};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

/// Bytes that are handed over at once.
const CHUNK_BYTES: usize = 128 << 10;

/// A chunk; `None` is the end.
type Message = io::Result<Option<Vec<u8>>>;

/// The bytes that `write` writes, and then its error if it has one. Dropping the reader makes its next write fail.
pub(super) fn piped(
    write: impl FnOnce(&mut dyn Write) -> io::Result<()> + Send + 'static,
) -> io::Result<impl Read + Send> {
    let (sender, chunks) = sync_channel(1);
    std::thread::Builder::new().name("unpack".to_owned()).spawn(move || {
        let mut out = BufWriter::with_capacity(CHUNK_BYTES, Writer(sender.clone()));
        let written = write(&mut out).and_then(|()| out.flush());
        // Nobody may be left to tell.
        let _ = sender.send(written.map(|()| None));
    })?;
    Ok(Reader { chunks: Some(chunks), chunk: Cursor::default() })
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

struct Reader {
    /// `None` after the end.
    chunks: Option<Receiver<Message>>,
    chunk: Cursor<Vec<u8>>,
}

impl Read for Reader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = self.chunk.read(buffer)?;
            let Some(chunks) = self.chunks.as_ref().filter(|_| read == 0 && !buffer.is_empty())
            else {
                return Ok(read);
            };
            match chunks
                .recv()
                .map_err(|_| io::Error::other("the thread that unpacks has failed"))??
            {
                Some(chunk) => self.chunk = Cursor::new(chunk),
                None => self.chunks = None,
            }
        }
    }
}
