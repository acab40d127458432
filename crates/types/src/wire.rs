//! The encoding of deltas and of the pieces between stages: varints (LEB128, zigzag when signed), and
//! values whose length follows from their type. Readers check every length and count.

use crate::column_type::ColumnType;
use crate::diagnostic::Diagnostic;
use crate::sql_state::SqlState;

/// Why bytes of a ledger or of another node can't be used. Nothing was counted from them. The
/// caller treats this as damage, since the bytes have checksums of their own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DeltaError {
    /// The bytes end before their content does.
    #[error("delta is truncated")]
    Truncated,
    /// The bytes contradict the plan or themselves.
    #[error("delta is malformed: {0}")]
    Malformed(&'static str),
    /// The batch or slot was already added; adding it again would count it twice.
    #[error("number {0} was added twice")]
    Twice(u64),
    /// The result of an aggregate has too many digits.
    #[error("{}", too_large())]
    TooLarge,
}

/// What [`DeltaError::TooLarge`] says.
#[must_use]
pub fn too_large() -> Diagnostic {
    SqlState::OUT_OF_RANGE.with(
        "a sum or average has more than 38 digits (76 for a numeric), or a result is beyond the range of float64: group by \
         more columns, or let the column have fewer fractional digits",
    )
}

/// The bits of eight bytes of a varint that say that another byte follows.
const MORE: u64 = 0x8080_8080_8080_8080;

/// Appends an unsigned varint. Up to eight bytes are made within a word: the end of a loop over them could
/// not be predicted.
#[inline(always)]
pub fn put_uint(out: &mut Vec<u8>, value: u64) {
    if value < 0x80 {
        return out.push(value as u8);
    }
    if value >> 56 != 0 {
        return put_long(out, value);
    }
    let word = (value & 0x0fff_ffff) | (value >> 28) << 32;
    let word = (word & 0x0000_3fff_0000_3fff) | (word & 0x0fff_c000_0fff_c000) << 2;
    let word = (word & 0x007f_007f_007f_007f) | (word & 0x3f80_3f80_3f80_3f80) << 1;
    let unused = word.leading_zeros() / 8;
    out.extend_from_slice(&(word | MORE >> 8 >> (8 * unused)).to_le_bytes());
    out.truncate(out.len() - unused as usize);
}

#[inline(never)]
fn put_long(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Appends a signed varint.
#[inline(always)]
pub fn put_int(out: &mut Vec<u8>, value: i128) {
    match i64::try_from(value) {
        Ok(value) => put_int64(out, value),
        Err(_) => put_wide(out, value),
    }
}

/// Appends a signed varint, with the same bytes as [`put_int`].
#[inline(always)]
pub fn put_int64(out: &mut Vec<u8>, value: i64) {
    put_uint(out, ((value << 1) ^ (value >> 63)).cast_unsigned());
}

/// The signed number that the value of a varint stands for.
#[inline]
pub fn signed(value: u64) -> i128 {
    i128::from((value >> 1) as i64 ^ -((value & 1) as i64))
}

#[inline(never)]
fn put_wide(out: &mut Vec<u8>, value: i128) {
    let mut rest = ((value << 1) ^ (value >> 127)) as u128;
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}

/// A number that is longer than any other: the carry of a sum and its remainder follow.
const CARRIED: [u8; 19] = {
    let mut bytes = [0xff; 19];
    bytes[18] = 0x04;
    bytes
};
/// Stands for the result of an aggregate that does not fit.
const TOO_LARGE: [u8; 19] = {
    let mut bytes = [0xff; 19];
    bytes[18] = 0x05;
    bytes
};

/// Appends the sum `carry * 2^128 + rest`, as a number if it is one.
#[inline]
pub fn put_sum(out: &mut Vec<u8>, carry: i64, rest: i128) {
    if carry != 0 {
        out.extend_from_slice(&CARRIED);
        put_int64(out, carry);
    }
    put_int(out, rest);
}

/// Appends the mark of a result that does not fit. Reading it gives [`DeltaError::TooLarge`].
pub fn put_too_large(out: &mut Vec<u8>) {
    out.extend_from_slice(&TOO_LARGE);
}

/// Appends a length and the bytes.
#[inline]
pub fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_uint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

/// A value that is not null.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cell<'a> {
    /// A number, or another value that is stored as one.
    Number(i128),
    Text(&'a [u8]),
}

impl Cell<'_> {
    /// Appends the value.
    #[inline(always)]
    pub fn put(self, out: &mut Vec<u8>) {
        match self {
            Self::Number(number) => put_int(out, number),
            Self::Text(text) => put_bytes(out, text),
        }
    }
}

