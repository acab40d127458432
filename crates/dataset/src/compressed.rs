//! Compressed files: finds out the format by content, and unpacks it within limits.

use std::io::{self, BufRead, BufReader, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use cortado_engine::Compression;
use flate2::bufread::GzDecoder;
use zstd::zstd_safe::zstd_sys::ZSTD_ErrorCode::ZSTD_error_frameParameter_windowTooLarge;

use crate::error::invalid;
use crate::pieces::Stream;

/// Unpacked bytes above which the ratio is limited.
const FREE_BYTES: u64 = 64 << 20;
/// Most unpacked bytes for each packed one. Exports reach some hundreds at most.
const MOST_RATIO: u64 = 900;
/// Most packed bytes that are read at once.
const READ_BYTES: usize = 512 << 10;
/// Most memory of the window of a zstd or xz archive.
pub(super) const WINDOW_BYTES: u64 = 128 << 20;

/// Memory that the reader of xz needs beside its window, in KiB.
const XZ_KIB: u32 = 1 << 10;

/// Most bytes to which so many may unpack.
pub(super) fn most_bytes(packed: u64) -> u64 {
    packed.saturating_mul(MOST_RATIO).max(FREE_BYTES)
}

/// The error that an archive unpacks to more than [`most_bytes`].
pub(super) fn too_much(name: &str) -> io::Error {
    invalid(format!(
        "the {name} archive unpacks to more than {MOST_RATIO} times its size, and may be made to fill \
         memory and disks: unpack it yourself if you trust it"
    ))
}

/// The compression, by a file's first bytes.
pub(super) fn of(head: &[u8]) -> Compression {
    match head {
        [0x1f, 0x8b, 8, ..] => Compression::Gzip,
        [0x28, 0xb5, 0x2f, 0xfd, ..] => Compression::Zstd,
        // A frame that decoders skip; some programs start an archive with one.
        [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Compression::Zstd,
        [b'B', b'Z', b'h', b'1'..=b'9', 0x31, 0x41, 0x59, 0x26, 0x53, 0x59, ..] => {
            Compression::Bzip2
        }
        // An archive of nothing.
        [b'B', b'Z', b'h', b'1'..=b'9', 0x17, 0x72, 0x45, 0x38, 0x50, 0x90, ..] => {
            Compression::Bzip2
        }
        [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => Compression::Xz,
        _ => Compression::None,
    }
}

/// Unpacks what a reader gives; `consumed` counts the packed bytes that were read.
///
/// # Errors
/// If the bytes do not start as the compression wants.
pub(super) fn open(
    compression: Compression,
    raw: impl Read + Send + 'static,
    consumed: &Arc<AtomicU64>,
) -> io::Result<Stream> {
    let raw = BufReader::with_capacity(READ_BYTES, raw);
    let unpacked: Stream = match compression {
        Compression::None => return Ok(Box::new(raw)),
        Compression::Gzip => Box::new(Members(Some(GzDecoder::new(raw)))),
        Compression::Bzip2 => Box::new(bzip2::bufread::MultiBzDecoder::new(raw)),
        Compression::Xz => {
            let memory = (WINDOW_BYTES >> 10) as u32 + XZ_KIB;
            Box::new(lzma_rust2::XzReader::new_mem_limit(raw, true, memory))
        }
        Compression::Zstd => Box::new(unpack_zstd(raw, WINDOW_BYTES)?),
    };
    Ok(limited(unpacked, compression.name(), consumed))
}

/// Unpacked bytes that end with an error beyond [`most_bytes`].
pub(super) fn limited(unpacked: Stream, name: &'static str, consumed: &Arc<AtomicU64>) -> Stream {
    Box::new(Limited { unpacked, name, bytes: 0, consumed: Arc::clone(consumed) })
}

/// The members of a gzip archive, one after the other. Tapes and block devices add zeros behind them.
struct Members<R>(Option<GzDecoder<R>>);

impl<R: BufRead> Read for Members<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while let Some(member) = &mut self.0 {
            let read = member.read(buffer)?;
            if read > 0 || buffer.is_empty() {
                return Ok(read);
            }
            let rest = member.get_mut().fill_buf()?;
            match (rest.len(), rest.iter().take_while(|byte| **byte == 0).count()) {
                (0, _) => self.0 = None,
                (_, 0) => self.0 = self.0.take().map(|member| GzDecoder::new(member.into_inner())),
                (_, zeros) => member.get_mut().consume(zeros),
            }
        }
        Ok(0)
    }
}

/// Unpacked bytes, with the name of the format in errors and a limit of their number.
struct Limited {
    unpacked: Stream,
    name: &'static str,
    bytes: u64,
    consumed: Arc<AtomicU64>,
}

impl Read for Limited {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.unpacked.read(buffer).map_err(|error| {
            if error.raw_os_error().is_some() || error.kind() == io::ErrorKind::Interrupted {
                return error;
            }
            let name = self.name;
            invalid(match error.kind() {
                io::ErrorKind::UnexpectedEof => format!("the {name} archive is cut off: copy or make it again"),
                io::ErrorKind::OutOfMemory => {
                    let long = if name == "zstd" { " --long=31" } else { "" };
                    format!("the {name} archive needs a window of more than {} MiB: unpack it with {name} -d{long}", WINDOW_BYTES >> 20)
                }
                _ => format!("the {name} archive is damaged ({error}): copy or make it again"),
            })
        })?;
        self.bytes += read as u64;
        if self.bytes > most_bytes(self.consumed.load(Ordering::Relaxed)) {
            return Err(too_much(self.name));
        }
        Ok(read)
    }
}

