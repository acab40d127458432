//! Lists of different values, for values that occur often.

use std::hash::Hash;
use std::sync::Arc;

use hashbrown::{HashMap, HashSet};

/// A list of different texts.
pub type Texts = Interned<str>;

/// Values in the order of their first use. A value's number is its place.
#[derive(Debug)]
pub struct Interned<T: ?Sized> {
    all: Vec<Arc<T>>,
    numbers: HashMap<Arc<T>, u32>,
    bytes: usize,
}

/// About the bytes of memory of a shared value beside its content: counters, its allocation, and its places in lists.
const OVERHEAD: usize = 72;

impl<T: ?Sized> Default for Interned<T> {
    fn default() -> Self {
        Self { all: Vec::new(), numbers: HashMap::new(), bytes: 0 }
    }
}

impl<T: Hash + Eq + ?Sized> Interned<T> {
    /// The number of a value.
    pub fn number<'v>(&mut self, value: &'v T) -> u32
    where
        Arc<T>: From<&'v T>,
    {
        if let Some(number) = self.numbers.get(value) {
            return *number;
        }
        let (value, number): (Arc<T>, _) = (value.into(), self.all.len() as u32);
        self.bytes += size_of_val(&*value) + OVERHEAD;
        self.all.push(Arc::clone(&value));
        self.numbers.insert(value, number);
        number
    }

    /// The value with a number that [`Interned::number`] gave.
    pub fn value(&self, number: u32) -> &T {
        &self.all[number as usize]
    }

    /// All values, in the order of their numbers.
    pub fn all(&self) -> impl Iterator<Item = &T> {
        self.all.iter().map(|value| &**value)
    }

    /// Estimated bytes of memory that it takes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}

/// Texts that their users share. A text goes once nobody uses it.
#[derive(Debug, Default)]
pub struct SharedTexts {
    all: HashSet<Arc<str>>,
    bytes: usize,
}

impl SharedTexts {
    /// The shared copy of a text.
    pub fn share(&mut self, text: &str) -> Arc<str> {
        let new = |text: &str| {
            self.bytes += text.len() + OVERHEAD;
            Arc::from(text)
        };
        Arc::clone(self.all.get_or_insert_with(text, new))
    }

    /// Drops the texts without a user.
    pub fn drop_unused(&mut self) {
        self.all.retain(|text| Arc::strong_count(text) > 1);
        self.all.shrink_to_fit();
        self.bytes = self.all.iter().map(|text| text.len() + OVERHEAD).sum();
    }

    /// Estimated bytes of memory that they take.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}
