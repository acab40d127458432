//! The dense forms of a [vector's bytes](super::encoding), which take longer to read.
//!
//! A dense list has a base, a factor, a width in bits, and that many bits for each number. The number is the base plus the
//! factor times these bits. If the list ascends, each number is the base of the next one.

use cortado_types::batch::Span;
use cortado_types::packed::extremes;
use cortado_types::vectorized;
use cortado_types::wire::{DeltaError, Reader, put_bytes, put_int64, put_uint};

const DAMAGED: DeltaError = DeltaError::Malformed("dense column");
/// Added to the width.
const ASCENDS: u8 = 0x80;
/// The widest number that one unaligned read of eight bytes covers. Wider numbers take whole words.
const MOST_BITS: u32 = 56;
/// A number with so many digits fits 64 bits.
const MOST_DIGITS: usize = 18;
/// Longer stems stay in their texts, which bounds the bytes that a damaged list can spell.
const STEM_BYTES: usize = 64;

pub(super) fn put_list(out: &mut Vec<u8>, numbers: &[i64]) {
    let (base, ascends) = (extremes(numbers).unwrap_or_default().0, numbers.is_sorted());
    let mut last = base;
    let distance = |number: &i64| {
        number.abs_diff(if ascends { std::mem::replace(&mut last, *number) } else { base })
    };
    let mut distances = Vec::from_iter(numbers.iter().map(distance));
    let factor = common_factor(&distances);
    if factor > 1 {
        distances.iter_mut().for_each(|distance| *distance /= factor);
    }
    let bits = u64::BITS - distances.iter().fold(0, |all, own| all | own).leading_zeros();
    let bits = if bits > MOST_BITS { u64::BITS } else { bits };
    put_int64(out, base);
    put_uint(out, factor);
    out.push(bits as u8 | if ascends { ASCENDS } else { 0 });
    let (mut pending, mut filled) = (0_u128, 0);
    for distance in distances {
        (pending, filled) = (pending | u128::from(distance) << filled, filled + bits);
        if filled >= u64::BITS {
            out.extend((pending as u64).to_le_bytes());
            (pending, filled) = (pending >> u64::BITS, filled - u64::BITS);
        }
    }
    out.extend(&pending.to_le_bytes()[..filled.div_ceil(8) as usize]);
}

fn common_factor(numbers: &[u64]) -> u64 {
    let mut factor = 0;
    for mut number in numbers.iter().copied() {
        while factor != 0 && number % factor != 0 {
            (number, factor) = (factor, number % factor);
        }
        factor = if factor == 0 { number } else { factor };
        if factor == 1 {
            break;
        }
    }
    factor
}

pub(super) fn list(reader: &mut Reader<'_>, count: usize) -> Result<Vec<i64>, DeltaError> {
    let (base, factor, width) = (reader.int64()?, reader.uint()?.cast_signed(), reader.byte()?);
    let bits = u32::from(width & !ASCENDS);
    if bits > MOST_BITS && bits != u64::BITS {
        return Err(DAMAGED);
    }
    let bytes = reader.take((count as u64 * u64::from(bits)).div_ceil(8))?;
    let mut numbers = match bits {
        ..=7 => unpack::<8>(bytes, bits, count),
        8..=14 => unpack::<4>(bytes, bits, count),
        15..=28 => unpack::<2>(bytes, bits, count),
        _ => unpack::<1>(bytes, bits, count),
    };
    if factor != 1 {
        numbers.iter_mut().for_each(|distance| *distance = distance.wrapping_mul(factor));
    }
    if width & ASCENDS != 0 {
        numbers.iter_mut().fold(base, |last, number| {
            *number = last.wrapping_add(*number);
            *number
        });
    } else if base != 0 {
        numbers.iter_mut().for_each(|number| *number = base.wrapping_add(*number));
    }
    Ok(numbers)
}

/// So many numbers of so many bits, of which one read of a word gets `N`.
fn unpack<const N: usize>(bytes: &[u8], bits: u32, count: usize) -> Vec<i64> {
    let (mask, bits) = (u64::MAX.unbounded_shr(u64::BITS - bits), bits as usize);
    let numbers = |nth: usize| -> [i64; N] {
        let bit = nth * N * bits;
        let rest = bytes.get(bit / 8..).unwrap_or_default();
        let word = match rest.first_chunk() {
            Some(word) => u64::from_le_bytes(*word),
            None => rest.iter().rfold(0, |word, byte| word << 8 | u64::from(*byte)),
        };
        std::array::from_fn(|at| (word >> (bit % 8 + at * bits) & mask).cast_signed())
    };
    let all = vectorized(
        #[inline(always)]
        || Vec::from_iter((0..count.div_ceil(N)).map(numbers)),
    );
    let mut all = all.into_flattened();
    all.truncate(count);
    all
}

/// Texts that are one stem and a number, such as `INV-0042`.
pub(super) struct Numbered<'t> {
    stem: &'t [u8],
    /// Zeros fill a shorter number up to so many digits.
    digits: u8,
    numbers: Vec<i64>,
}

