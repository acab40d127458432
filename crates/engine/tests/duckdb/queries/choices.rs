//! The choices from which a query is made. They are recorded, and 0 is always the simplest one, so a query can be
//! shrunk by editing its choices (MacIver and Donaldson, "Test-case reduction via test-case generation", 2020).

use crate::support::Random;

pub(super) struct Choices {
    made: Vec<u64>,
    next: usize,
    /// Without it, all choices beyond the recorded ones are 0.
    random: Option<Random>,
}

impl Choices {
    pub(super) fn of_seed(seed: u64) -> Self {
        Self { made: Vec::new(), next: 0, random: Some(Random(seed)) }
    }

    pub(super) fn replay(made: Vec<u64>) -> Self {
        Self { made, next: 0, random: None }
    }

    /// The choices that were used.
    pub(super) fn into_made(mut self) -> Vec<u64> {
        self.made.truncate(self.next);
        self.made
    }

    pub(super) fn below(&mut self, end: usize) -> usize {
        if self.next == self.made.len() {
            self.made.push(self.random.as_mut().map_or(0, |random| random.below(end as u64)));
        }
        self.next += 1;
        self.made[self.next - 1] as usize % end
    }

    pub(super) fn chance(&mut self, percent: usize) -> bool {
        self.below(100) >= 100 - percent
    }

    pub(super) fn pick<T: Clone>(&mut self, from: &[T]) -> T {
        from[self.below(from.len())].clone()
    }
}

/// Deletes and zeroes runs of choices. `better` gives the choices that an attempt has used, if it is kept.
pub(super) fn shrink(mut made: Vec<u64>, mut better: impl FnMut(Vec<u64>) -> Option<Vec<u64>>) {
    for length in [32, 8, 4, 3, 2, 1, 5, 2, 1] {
        let mut start = 0;
        while start < made.len() {
            let run = start..made.len().min(start + length);
            let (mut deleted, mut zeroed) = (made.clone(), made.clone());
            deleted.drain(run.clone());
            zeroed[run].fill(0);
            match better(zeroed).or_else(|| better(deleted)) {
                Some(kept) => made = kept,
                None => start += length.div_ceil(4),
            }
        }
    }
}
