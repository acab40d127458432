//! Sums of whole numbers and decimals, exact whatever their order and size.

use cortado_types::wire::{DeltaError, Reader, put_sum};

/// A sum for each group.
#[derive(Default)]
pub(super) struct Sums {
    /// The sums modulo 2^128.
    pub(super) numbers: Vec<i128>,
    /// How often each sum went beyond 128 bits; empty as long as none has. Only a result can be too
    /// large.
    carries: Vec<i64>,
}

impl Sums {
    pub(super) fn bytes(&self) -> usize {
        self.numbers.capacity() * size_of::<i128>() + self.carries.capacity() * size_of::<i64>()
    }

    pub(super) fn clear(&mut self) {
        self.numbers.fill(0);
        self.carries.clear();
    }

    /// A sum as `carry * 2^128 + rest`.
    #[inline]
    pub(super) fn get(&self, group: usize) -> (i64, i128) {
        (self.carries.get(group).copied().unwrap_or(0), self.numbers[group])
    }

    /// Adds `carry * 2^128 + value` to a sum.
    #[inline]
    pub(super) fn add(&mut self, group: usize, carry: i64, value: i128) {
        let (sum, over) = self.numbers[group].overflowing_add(value);
        self.numbers[group] = sum;
        if over || carry != 0 {
            self.carry_over(group, carry, over, value);
        }
    }

    #[cold]
    fn carry_over(&mut self, group: usize, carry: i64, over: bool, value: i128) {
        let own = match (over, value < 0) {
            (false, _) => 0,
            (true, true) => -1,
            (true, false) => 1,
        };
        self.carries.resize(self.numbers.len(), 0);
        self.carries[group] = self.carries[group].saturating_add(carry).saturating_add(own);
    }

    pub(super) fn encode(&self, group: usize, out: &mut Vec<u8>) {
        let (carry, rest) = self.get(group);
        put_sum(out, carry, rest);
    }

    #[inline]
    pub(super) fn merge(
        &mut self,
        group: usize,
        reader: &mut Reader<'_>,
    ) -> Result<(), DeltaError> {
        let (carry, rest) = reader.sum()?;
        self.add(group, carry, rest);
        Ok(())
    }
}
