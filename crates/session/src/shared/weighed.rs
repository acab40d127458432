//! A cache whose entries come with their sizes.

use std::hash::Hash;

use quick_cache::sync::{Cache, DefaultLifecycle};
use quick_cache::{DefaultHashBuilder, OptionsBuilder, Weighter};

pub(crate) struct Weighed<K, V>(Cache<K, (V, usize), BySize>);

#[derive(Clone)]
struct BySize;

impl BySize {
    /// The bytes of an entry beside its value.
    const LEAST: usize = 512;
}

impl<K, V> Weighter<K, (V, usize)> for BySize {
    fn weight(&self, _: &K, (_, bytes): &(V, usize)) -> u64 {
        bytes.saturating_add(Self::LEAST) as u64
    }
}

impl<K: Eq + Hash, V: Clone> Weighed<K, V> {
    pub(super) fn within(bytes: usize) -> Self {
        let mut options = OptionsBuilder::new();
        // In one shard an entry may take most of the room.
        options.shards(1).estimated_items_capacity(1_024).weight_capacity(bytes as u64);
        let options = options.build().expect("all required options are set");
        Self(Cache::with_options(
            options,
            BySize,
            DefaultHashBuilder::default(),
            DefaultLifecycle::default(),
        ))
    }

    pub(crate) fn get(&self, key: &K) -> Option<V> {
        self.0.get(key).map(|(value, _)| value)
    }

    pub(crate) fn insert(&self, key: K, value: V, bytes: usize) {
        self.0.insert(key, (value, bytes));
    }

    pub(super) fn remove(&self, key: &K) {
        self.0.remove(key);
    }

    pub(super) fn get_or_default(&self, key: K) -> V
    where
        V: Default,
    {
        self.get(&key).unwrap_or_else(|| {
            let new = V::default();
            self.insert(key, new.clone(), 0);
            new
        })
    }
}
