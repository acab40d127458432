//! A batch of a stored table: its columns one by one, so that a scan reads only those that it needs.
//!
//! The delta begins like a whole batch, with eight bytes of its identity and a byte for the codec. Then come the key of
//! the table's owner in eight bytes, the length of the head in four, the head, and the columns. The head describes each
//! column, with a hash of its bytes before compression. The identity is a hash of the owner and that description.
//!
//! A scan skips batches by the least and greatest values of their columns.

pub mod cached;
mod fixed_point;
pub mod lazy;

use std::mem::discriminant;
use std::ops::{Deref, Range};
use std::rc::Rc;

use bytes::Bytes;
use cortado_protocol::limits::ENTRY_BYTES;
use cortado_protocol::part::{Bound, Span};
use cortado_protocol::{content_hash, frame};
use cortado_types::wire::Cell;
use cortado_types::{Field, Tally, Type};
use serde::{Deserialize, Serialize};

use self::lazy::LazyVector;
use crate::chunk::{Chunk, Coding, Vector};
use crate::error::FinalError;

const CODEC: u8 = 2;
/// The head ends with [`Bounds`].
const WITH_BOUNDS: u8 = 3;
const OWNER: Range<usize> = 9..17;
/// Where the head begins.
const HEAD: usize = 21;
/// The range of texts that have too many different values for a dictionary.
const MANY_TEXTS: (i64, i64) = (1, u32::MAX as i64);

/// Reads some bytes of a batch without a check; `None` beyond its end.
pub(crate) type ReadRange<'p> = &'p dyn Fn(Range<usize>) -> Option<Bytes>;

/// The least and the greatest value of each column that has one.
pub(crate) type Bounds = Vec<Option<(Bound, Bound)>>;

/// Reads a batch that is in memory.
pub fn in_memory(batch: &Bytes) -> impl Fn(Range<usize>) -> Option<Bytes> {
    |range| batch.get(range).map(|part| batch.slice_ref(part))
}

/// What a batch holds, however it is compressed.
#[derive(Serialize, Deserialize)]
struct Content {
    rows: u32,
    columns: Vec<Described>,
    /// Empty in the batch of a load.
    #[serde(skip)]
    bounds: Bounds,
}

#[derive(Serialize, Deserialize)]
struct Described {
    len: u32,
    hash: u64,
    /// See [`StoredBatch::range`].
    range: Option<(i64, i64)>,
}

impl Content {
    /// Its columns and its bounds. In a head, the stored lengths stand between them.
    fn encode(&self) -> [Bytes; 2] {
        let bounds = (!self.bounds.is_empty()).then(|| frame::to_postcard(&self.bounds));
        [frame::to_postcard(self), bounds.unwrap_or_default()]
    }

    fn tally(&self, encoded: [&[u8]; 2]) -> Tally {
        let mut tally = Tally::default();
        tally.add(self.rows.into(), &encoded.concat());
        tally
    }
}

fn identity(owner: u64, tally: Tally) -> [u8; 8] {
    content_hash([owner, tally.hash].map(u64::to_le_bytes).as_flattened()).to_le_bytes()
}

/// The batch of these columns with what a scan counts of it; `None` if it is larger than an entry, or if a column is
/// missing for that reason. It has no owner yet.
pub fn pack(
    rows: usize,
    columns: impl Iterator<Item = Option<(Vector, Type)>>,
) -> Option<(Tally, Bytes)> {
    pack_within((rows, Coding::Compact), columns, Bounds::new(), &mut [])
}

/// The columns for [`pack`] of some vectors with these fields.
pub fn typed(
    vectors: &[Rc<Vector>],
    fields: &[Field],
) -> impl Iterator<Item = Option<(Vector, Type)>> {
    vectors.iter().zip(fields).map(|(vector, field)| Some((Vector::clone(vector), field.ty)))
}

