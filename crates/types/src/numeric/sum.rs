//! Sums of numerics. Nothing is rounded while a sum is made, so it does not depend on the order of its values.

use num_bigint::BigInt;

use super::{DIGITS, Numeric, RANGE};

/// No numeric has a digit behind this fractional one.
const SCALE: i32 = RANGE + DIGITS;
/// The first byte of a sum that is no numeric.
const LONG: u8 = b'L';

/// An exact sum.
#[derive(Clone, Debug, Default)]
pub struct Sum {
    short: Numeric,
    /// The values that did not fit into `short`, as a mantissa with [`SCALE`] fractional digits.
    long: Option<Box<BigInt>>,
}

impl Sum {
    /// Most bytes of a sum of 2^64 values.
    pub const LONG_BYTES: usize = 400;

    pub fn add(&mut self, value: Numeric) {
        match self.short.plus(value) {
            Some(sum) => self.short = sum,
            None => **self.long.get_or_insert_default() += long(value),
        }
    }

    /// Whether it holds up to [`Sum::LONG_BYTES`] beside its own size.
    pub fn is_long(&self) -> bool {
        self.long.is_some()
    }

    /// Its value. If only its fraction is too long, it has the digits of a quotient.
    pub fn total(&self) -> Option<Numeric> {
        self.exact().or_else(|| self.mean(1).filter(Numeric::is_moderate))
    }

    /// Its value, if that is a numeric.
    pub fn exact(&self) -> Option<Numeric> {
        let Some(all) = self.all() else { return Some(self.short) };
        Numeric::parse(format!("{all}e-{SCALE}").as_bytes()).ok()
    }

    /// Its value, divided by a count, with the digits of a quotient.
    pub fn mean(&self, count: u64) -> Option<Numeric> {
        let first_digits = || {
            let all = self.all()?.to_string();
            let (first, rest) = all.split_at_checked(DIGITS as usize)?;
            Numeric::parse(format!("{first}e{}", rest.len() as i32 - SCALE).as_bytes()).ok()
        };
        self.exact().or_else(first_digits)?.divided(Numeric::of_decimal(count.into(), 0))
    }

    /// Appends bytes that depend on its value only.
    pub fn encode(&self, out: &mut Vec<u8>) {
        if let Some(exact) = self.exact() {
            return exact.encode(out);
        }
        out.push(LONG);
        out.extend(self.all().unwrap_or_default().to_signed_bytes_le());
    }

    /// Adds an encoded sum or numeric; `None` if the bytes are neither.
    pub fn add_encoded(&mut self, bytes: &[u8]) -> Option<()> {
        match bytes {
            [LONG, rest @ ..] if rest.len() <= Self::LONG_BYTES => {
                **self.long.get_or_insert_default() += BigInt::from_signed_bytes_le(rest);
            }
            _ => self.add(Numeric::decode(bytes)?),
        }
        Some(())
    }

    fn all(&self) -> Option<BigInt> {
        self.long.as_deref().map(|rest| rest + long(self.short))
    }
}

fn long(number: Numeric) -> BigInt {
    let (mantissa, exponent) = number.parts();
    mantissa * BigInt::from(10).pow((exponent + SCALE) as u32)
}
