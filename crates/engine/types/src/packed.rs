//! A packed list of numbers: the least one, a width of 0, 1, 2, 4 or 8 bytes, and each number's distance from the least
//! one in that width.

use crate::wire::{DeltaError, Reader, put_int64};

pub fn put_numbers(out: &mut Vec<u8>, numbers: &[i64]) {
    fn put<const WIDTH: usize>(out: &mut Vec<u8>, numbers: &[i64], least: i64) {
        out.push(WIDTH as u8);
        let start = out.len();
        out.resize(start + WIDTH * numbers.len(), 0);
        for (to, number) in out[start..].as_chunks_mut::<WIDTH>().0.iter_mut().zip(numbers) {
            to.copy_from_slice(&number.wrapping_sub(least).to_le_bytes()[..WIDTH]);
        }
    }
    let first = numbers.first().copied().unwrap_or(0);
    let (least, most) =
        numbers.iter().fold((first, first), |(least, most), n| (least.min(*n), most.max(*n)));
    put_int64(out, least);
    match most.abs_diff(least) {
        0 => out.push(0),
        1..=0xff => put::<1>(out, numbers, least),
        0x100..=0xffff => put::<2>(out, numbers, least),
        0x1_0000..=0xffff_ffff => put::<4>(out, numbers, least),
        _ => put::<8>(out, numbers, least),
    }
}

pub fn numbers(reader: &mut Reader<'_>, count: usize) -> Result<Vec<i64>, DeltaError> {
    fn read<const WIDTH: usize>(bytes: &[u8], least: i64) -> Vec<i64> {
        let number = |bytes: &[u8; WIDTH]| {
            let mut word = [0; 8];
            word[..WIDTH].copy_from_slice(bytes);
            least.wrapping_add(i64::from_le_bytes(word))
        };
        bytes.as_chunks::<WIDTH>().0.iter().map(number).collect()
    }
    let (least, width) = (reader.int64()?, reader.byte()?);
    let bytes = reader.take(count as u64 * u64::from(width))?;
    Ok(match width {
        0 => vec![least; count],
        1 => read::<1>(bytes, least),
        2 => read::<2>(bytes, least),
        4 => read::<4>(bytes, least),
        8 => read::<8>(bytes, least),
        _ => return Err(DeltaError::Malformed("width of numbers")),
    })
}