/// Like [`pack`], with the bounds of all columns or of none. It widens some `ranges` to hold [those of the batch](Head::range).
pub(crate) fn pack_within(
    (rows, coding): (usize, Coding),
    columns: impl Iterator<Item = Option<(Vector, Type)>>,
    bounds: Bounds,
    ranges: &mut [Option<(i64, i64)>],
) -> Option<(Tally, Bytes)> {
    let codec = if bounds.is_empty() { CODEC } else { WITH_BOUNDS };
    let mut content = Content { rows: rows as u32, columns: Vec::new(), bounds };
    let (mut lengths, mut body, mut plain, mut all) = (Vec::new(), Vec::new(), Vec::new(), 0);
    for column in columns {
        let (vector, ty) = column?;
        let (vector, ty) = fixed_point::decimals(&vector, ty, rows).unwrap_or((vector, ty));
        plain.clear();
        let dictionary = vector.encode(coding, &mut plain);
        // Whether a batch fits an entry must not depend on the compressor.
        all += plain.len() + size_of::<Described>();
        if all > ENTRY_BYTES {
            return None;
        }
        let range = match dictionary {
            Some(texts) => Some((1, texts as i64)),
            None if ty.is_bytes() => (rows > 0).then_some(MANY_TEXTS),
            None => range_of(&vector, rows),
        };
        content.columns.push(Described {
            len: plain.len() as u32,
            hash: content_hash(&plain),
            range,
        });
        // Each scan pays for the compression, so it has to halve the bytes.
        let compressed = ty.is_bytes().then(|| lz4_flex::block::compress(&plain));
        let stored = compressed
            .as_ref()
            .filter(|compressed| 2 * compressed.len() < plain.len())
            .unwrap_or(&plain);
        lengths.push(stored.len() as u32);
        body.extend_from_slice(stored);
    }
    for (range, column) in ranges.iter_mut().zip(&content.columns) {
        *range = hull(range.iter().copied().chain(column.range));
    }
    let [columns, bounds] = content.encode();
    let tally = content.tally([&columns, &bounds]);
    let head = [columns, frame::to_postcard(&lengths), bounds].concat();
    let len = (head.len() as u32).to_le_bytes();
    // Until it gets its owner, the place of the owner keeps the hash.
    Some((
        tally,
        [&[0; 8][..], &[codec], &tally.hash.to_le_bytes(), &len, &head, &body].concat().into(),
    ))
}

/// Completes what [`pack`] has made.
pub fn owned_by(batch: Bytes, owner: u64) -> Bytes {
    let mut batch = Vec::from(batch);
    if let Some(hash) =
        batch.get(OWNER).and_then(|hash| hash.try_into().ok()).map(u64::from_le_bytes)
    {
        batch[..8].copy_from_slice(&identity(owner, Tally { hash, ..Tally::default() }));
        batch[OWNER].copy_from_slice(&owner.to_le_bytes());
    }
    batch.into()
}

/// The batch whose only value is a text; `None` if it is too long.
#[must_use]
pub fn pack_text(text: String, owner: u64) -> Option<(Tally, Bytes)> {
    let (tally, batch) = pack(1, [Some((Vector::repeated(text, 1), Type::Text))].into_iter())?;
    Some((tally, owned_by(batch, owner)))
}

/// Reads what [`pack_text`] has made.
#[must_use]
pub fn unpack_text(batch: &Bytes) -> Option<Vec<u8>> {
    let parts = in_memory(batch);
    let batch = StoredBatch::open(&parts).ok().filter(|batch| batch.content.rows == 1)?;
    match batch.column(0, Type::Text).ok()?.cell(0)? {
        Cell::Text(text) => Some(text.to_vec()),
        Cell::Number(_) => None,
    }
}

fn range_of(vector: &Vector, rows: usize) -> Option<(i64, i64)> {
    let number = |row| match vector.cell(row)? {
        Cell::Number(number) => Some(number.clamp(i64::MIN.into(), i64::MAX.into()) as i64),
        Cell::Text(_) => None,
    };
    hull((0..rows).filter_map(number).map(|number| (number, number)))
}

fn hull(ranges: impl Iterator<Item = (i64, i64)>) -> Option<(i64, i64)> {
    ranges.reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)))
}

/// A batch whose head is read and checked.
pub struct StoredBatch<'p> {
    parts: ReadRange<'p>,
    head: Head,
}

/// What the first bytes of a batch say.
pub struct Head {
    content: Content,
    /// Where each column is.
    places: Vec<Range<usize>>,
    pub owner: u64,
    pub tally: Tally,
}

impl<'p> StoredBatch<'p> {
    pub fn open(parts: ReadRange<'p>) -> Result<Self, FinalError> {
        Ok(Self { parts, head: Head::read(parts)? })
    }

    pub fn column(&self, column: usize, ty: Type) -> Result<Vector, FinalError> {
        Ok(Rc::unwrap_or_clone(self.lazy_column(column, ty)?.decode(None)?))
    }

    pub fn lazy_column(&self, column: usize, ty: Type) -> Result<LazyVector, FinalError> {
        self.head.load(self.parts, column, ty)
    }
}

impl Deref for StoredBatch<'_> {
    type Target = Head;

    fn deref(&self) -> &Head {
        &self.head
    }
}

impl Head {
    fn read(parts: ReadRange<'_>) -> Result<Self, FinalError> {
        let open = || {
            let fixed = parts(0..HEAD)?;
            let owner = u64::from_le_bytes(fixed.get(OWNER)?.try_into().ok()?);
            let mut end = HEAD + u32::from_le_bytes(*fixed.last_chunk()?) as usize;
            let head = parts(HEAD..end)?;
            let (mut content, rest) = postcard::take_from_bytes::<Content>(&head).ok()?;
            let (lengths, bounds) = postcard::take_from_bytes::<Vec<u32>>(rest).ok()?;
            match *fixed.get(8)? {
                CODEC if bounds.is_empty() => {}
                WITH_BOUNDS => content.bounds = frame::from_postcard(bounds).ok()?,
                _ => return None,
            }
            let tally = content.tally([&head[..head.len() - rest.len()], bounds]);
            let place = |len: &u32| {
                let start = end;
                end += *len as usize;
                start..end
            };
            let places = lengths.iter().map(place).collect();
            let is_intact =
                fixed[..8] == identity(owner, tally) && lengths.len() == content.columns.len();
            is_intact.then_some(Self { content, places, owner, tally })
        };
        open().ok_or(FinalError::Damaged)
    }