/// Appends a value behind the byte that tells it from null; see [`Reader::present`].
#[inline]
pub fn put_nullable(out: &mut Vec<u8>, value: Option<Cell<'_>>) {
    out.push(u8::from(value.is_some()));
    value.inspect(|value| value.put(out));
}

/// Reads what the functions above wrote.
#[derive(Clone, Copy, Debug)]
pub struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    #[inline]
    pub fn byte(&mut self) -> Result<u8, DeltaError> {
        let (&first, rest) = self.0.split_first().ok_or(DeltaError::Truncated)?;
        self.0 = rest;
        Ok(first)
    }

    /// Reads a varint within a word. Reads nothing if it has more than eight bytes, or has several and is
    /// too near the end for that.
    #[inline(always)]
    pub fn short(&mut self) -> Option<u64> {
        if let [first @ ..0x80, rest @ ..] = self.0 {
            self.0 = rest;
            return Some(u64::from(*first));
        }
        let word = u64::from_le_bytes(*self.0.first_chunk()?);
        let ends = !word & MORE;
        if ends == 0 {
            return None;
        }
        self.0 = &self.0[ends.trailing_zeros() as usize / 8 + 1..];
        let word = word & (ends ^ (ends - 1));
        let word = (word & 0x007f_007f_007f_007f) | (word & 0x7f00_7f00_7f00_7f00) >> 1;
        let word = (word & 0x0000_3fff_0000_3fff) | (word & 0x3fff_0000_3fff_0000) >> 2;
        Some((word & 0x0fff_ffff) | (word >> 32) << 28)
    }

    #[inline(always)]
    pub fn uint(&mut self) -> Result<u64, DeltaError> {
        match self.short() {
            Some(value) => Ok(value),
            None => self.aside(Self::any_uint),
        }
    }

    #[inline(always)]
    pub fn int(&mut self) -> Result<i128, DeltaError> {
        match self.short() {
            Some(value) => Ok(signed(value)),
            None => self.aside(Self::any_int),
        }
    }

    /// Reads with a copy, so that this reader can stay in registers.
    #[inline(always)]
    fn aside<T>(&mut self, read: fn(&mut Self) -> T) -> T {
        let mut copy = *self;
        let value = read(&mut copy);
        *self = copy;
        value
    }

    #[inline(never)]
    fn any_uint(&mut self) -> Result<u64, DeltaError> {
        if self.0.starts_with(&TOO_LARGE) {
            return Err(DeltaError::TooLarge);
        }
        let mut value = 0u64;
        for shift in (0..64).step_by(7) {
            let byte = self.byte()?;
            if shift == 63 && byte > 1 {
                break;
            }
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err(DeltaError::Malformed("number beyond 64 bits"))
    }

    #[inline(never)]
    fn any_int(&mut self) -> Result<i128, DeltaError> {
        let mut value = 0u128;
        for shift in (0..128).step_by(7) {
            let byte = self.byte()?;
            if shift == 126 && byte > 3 {
                if byte == TOO_LARGE[18] {
                    return Err(DeltaError::TooLarge);
                }
                break;
            }
            value |= u128::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok((value >> 1) as i128 ^ -((value & 1) as i128));
            }
        }
        Err(DeltaError::Malformed("number beyond 128 bits"))
    }

    /// A sum: its carry, and what remains.
    #[inline]
    pub fn sum(&mut self) -> Result<(i64, i128), DeltaError> {
        // Nearly every sum is shorter than the mark, so its last byte tells most of them.
        if self.0.get(CARRIED.len() - 1) == CARRIED.last() {
            return self.carried_sum();
        }
        Ok((0, self.int()?))
    }

    #[cold]
    fn carried_sum(&mut self) -> Result<(i64, i128), DeltaError> {
        let mut carry = 0;
        if let Some(rest) = self.0.strip_prefix(&CARRIED[..]) {
            self.0 = rest;
            carry = self.int64()?;
        }
        Ok((carry, self.int()?))
    }

    #[inline]
    pub fn int64(&mut self) -> Result<i64, DeltaError> {
        i64::try_from(self.int()?).map_err(|_| DeltaError::Malformed("number beyond 64 bits"))
    }

    #[inline(always)]
    pub fn take(&mut self, len: u64) -> Result<&'a [u8], DeltaError> {
        let len = usize::try_from(len).map_err(|_| DeltaError::Truncated)?;
        let (bytes, rest) = self.0.split_at_checked(len).ok_or(DeltaError::Truncated)?;
        self.0 = rest;
        Ok(bytes)
    }

    #[inline(always)]
    pub fn bytes(&mut self) -> Result<&'a [u8], DeltaError> {
        let len = self.uint()?;
        self.take(len)
    }

    /// A value that is not null.
    #[inline(always)]
    pub fn cell(&mut self, is_bytes: bool) -> Result<Cell<'a>, DeltaError> {
        if !is_bytes {
            return Ok(Cell::Number(self.int()?));
        }
        let text = self.bytes()?;
        check_text(text)?;
        Ok(Cell::Text(text))
    }

    /// The encoded bytes of the next values, which have these types. Bytes that this accepts can be
    /// read again without an error.
    #[inline]
    pub fn values(&mut self, types: &[ColumnType]) -> Result<&'a [u8], DeltaError> {
        self.values_with(types, check_text)
    }

    /// Like [`Reader::values`], but texts need not be UTF-8.
    #[inline(always)]
    pub fn skip_values(&mut self, types: &[ColumnType]) -> Result<&'a [u8], DeltaError> {
        self.values_with(types, |_| Ok(()))
    }

    #[inline(always)]
    fn values_with(
        &mut self,
        types: &[ColumnType],
        check: impl Fn(&[u8]) -> Result<(), DeltaError>,
    ) -> Result<&'a [u8], DeltaError> {
        let before = self.0;
        for column in types {
            if column.nullable && !self.present()? {
                continue;
            }
            if column.ty.is_bytes() {
                check(self.bytes()?)?;
            } else {
                self.int()?;
            }
        }
        Ok(&before[..before.len() - self.0.len()])
    }

    /// The byte before a value that may be null.
    #[inline(always)]
    pub fn present(&mut self) -> Result<bool, DeltaError> {
        match self.byte()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(DeltaError::Malformed("neither null nor a value")),
        }
    }
}

