//! Sums of numerics.

use cortado_types::numeric::sum::Sum;
use cortado_types::wire::{DeltaError, put_bytes};

/// A sum for each group.
#[derive(Default)]
pub(super) struct NumericSums {
    pub(super) sums: Vec<Sum>,
    /// How many of them are long.
    long: usize,
}

impl NumericSums {
    pub(super) fn bytes(&self) -> usize {
        self.sums.capacity() * size_of::<Sum>() + self.long * Sum::LONG_BYTES
    }

    pub(super) fn clear(&mut self) {
        self.sums.fill(Sum::default());
        self.long = 0;
    }

    /// Adds the bytes of a numeric or of a sum.
    pub(super) fn add(&mut self, group: usize, bytes: &[u8]) -> Result<(), DeltaError> {
        let sum = &mut self.sums[group];
        let was_long = sum.is_long();
        sum.add_encoded(bytes).ok_or(DeltaError::Malformed("numeric"))?;
        self.long += usize::from(sum.is_long() && !was_long);
        Ok(())
    }

    pub(super) fn encode(&self, group: usize, out: &mut Vec<u8>) {
        let mut bytes = Vec::new();
        self.sums[group].encode(&mut bytes);
        put_bytes(out, &bytes);
    }
}
