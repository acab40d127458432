//! A packed list of numbers: the least one, a width of 0, 1, 2, 4 or 8 bytes, and each number's distance from the least
//! one in that width.

use crate::wire::{DeltaError, Reader, put_int64};
use crate::{rows_where, vectorized};

pub fn put_numbers(out: &mut Vec<u8>, numbers: &[i64]) {
    fn put<const WIDTH: usize>(out: &mut Vec<u8>, numbers: &[i64], least: i64) {
        out.push(WIDTH as u8);
        let start = out.len();
        out.resize(start + WIDTH * numbers.len(), 0);
        vectorized(
            #[inline(always)]
            || {
                for (to, number) in out[start..].as_chunks_mut::<WIDTH>().0.iter_mut().zip(numbers)
                {
                    to.copy_from_slice(&number.wrapping_sub(least).to_le_bytes()[..WIDTH]);
                }
            },
        );
    }
    let (least, most) = extremes(numbers).unwrap_or_default();
    put_int64(out, least);
    match most.abs_diff(least) {
        0 => out.push(0),
        1..=0xff => put::<1>(out, numbers, least),
        0x100..=0xffff => put::<2>(out, numbers, least),
        0x1_0000..=0xffff_ffff => put::<4>(out, numbers, least),
        _ => put::<8>(out, numbers, least),
    }
}

/// The least and the greatest one.
pub fn extremes(numbers: &[i64]) -> Option<(i64, i64)> {
    let first = *numbers.first()?;
    vectorized(
        #[inline(always)]
        || {
            let (mut least, mut most) = (first, first);
            for number in numbers {
                (least, most) = (least.min(*number), most.max(*number));
            }
            Some((least, most))
        },
    )
}

pub fn numbers(reader: &mut Reader<'_>, count: usize) -> Result<Vec<i64>, DeltaError> {
    Ok(PackedNumbers::read(reader, count)?.map(None, |number| number))
}

/// Some rows in ascending order; `None` stands for all.
pub type SomeRows<'s> = Option<&'s [u32]>;

/// A list whose numbers are read where they lie.
#[derive(Clone, Copy)]
pub struct PackedNumbers<'b> {
    least: i64,
    width: u8,
    count: usize,
    bytes: &'b [u8],
}

/// Evaluates `$body` with an iterator over the numbers of the selected rows. Each width gets loops of its own.
macro_rules! with_rows {
    ($list:ident, $rows:ident, |$all:ident| $body:expr) => {
        match $list.width {
            0 => with_rows!(@ vec![[0_u8; 0]; $list.count], $list, $rows, $all, $body),
            1 => with_rows!(@ $list.bytes.as_chunks::<1>().0, $list, $rows, $all, $body),
            2 => with_rows!(@ $list.bytes.as_chunks::<2>().0, $list, $rows, $all, $body),
            4 => with_rows!(@ $list.bytes.as_chunks::<4>().0, $list, $rows, $all, $body),
            _ => with_rows!(@ $list.bytes.as_chunks::<8>().0, $list, $rows, $all, $body),
        }
    };
    (@ $items:expr, $list:ident, $rows:ident, $all:ident, $body:expr) => {{
        let (items, least) = (&$items[..], $list.least);
        if let Some(rows) = $rows {
            let $all = rows.iter().map(move |row| unpack(least, items[*row as usize]));
            $body
        } else {
            let $all = items.iter().map(move |item| unpack(least, *item));
            $body
        }
    }};
}

#[inline(always)]
fn unpack<const WIDTH: usize>(least: i64, distance: [u8; WIDTH]) -> i64 {
    let mut word = [0; 8];
    word[..WIDTH].copy_from_slice(&distance);
    least.wrapping_add(i64::from_le_bytes(word))
}

impl<'b> PackedNumbers<'b> {
    pub fn read(reader: &mut Reader<'b>, count: usize) -> Result<Self, DeltaError> {
        let (least, width) = (reader.int64()?, reader.byte()?);
        let bytes = reader.take(count as u64 * u64::from(width))?;
        match width {
            0 | 1 | 2 | 4 | 8 => Ok(Self { least, width, count, bytes }),
            _ => Err(DeltaError::Malformed("width of numbers")),
        }
    }

    /// Two numbers between which all lie, if the width tells.
    pub fn bounds(self) -> Option<[i64; 2]> {
        let span = 1_i64.checked_shl(8 * u32::from(self.width))? - 1;
        Some([self.least, self.least.checked_add(span)?])
    }

    /// The number of a row, if the list has that row.
    pub fn get(self, row: usize) -> Option<i64> {
        let (width, mut word) = (usize::from(self.width), [0; 8]);
        word[..width].copy_from_slice(self.bytes.get(row * width..)?.get(..width)?);
        (row < self.count).then(|| unpack(self.least, word))
    }

    #[inline]
    pub fn map<T>(self, rows: SomeRows<'_>, make: impl FnMut(i64) -> T) -> Vec<T> {
        with_rows!(self, rows, |all| all.map(make).collect())
    }

    /// Those of the rows whose numbers pass.
    #[inline]
    pub fn select(self, rows: SomeRows<'_>, passes: impl Fn(i64) -> bool) -> Vec<u32> {
        let mut passed = with_rows!(self, rows, |all| rows_where(all.map(&passes)));
        if let Some(rows) = rows {
            passed.iter_mut().for_each(|at| *at = rows[*at as usize]);
        }
        passed
    }
}