    pub fn rows(&self) -> Result<usize, FinalError> {
        Ok(Chunk::bounded(self.content.rows.into(), 1)?)
    }

    pub fn width(&self) -> usize {
        self.places.len()
    }

    /// The least and the greatest number of a column, cut to 64 bits; `None` if it has only nulls. Of texts it is 1 and
    /// their number of different values.
    pub fn range(&self, column: usize) -> Option<(i64, i64)> {
        self.content.columns.get(column)?.range
    }

    /// The bytes before the first column. They suffice for a scan that skips the batch.
    pub fn head_len(&self) -> Option<usize> {
        self.places.first().map(|place| place.start)
    }

    /// Whether it may have a row within all these spans.
    pub fn overlaps(&self, spans: &[Span]) -> bool {
        spans.iter().filter(|span| span.column < self.width()).all(|Span { column, from, to }| {
            let Some((least, most)) = self.range(*column) else { return false };
            // A range is cut to 64 bits.
            let uncut = |end: i64, cut: i64, whole: i128| {
                Bound::Number(if end == cut { whole } else { end.into() })
            };
            let range = (uncut(least, i64::MIN, i128::MIN), uncut(most, i64::MAX, i128::MAX));
            let (least, most) =
                self.content.bounds.get(*column).and_then(Option::as_ref).unwrap_or(&range);
            // Decimals that have become numerics are not compared.
            let is_below = |a: &Bound, b: &Bound| discriminant(a) == discriminant(b) && a < b;
            !from.as_ref().is_some_and(|from| is_below(most, from))
                && !to.as_ref().is_some_and(|to| is_below(to, least))
        })
    }

    fn load(
        &self,
        parts: ReadRange<'_>,
        column: usize,
        ty: Type,
    ) -> Result<LazyVector, FinalError> {
        let read = || {
            let Described { len, hash, .. } = *self.content.columns.get(column)?;
            let (mut bytes, len) = (parts(self.places[column].clone())?, len as usize);
            if bytes.len() != len {
                // No block of LZ4 grows by more.
                bytes =
                    lz4_flex::block::decompress(&bytes, len.min(255 * bytes.len())).ok()?.into();
            }
            (content_hash(&bytes) == hash).then_some(bytes)
        };
        Ok(LazyVector::Encoded(read().ok_or(FinalError::Damaged)?, ty, self.rows()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chunk::Builder;

    const TYPES: [Type; 3] = [Type::Date, Type::Text, Type::Text];

    fn read(batch: &Bytes) -> Result<(u64, Vec<String>), FinalError> {
        let parts = |range: Range<usize>| batch.get(range).map(|part| batch.slice_ref(part));
        let batch = StoredBatch::open(&parts)?;
        let mut last = Vec::new();
        for (column, ty) in TYPES.into_iter().enumerate() {
            let mut text = Vec::new();
            batch.column(column, ty)?.write(batch.rows()? - 1, ty, &mut text);
            last.push(format!("{} {:?}", String::from_utf8(text).unwrap(), batch.range(column)));
        }
        Ok((batch.owner, last))
    }

    #[test]
    fn a_batch_keeps_its_values_and_no_damaged_byte_changes_them() {
        let mut builder = Builder::of_types(TYPES);
        for row in 0..16 {
            let (kind, note) =
                (["tea", "coffee"][row % 2], format!("the same long beginning {row}"));
            let day = (row > 0).then_some(Cell::Number(row as i128));
            builder.push([
                day,
                Some(Cell::Text(kind.as_bytes())),
                Some(Cell::Text(note.as_bytes())),
            ]);
        }
        let columns =
            builder.take().vectors.into_iter().map(|vector| Vector::clone(&vector)).zip(TYPES);
        let batch = owned_by(pack(16, columns.map(Some)).unwrap().1, 7);
        let right = [
            "1970-01-16 Some((1, 15))",
            "coffee Some((1, 2))",
            "the same long beginning 15 Some((1, 4294967295))",
        ];
        let right = Ok((7, right.map(str::to_owned).to_vec()));
        assert_eq!(read(&batch), right);
        assert!(batch.len() < 300, "{} bytes", batch.len());
        for at in 0..batch.len() {
            let mut damaged = batch.to_vec();
            damaged[at] ^= 0x81;
            assert_eq!(read(&damaged.into()), Err(FinalError::Damaged), "byte {at}");
            assert_eq!(read(&batch.slice(..at)), Err(FinalError::Damaged), "{at} bytes");
        }
    }
}