/// Unpacks the frames of zstd, one after the other. One whose window has more than `window_bytes` is an error.
///
/// # Errors
/// If zstd has no window of that size.
pub fn unpack_zstd(raw: impl BufRead, window_bytes: u64) -> io::Result<impl Read> {
    let mut decoder = zstd::Decoder::with_buffer(raw)?;
    decoder.window_log_max(window_bytes.max(1).ilog2())?;
    Ok(Frames(decoder))
}

struct Frames<R: BufRead>(zstd::Decoder<'static, R>);

impl<R: BufRead> Read for Frames<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).map_err(|error| {
            // The crate passes on only the name of the library's error.
            let code = (ZSTD_error_frameParameter_windowTooLarge as usize).wrapping_neg();
            if error.to_string() == zstd::zstd_safe::get_error_name(code) {
                return io::Error::new(io::ErrorKind::OutOfMemory, error);
            }
            error
        })
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Cursor, Write};

    use super::*;

    const TEXT: &[u8] = b"k,v\na,1\na,2\n";

    /// The text as each program packs it. The archives that no crate here can make were made with the
    /// usual commands.
    fn archives() -> Vec<(Compression, Vec<u8>)> {
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
        gzip.write_all(TEXT).unwrap();
        let mut bzip2 = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::default());
        bzip2.write_all(TEXT).unwrap();
        let mut zstd = zstd::Encoder::new(Vec::new(), 0).unwrap();
        zstd.include_checksum(true).unwrap();
        zstd.write_all(TEXT).unwrap();
        vec![
            (Compression::Gzip, gzip.finish().unwrap()),
            (Compression::Bzip2, bzip2.finish().unwrap()),
            (Compression::Zstd, zstd.finish().unwrap()),
            (Compression::Xz, include_bytes!("../tests/data/rows.csv.xz").to_vec()),
        ]
    }

    fn unpack(archive: &[u8]) -> io::Result<Vec<u8>> {
        let mut text = Vec::new();
        // As if every byte had been read, which is so for short archives.
        let consumed = Arc::new(AtomicU64::new(archive.len() as u64));
        let raw = Cursor::new(archive.to_vec());
        open(of(archive), raw, &consumed)?.read_to_end(&mut text)?;
        Ok(text)
    }

    #[test]
    fn archives_are_known_by_content_and_unpacked() {
        for (compression, archive) in archives() {
            assert_eq!(of(&archive), compression);
            assert_eq!(unpack(&archive).unwrap(), TEXT, "{compression:?}");
            // Several archives behind each other are one text.
            assert_eq!(unpack(&archive.repeat(3)).unwrap(), TEXT.repeat(3), "{compression:?}");
        }
        assert_eq!(of(TEXT), Compression::None);
        assert_eq!(of(b""), Compression::None);
    }

    #[test]
    fn frames_without_content_are_skipped() {
        let (_, zstd) = archives().remove(2);
        let skipped = [&[0x52, 0x2a, 0x4d, 0x18, 3, 0, 0, 0, 1, 2, 3][..], &zstd].concat();
        assert_eq!(unpack(&skipped).unwrap(), TEXT);
    }

    #[test]
    fn an_archive_that_is_cut_off_anywhere_is_refused() {
        for (compression, archive) in archives() {
            // From here on the first bytes tell the format.
            for len in 10..archive.len() {
                let message = unpack(&archive[..len]).unwrap_err().to_string();
                assert!(message.contains("cut off"), "{compression:?} {len}: {message}");
            }
        }
    }

    #[test]
    fn a_changed_byte_never_changes_the_text_unseen() {
        for (compression, archive) in archives() {
            for at in 0..archive.len() {
                let mut changed = archive.clone();
                changed[at] ^= 0x10;
                if of(&changed) != compression {
                    continue;
                }
                // Times and names in headers do not matter.
                if let Ok(text) = unpack(&changed) {
                    assert_eq!(text, TEXT, "{compression:?} {at}");
                }
            }
        }
    }

    #[test]
    fn an_archive_that_unpacks_to_too_much_is_refused() {
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
        let zeros = vec![0; 1 << 20];
        (0..70).for_each(|_| gzip.write_all(&zeros).unwrap());
        let archive = gzip.finish().unwrap();
        let message = unpack(&archive).unwrap_err().to_string();
        assert!(message.contains("900 times"), "{message}");
    }
}
