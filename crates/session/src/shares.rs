//! What each name holds of a node without a turn: memory, temporary files, scratch files and their bytes. Nobody waits for these.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use cortado_protocol::limits::exceeds_share;

use crate::lock;

/// How much of something each name has.
#[derive(Default)]
pub struct Shares(Mutex<Taken>);

#[derive(Default)]
struct Taken {
    all: u64,
    by_name: HashMap<String, u64>,
}

/// An amount that a name has, until it is dropped.
pub struct Share {
    of: Arc<Shares>,
    name: String,
    amount: u64,
}

impl Shares {
    /// Gives a name so much of a total; `None` if that would [leave too little](exceeds_share) for the others.
    #[must_use]
    pub fn take(self: &Arc<Self>, name: &str, amount: u64, total: u64) -> Option<Share> {
        let mut share = self.nothing(name);
        share.grow(amount, |all| total.checked_sub(all + amount)).then_some(share)
    }

    /// A share that may grow.
    #[must_use]
    pub fn nothing(self: &Arc<Self>, name: &str) -> Share {
        Share { of: Arc::clone(self), name: name.to_owned(), amount: 0 }
    }
}

impl Share {
    /// Adds to it, if the name may have that. `left` gets what all names have, and says what would stay free.
    pub fn grow(&mut self, amount: u64, left: impl FnOnce(u64) -> Option<u64>) -> bool {
        let Taken { all, by_name } = &mut *lock(&self.of.0);
        let own = by_name.get(&self.name).unwrap_or(&0) + amount;
        let fits = left(*all).is_some_and(|left| !exceeds_share(own, left));
        if fits && amount > 0 {
            by_name.insert(self.name.clone(), own);
            (*all, self.amount) = (*all + amount, self.amount + amount);
        }
        fits
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        let Taken { all, by_name } = &mut *lock(&self.of.0);
        *all -= self.amount;
        let own = by_name.remove(&self.name).unwrap_or(0) - self.amount;
        by_name.extend((own > 0).then(|| (std::mem::take(&mut self.name), own)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_name_leaves_a_fifth_of_what_it_finds() {
        let shares = Arc::new(Shares::default());
        let all_for = |name| Vec::from_iter(std::iter::from_fn(|| shares.take(name, 1, 125)));
        let taken = ["ann", "bob", "eve"].map(all_for);
        assert_eq!(taken.each_ref().map(Vec::len), [100, 20, 4]);
        drop(taken);
        assert!(lock(&shares.0).by_name.is_empty());
        assert_eq!(all_for("eve").len(), 100);
    }
}
