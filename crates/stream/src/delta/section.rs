//! Ids or lines, compressed row by row, or column by column.
//!
//! The n-th column of lines has the n-th piece of each line, with the comma or the line feed that ends the piece.

use bytes::Bytes;
use cortado_protocol::frame;
use cortado_protocol::limits::ENTRY_BYTES;
use serde::{Deserialize, Serialize};

use super::text_column::TextColumn;
use super::zipped::Zipped;

/// The last column of lines has all that is left of each line.
const COLUMNS: usize = 64;
/// Rows are tried, too, unless the columns have shrunk the bytes by these factors.
const IDS_FACTOR: usize = 2;
const LINES_FACTOR: usize = 10;

/// Its stored bytes may be [`Columns`].
#[derive(Serialize, Deserialize)]
pub(crate) struct Section(Zipped);

/// Its first byte differs from that of a frame of zstd.
#[derive(Serialize, Deserialize)]
enum Columns {
    Ids(Box<TextColumn>),
    Lines(Vec<TextColumn>),
}

impl Section {
    /// The form that all releases read.
    pub(super) fn of_rows(rows: Bytes) -> Self {
        Self(Zipped::new(rows))
    }

    /// Ids with these lengths, one behind the other.
    pub(super) fn of_ids(ids: Bytes, lens: &[u32]) -> Self {
        let mut rest = &ids[..];
        let texts = Vec::from_iter(lens.iter().filter_map(|len| rest.split_off(..*len as usize)));
        let columns = Columns::Ids(TextColumn::of(&texts).into());
        Self::of_columns(&columns, ids, IDS_FACTOR)
    }

    /// Lines that end with line feeds.
    pub(crate) fn of_lines(lines: Bytes) -> Self {
        let (mut columns, mut at, mut rest) = (Vec::<Vec<&[u8]>>::new(), 0, &lines[..]);
        while let Some((piece, next)) = next_piece(&mut rest, at) {
            if at == columns.len() {
                columns.push(Vec::new());
            }
            columns[std::mem::replace(&mut at, next)].push(piece);
        }
        if !rest.is_empty() {
            return Self::of_rows(lines);
        }
        let columns = Columns::Lines(columns.iter().map(|pieces| TextColumn::of(pieces)).collect());
        Self::of_columns(&columns, lines, LINES_FACTOR)
    }

    /// The smaller form.
    fn of_columns(columns: &Columns, rows: Bytes, factor: usize) -> Self {
        let (len, stored) = (rows.len(), frame::to_postcard(columns));
        debug_assert_eq!(columns.restore(len).as_ref(), Some(&rows));
        match (stored.len() >= len / factor).then(|| Self::of_rows(rows)) {
            Some(rows) if rows.0.stored.len() <= stored.len() => rows,
            _ => Self(Zipped { len, stored }),
        }
    }

    /// Its bytes before compression.
    pub(super) const fn len(&self) -> usize {
        self.0.len
    }

    fn columns(&self) -> Option<Columns> {
        let Zipped { len, stored } = &self.0;
        (stored.len() < *len && *len <= ENTRY_BYTES).then(|| frame::from_postcard(stored).ok())?
    }

    /// The ids or the lines; `None` if they are damaged, or larger than an entry.
    pub(crate) fn plain(&self) -> Option<Bytes> {
        self.columns().map_or_else(|| self.0.plain(), |columns| columns.restore(self.0.len))
    }
}

impl Columns {
    /// The ids or the lines; `None` unless they have so many bytes.
    fn restore(&self, len: usize) -> Option<Bytes> {
        let rows = match self {
            Self::Ids(ids) => ids.restore(len)?,
            Self::Lines(columns) => {
                let mut left = len;
                let restore =
                    |column: &TextColumn| column.restore(left).inspect(|own| left -= own.len());
                let columns: Vec<_> = columns.iter().map(restore).collect::<Option<_>>()?;
                let (mut rests, mut at) = (Vec::from_iter(columns.iter().map(|own| &own[..])), 0);
                let mut rows = Vec::with_capacity(len);
                while rows.len() < len {
                    let (piece, next) = next_piece(rests.get_mut(at)?, at)?;
                    rows.extend_from_slice(piece);
                    at = next;
                }
                rows
            }
        };
        (rows.len() == len).then(|| rows.into())
    }
}

/// Takes a piece of a column. Returns it with the column of the next piece.
fn next_piece<'l>(from: &mut &'l [u8], column: usize) -> Option<(&'l [u8], usize)> {
    let comma = if column + 1 < COLUMNS { b',' } else { b'\n' };
    let end = memchr::memchr2(comma, b'\n', from)?;
    let piece = from.split_off(..=end)?;
    Some((piece, if piece[end] == b'\n' { 0 } else { column + 1 }))
}

#[cfg(test)]
mod tests {
    use cortado_protocol::wide_hash;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_texts_come_back_and_no_damage_makes_a_panic(
            texts in vec("(the same start)?[a€,\0]{0,3}(, the same end)?|[,b]{0,200}|[ -~]{40}", 0..40),
            times in 1..4_usize,
            damage: (usize, u8),
        ) {
            let texts = Vec::from_iter(texts.iter().map(String::as_str)).repeat(times);
            let lens = Vec::from_iter(texts.iter().map(|text| text.len() as u32));
            let ids = Bytes::from(texts.concat());
            let lines = Bytes::from(String::from_iter(texts.iter().map(|text| format!("{text}\n"))));
            for (section, rows) in [(Section::of_ids(ids.clone(), &lens), ids), (Section::of_lines(lines.clone()), lines)] {
                prop_assert_eq!(section.columns().and_then(|all| all.restore(rows.len() + 1)), None);
                prop_assert_eq!(section.plain(), Some(rows));
                let mut bytes = frame::to_postcard(&section).to_vec();
                let at = damage.0 % bytes.len();
                bytes[at] ^= damage.1;
                let Ok(read) = frame::from_postcard::<Section>(&bytes) else { continue };
                prop_assert!(read.plain().is_none_or(|plain| plain.len() == read.len()));
            }
        }
    }

    #[test]
    fn a_random_uuid_behind_a_source_takes_less_than_17_bytes() {
        let id = |number: u32| {
            let mut uuid = format!("{:032x}", wide_hash(&number.to_le_bytes()));
            [20, 16, 12, 8].into_iter().for_each(|at| uuid.insert(at, '-'));
            format!("{}/{uuid}", ["eu", "gateway"][number as usize % 2])
        };
        let ids = Vec::from_iter((0..2_000).map(id));
        let lens = Vec::from_iter(ids.iter().map(|id| id.len() as u32));
        let stored = frame::to_postcard(&Section::of_ids(ids.concat().into(), &lens));
        assert!(stored.len() < 17 * 2_000, "{}", stored.len());
    }

    #[test]
    fn stored_bytes_keep_their_meaning() {
        let restored = |bytes: &[u8], len| {
            frame::from_postcard::<Columns>(bytes).unwrap().restore(len).unwrap()
        };
        let planes = b"\0\x02\x01<\x01>\x01\x03\x03\x02\x02\x03\x01\x05\x05beadc\0";
        assert_eq!(restored(planes, 9), "<ab><cde>");
        let coded =
            b"\x01\x01\x02\0\x01\n\0\x01\0\x02\x02ab\x01\x04\x04\0\0\x01\x02\x04\x04\0\0\0\0";
        assert_eq!(restored(coded, 8), "a\nb\nb\na\n");
    }
}
