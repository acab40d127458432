//! Selection vectors: the rows for which a test holds.

use crate::vectorized;

/// For each byte, the places of its set bits.
static PLACES: [[u8; 8]; 256] = {
    let (mut all, mut byte) = ([[0; 8]; 256], 0);
    while byte < all.len() {
        let (mut bits, mut nth) = (byte, 0);
        while bits != 0 {
            all[byte][nth] = bits.trailing_zeros() as u8;
            (bits, nth) = (bits & (bits - 1), nth + 1);
        }
        byte += 1;
    }
    all
};

/// Multiplying by it moves the lowest bit of each byte of a word into the highest byte.
const GATHER_BITS: u64 = 0x0102_0408_1020_4080;

/// The rows for which `is_taken` holds. It has no branch, since none could be predicted, and no test waits for an earlier one.
#[inline]
pub fn rows_where(is_taken: impl ExactSizeIterator<Item = bool>) -> Vec<u32> {
    let mut marks = vec![0; is_taken.len().next_multiple_of(8)];
    vectorized(
        #[inline(always)]
        || {
            for (mark, is_taken) in marks.iter_mut().zip(is_taken) {
                *mark = u8::from(is_taken);
            }
        },
    );
    marked(marks.as_chunks().0)
}

/// The places of the ones among zeros.
fn marked(marks: &[[u8; 8]]) -> Vec<u32> {
    vectorized(
        #[inline(always)]
        || {
            let (mut rows, mut taken) = (vec![0; 8 * marks.len()], 0);
            for (first, marks) in (0..).step_by(8).zip(marks) {
                let bits = u64::from_le_bytes(*marks).wrapping_mul(GATHER_BITS) >> 56;
                let places = PLACES[bits as usize].map(|place| first + u32::from(place));
                rows[taken..taken + 8].copy_from_slice(&places);
                taken += bits.count_ones() as usize;
            }
            rows.truncate(taken);
            rows
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_pattern_of_up_to_eleven_rows_gives_its_rows() {
        for (rows, pattern) in (0..12).flat_map(|rows| (0..1 << rows).map(move |of| (rows, of))) {
            let is_taken = |row: u32| pattern >> row & 1 == 1;
            let expected = Vec::from_iter((0..rows).filter(|row| is_taken(*row)));
            assert_eq!(rows_where((0..rows).map(is_taken)), expected);
        }
    }
}