impl<'t> Numbered<'t> {
    /// `None` unless all texts are of that kind. A null gets some number.
    pub(super) fn of(texts: impl Iterator<Item = Option<&'t [u8]>> + Clone) -> Option<Self> {
        let first = texts.clone().flatten().next()?;
        let stem =
            &first[..first.iter().rposition(|byte| !byte.is_ascii_digit()).map_or(0, |at| at + 1)];
        let digits = texts.clone().flatten().map(<[u8]>::len).min()?.checked_sub(stem.len())?;
        if stem.len() > STEM_BYTES || digits == 0 {
            return None;
        }
        let number = |text: Option<&[u8]>| {
            let own = text.unwrap_or(first).strip_prefix(stem)?;
            let is_plain = own.len() <= MOST_DIGITS && (own.len() == digits || own[0] != b'0');
            own.iter().try_fold(0, |number, digit| {
                (is_plain && digit.is_ascii_digit()).then(|| 10 * number + i64::from(digit - b'0'))
            })
        };
        Some(Self {
            stem,
            numbers: texts.map(number).collect::<Option<_>>()?,
            digits: digits as u8,
        })
    }

    pub(super) fn put(&self, out: &mut Vec<u8>) {
        put_bytes(out, self.stem);
        out.push(self.digits);
        put_list(out, &self.numbers);
    }

    pub(super) fn read(reader: &mut Reader<'t>, count: usize) -> Result<Self, DeltaError> {
        let (stem, digits, numbers) = (reader.bytes()?, reader.byte()?, list(reader, count)?);
        let is_valid = stem.len() <= STEM_BYTES && usize::from(digits) <= MOST_DIGITS;
        is_valid.then_some(Self { stem, digits, numbers }).ok_or(DAMAGED)
    }

    /// The span of each text, and their bytes.
    pub(super) fn spell(&self) -> (Vec<Span>, Vec<u8>) {
        let (stem, least) = (self.stem.len(), usize::from(self.digits));
        let length = |number: i64| {
            least.max(number.cast_unsigned().checked_ilog10().unwrap_or(0) as usize + 1)
        };
        let most = self.numbers.iter().map(|number| number.cast_unsigned()).max().unwrap_or(0);
        // Each text has a place of one size, so one copy writes all stems.
        let mut pattern = self.stem.to_vec();
        pattern.resize(stem + length(most.cast_signed()), b'0');
        let mut texts = pattern.repeat(self.numbers.len());
        let places = texts.chunks_exact_mut(pattern.len()).zip((0..).step_by(pattern.len()));
        let spans = places.zip(&self.numbers).map(|((text, start), number)| {
            let (end, mut rest) = (stem + length(*number), number.cast_unsigned());
            for digit in text[stem..end].iter_mut().rev() {
                (*digit, rest) = (b'0' + (rest % 10) as u8, rest / 10);
            }
            (start, start + end as u32)
        });
        (spans.collect(), texts)
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn bytes_of(numbers: &[i64]) -> Vec<u8> {
        let mut bytes = Vec::new();
        put_list(&mut bytes, numbers);
        bytes
    }

    fn spelled(texts: &[String]) -> Option<Vec<String>> {
        let mut bytes = Vec::new();
        Numbered::of(texts.iter().map(|text| Some(text.as_bytes())))?.put(&mut bytes);
        let (spans, all) = Numbered::read(&mut Reader(&bytes), texts.len()).unwrap().spell();
        let text = |(start, end): Span| all[start as usize..end as usize].to_vec();
        Some(spans.into_iter().map(|span| String::from_utf8(text(span)).unwrap()).collect())
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_numbers_come_back(mut numbers in vec(any::<i64>(), 0..40), shift in 0..64, factor in 1..9_i64, ascends: bool) {
            numbers.iter_mut().for_each(|number| *number = (*number >> shift) / factor * factor);
            if ascends {
                numbers.sort_unstable();
            }
            let bytes = bytes_of(&numbers);
            let mut reader = Reader(&bytes);
            prop_assert_eq!(&list(&mut reader, numbers.len()).unwrap(), &numbers);
            prop_assert!(reader.is_empty());
        }

        #[test]
        fn texts_that_pass_for_numbered_come_back(texts in vec("a-[019]{1,3}|a-[0-9]{17,19}|a?-?1?", 1..4)) {
            prop_assert!(spelled(&texts).is_none_or(|spelled| spelled == texts));
        }
    }

    #[test]
    fn numbers_may_be_padded_but_all_in_one_way() {
        let is_numbered = |texts: &[&str]| {
            spelled(&Vec::from_iter(texts.iter().map(|text| (*text).to_owned()))).is_some()
        };
        assert!(is_numbered(&["INV-0042", "INV-12345"]) && is_numbered(&["7", "0", "10"]));
        assert!(!is_numbered(&["INV-7", "INV-07"]) && !is_numbered(&["a1", "b1"]));
    }

    #[test]
    fn stored_bytes_keep_their_meaning() {
        assert_eq!(bytes_of(&[1_000, 3_000, 6_000]), [0xd0, 0x0f, 0xe8, 0x07, 0x82, 0b11_10_00]);
        assert_eq!(bytes_of(&[5, -1, 2]), [1, 3, 2, 0b01_00_10]);
    }
}
