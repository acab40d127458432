//! Chooses the text from which types are guessed: all of a small input, and pieces from the start to the end of a large
//! one. The same files always give the same pieces.

use std::collections::BTreeSet;
use std::path::Path;

use cortado_engine::TableSchema;
use cortado_protocol::limits::RECORD_BYTES;
use serde::{Deserialize, Serialize};

use crate::Error;
use crate::ndjson::LINE_BYTES;
use crate::source::{SAMPLE_BYTES, Source};
use crate::text::line_feeds;

/// Files with at most so many bytes together are read whole, as long as they unpack to no more than twice that.
const WHOLE_BYTES: u64 = 4 << 20;
/// About so many bytes are read of larger ones.
const SAMPLED_BYTES: u64 = 1 << 20;
/// The length of a piece behind the first one.
const PIECE_BYTES: u64 = 16 << 10;
/// So many files are sampled at even distances.
const SAMPLED_FILES: usize = 16;
/// The guess at how much an archive grows, where nothing can be measured.
const USUAL_RATIO: u64 = 5;

/// The rows from which types are guessed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Depth {
    /// Pieces of large files, unless they leave a doubt.
    #[default]
    Sample,
    /// Every row.
    AllRows,
    /// Every row, after a job has failed with a value. Then NaN in Parquet is null.
    AfterMisfit,
}

/// Lines of a file.
pub(super) struct Piece {
    pub(super) text: Vec<u8>,
    /// Whether it begins at the start of the file.
    pub(super) is_first: bool,
    /// The number of its first line, if all lines before it were read.
    pub(super) line: Option<u64>,
    /// Whether it reaches the end of the file. Otherwise its last line is cut.
    pub(super) is_last: bool,
}

/// Hands pieces of `files`, which are names with sizes, to `count`. It gets the file's number, and returns the rows
/// in the piece and their bytes. The files with the `needed` numbers are sampled in any case. Returns about how many rows there are,
/// and whether all were seen.
pub(super) fn read(
    (root, table): (&Path, &TableSchema),
    files: &[(&str, u64)],
    needed: BTreeSet<usize>,
    depth: Depth,
    mut count: impl FnMut(usize, &Piece) -> (u64, usize),
) -> Result<(u64, bool), Error> {
    if depth != Depth::Sample {
        let rows = files.iter().enumerate().map(|(file, (name, _))| {
            read_all(Source::text(root, name, table)?, |piece| count(file, piece))
        });
        return Ok((rows.sum::<Result<_, _>>()?, true));
    }
    let all_bytes = files.iter().map(|(_, bytes)| *bytes).fold(0, u64::saturating_add);
    let is_small = all_bytes <= WHOLE_BYTES;
    let mut chosen = needed;
    let (last, steps) = (files.len().saturating_sub(1), SAMPLED_FILES - 1);
    match is_small {
        true => chosen.extend(0..files.len()),
        false => chosen.extend((0..=steps).map(|step| step * last / steps)),
    }
    let (mut rows, mut bytes, mut is_whole) = (0.0, 0, chosen.len() == files.len());
    for file in &chosen {
        let (name, size) = files[*file];
        let share = match is_small {
            true => 2 * WHOLE_BYTES * size / all_bytes.max(1),
            false => SAMPLED_BYTES / chosen.len() as u64,
        };
        let (pieces, text_bytes) = pieces(Source::text(root, name, table)?, share)?;
        let seen: u64 = pieces.iter().map(|piece| count(*file, piece).0).sum();
        let seen_bytes: usize = pieces.iter().map(|piece| piece.text.len()).sum();
        rows += seen as f64 * text_bytes as f64 / seen_bytes.max(1) as f64;
        bytes += size;
        is_whole &= pieces.iter().all(|piece| piece.is_first && piece.is_last);
    }
    Ok(((rows * all_bytes as f64 / bytes.max(1) as f64).round() as u64, is_whole))
}

/// Hands all of a file to `count`. Each piece begins with the first row that is not read yet.
fn read_all(
    mut source: Source,
    mut count: impl FnMut(&Piece) -> (u64, usize),
) -> Result<u64, Error> {
    let (mut piece, mut all) =
        (Piece { text: Vec::new(), is_first: true, line: Some(1), is_last: false }, 0);
    while !piece.is_last {
        piece.is_last = (source.read(&mut piece.text, WHOLE_BYTES)? as u64) < WHOLE_BYTES;
        let (rows, mut bytes) = count(&piece);
        // No job takes so long a row.
        if bytes == 0 && piece.text.len() > LINE_BYTES {
            bytes = memchr::memchr(b'\n', &piece.text).map_or(piece.text.len(), |end| end + 1);
        }
        piece.line = piece.line.map(|line| line + line_feeds(&piece.text[..bytes]));
        piece.text.drain(..bytes);
        (piece.is_first, all) = (false, all + rows);
    }
    Ok(all)
}

/// Pieces of a file with about so many bytes together, and about the length of all its text.
fn pieces(mut source: Source, share: u64) -> Result<(Vec<Piece>, u64), Error> {
    let share = share.max(SAMPLE_BYTES as u64 + 2 * PIECE_BYTES);
    let jumps = source.is_plain() && source.bytes >= share;
    let first = piece(&mut source, if jumps { SAMPLE_BYTES as u64 } else { share }, true)?;
    let seen = first.text.len() as u64;
    if first.is_last {
        return Ok((vec![first], seen));
    }
    let (mut pieces, size) = (vec![first], source.bytes);
    if !jumps {
        let measured = Some(source.consumed()).filter(|consumed| (1..size).contains(consumed));
        let ratio = measured.map_or(USUAL_RATIO as f64, |packed| seen as f64 / packed as f64);
        return Ok((pieces, seen.max((size as f64 * ratio) as u64)));
    }
    let count = (share - SAMPLE_BYTES as u64) / PIECE_BYTES;
    // The last piece reaches beyond the end, and so finds it.
    let last = size.saturating_sub(PIECE_BYTES - 1).max(seen);
    for step in 1..=count {
        source.jump(seen + (last - seen) / count * step + (last - seen) % count)?;
        pieces.push(piece(&mut source, PIECE_BYTES, false)?);
    }
    Ok((pieces, size))
}

/// Reads so many bytes, or more if they hold no whole row.
fn piece(source: &mut Source, bytes: u64, is_first: bool) -> Result<Piece, Error> {
    let mut text = Vec::new();
    let most = if is_first { 2 * RECORD_BYTES } else { SAMPLE_BYTES };
    let is_last = loop {
        let is_last = (source.read(&mut text, bytes)? as u64) < bytes;
        if is_last || text.len() >= most || memchr::memchr_iter(b'\n', &text).nth(1).is_some() {
            break is_last;
        }
    };
    Ok(Piece { text, is_first, line: is_first.then_some(1), is_last })
}
