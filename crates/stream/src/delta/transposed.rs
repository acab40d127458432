//! Ids and lines, stored column by column. Like stands beside like there, so the fastest level of zstd gets what the
//! slow levels get of rows. A random UUID takes its 16 bytes, without a rule that knows UUIDs.
//!
//! The n-th column of ids has the n-th last byte of each id. The n-th column of lines has the n-th piece of each line,
//! with the comma or the line feed that ends the piece.

use bytes::Bytes;
use cortado_protocol::frame;
use serde::{Deserialize, Serialize};

use super::zipped::Zipped;

/// The last column of lines has all that is left of each line.
const COLUMNS: usize = 64;

/// Its first byte differs from that of a frame of zstd.
#[derive(Serialize, Deserialize)]
pub(super) enum Transposed {
    Ids { lens: Zipped, columns: Zipped },
    Lines(Vec<Zipped>),
}

impl Transposed {
    /// Ids with these lengths, one behind the other.
    pub(super) fn of_ids(ids: &[u8], lens: &[u32]) -> Option<Self> {
        let mut columns = vec![0; ids.len()];
        for_each_byte(lens, ids.len(), |in_ids, in_columns| columns[in_columns] = ids[in_ids])?;
        let lens = Zipped::new(frame::to_postcard(&lens));
        Some(Self::Ids { lens, columns: Zipped::new(columns.into()) })
    }

    /// Lines that end with line feeds.
    pub(super) fn of_lines(mut lines: &[u8]) -> Option<Self> {
        let (mut columns, mut at) = (Vec::<Vec<u8>>::new(), 0);
        while !lines.is_empty() {
            if at == columns.len() {
                columns.push(Vec::new());
            }
            at = move_piece(&mut lines, &mut columns[at], at)?;
        }
        let columns = columns.into_iter().map(|column| Zipped::new(column.into()));
        (at == 0).then(|| Self::Lines(columns.collect()))
    }

    /// The ids or the lines; `None` unless they have so many bytes.
    pub(super) fn restore(&self, len: usize) -> Option<Bytes> {
        let mut rows = Vec::new();
        match self {
            Self::Ids { lens, columns } => {
                let lens: Vec<u32> = frame::from_postcard(&lens.plain()?).ok()?;
                let columns = columns.plain()?;
                rows.resize(columns.len(), 0);
                for_each_byte(&lens, columns.len(), |in_ids, in_columns| {
                    rows[in_ids] = columns[in_columns]
                })?;
            }
            Self::Lines(columns) => {
                let left = columns.iter().try_fold(len, |left, own| left.checked_sub(own.len));
                left.filter(|left| *left == 0)?;
                let columns: Vec<_> = columns.iter().map(Zipped::plain).collect::<Option<_>>()?;
                let (mut rests, mut at) = (Vec::from_iter(columns.iter().map(|own| &own[..])), 0);
                rows.reserve_exact(len);
                while rows.len() < len {
                    at = move_piece(rests.get_mut(at)?, &mut rows, at)?;
                }
            }
        }
        (rows.len() == len).then(|| rows.into())
    }
}

/// Visits the two places of each byte of some ids; `None` unless the ids have so many bytes in all.
fn for_each_byte(lens: &[u32], bytes: usize, mut visit: impl FnMut(usize, usize)) -> Option<()> {
    if lens.iter().map(|len| u64::from(*len)).sum::<u64>() != bytes as u64 {
        return None;
    }
    // First the number of ids with each length, and then the next place in each column.
    let mut next = vec![0_u32; lens.iter().max().map_or(0, |most| *most as usize + 1)];
    lens.iter().for_each(|len| next[*len as usize] += 1);
    let (mut longer, mut start) = (lens.len() as u32, 0);
    for place in &mut next {
        longer -= std::mem::replace(place, start);
        start += longer;
    }
    let mut end = 0;
    for len in lens.iter().map(|len| *len as usize) {
        end += len;
        for (place, in_ids) in next.iter_mut().zip((end - len..end).rev()) {
            visit(in_ids, *place as usize);
            *place += 1;
        }
    }
    Some(())
}

/// Moves a piece of a column. Returns the column of the next piece.
fn move_piece(from: &mut &[u8], to: &mut Vec<u8>, column: usize) -> Option<usize> {
    let comma = if column + 1 < COLUMNS { b',' } else { b'\n' };
    let end = memchr::memchr2(comma, b'\n', from)?;
    let piece = from.split_off(..=end)?;
    to.extend_from_slice(piece);
    Some(if piece[end] == b'\n' { 0 } else { column + 1 })
}

#[cfg(test)]
mod tests {
    use cortado_protocol::wide_hash;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn of_ids(ids: &[String]) -> Transposed {
        let lens = Vec::from_iter(ids.iter().map(|id| id.len() as u32));
        Transposed::of_ids(ids.concat().as_bytes(), &lens).unwrap()
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_texts_come_back_and_no_damage_makes_a_panic(
            texts in vec("[a€,\0]{0,6}|[,b]{0,200}", 0..12),
            damage: (usize, u8),
        ) {
            let lines = String::from_iter(texts.iter().map(|text| format!("{text}\n")));
            let of_lines = Transposed::of_lines(lines.as_bytes()).unwrap();
            for (transposed, rows) in [(of_ids(&texts), texts.concat()), (of_lines, lines)] {
                prop_assert_eq!(transposed.restore(rows.len() + 1), None);
                prop_assert_eq!(transposed.restore(rows.len()).unwrap(), rows.as_bytes());
                let mut bytes = frame::to_postcard(&transposed).to_vec();
                let at = damage.0 % bytes.len();
                bytes[at] ^= damage.1;
                let read = frame::from_postcard::<Transposed>(&bytes).ok();
                let read = read.and_then(|read| read.restore(rows.len()));
                prop_assert!(read.is_none_or(|read| read.len() == rows.len()));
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
        let stored = frame::to_postcard(&of_ids(&Vec::from_iter((0..2_000).map(id))));
        assert!(stored.len() < 17 * 2_000, "{}", stored.len());
    }

    #[test]
    fn stored_bytes_keep_their_meaning() {
        let restored = |bytes: &[u8], len| {
            frame::from_postcard::<Transposed>(bytes).unwrap().restore(len).unwrap()
        };
        assert_eq!(restored(b"\0\x03\x03\x02\x02\x03\x05\x05beadc", 5), "abcde");
        assert_eq!(restored(b"\x01\x02\x04\x04a,c\n\x02\x02b\n", 6), "a,b\nc\n");
    }
}