/// Checks that a text from elsewhere is UTF-8, as columns guarantee.
#[inline]
pub fn check_text(text: &[u8]) -> Result<(), DeltaError> {
    if text.is_ascii() {
        return Ok(());
    }
    match simdutf8::basic::from_utf8(text) {
        Ok(_) => Ok(()),
        Err(_) => Err(DeltaError::Malformed("text is not UTF-8")),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn numbers_round_trip(signed: i128, unsigned: u64, tail: Vec<u8>) {
            let mut out = Vec::new();
            put_int(&mut out, signed);
            put_uint(&mut out, unsigned);
            put_bytes(&mut out, &tail);
            let mut reader = Reader(&out);
            prop_assert_eq!(reader.int().unwrap(), signed);
            prop_assert_eq!(reader.uint().unwrap(), unsigned);
            prop_assert_eq!(reader.bytes().unwrap(), &tail[..]);
            prop_assert!(reader.is_empty());
        }

        #[test]
        fn numbers_within_a_word_have_the_bytes_of_all_others(value: u64, tail: [u8; 8]) {
            for value in (0..64).flat_map(|bit| [value >> bit, 1 << bit, (1 << bit) - 1]) {
                let (mut out, mut expected) = (Vec::new(), Vec::new());
                put_uint(&mut out, value);
                put_long(&mut expected, value);
                prop_assert_eq!(&out, &expected);
                out.extend(tail);
                let mut reader = Reader(&out);
                prop_assert_eq!((reader.uint(), reader.0), (Ok(value), &tail[..]));
                prop_assert_eq!(Reader(&out).int(), Reader(&out).any_int());
            }
        }

        #[test]
        fn any_bytes_are_read_without_panic(bytes: Vec<u8>) {
            let mut reader = Reader(&bytes);
            while reader.int().is_ok() && reader.uint().is_ok() && reader.bytes().is_ok() {}
        }
    }

    #[test]
    fn overlong_numbers_are_refused() {
        assert!(Reader(&[0xff; 30]).uint().is_err());
        assert!(Reader(&[0xff; 30]).int().is_err());
        assert_eq!(Reader(&[0x80]).uint(), Err(DeltaError::Truncated));
    }
}
