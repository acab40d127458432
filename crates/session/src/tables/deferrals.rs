//! The checks of foreign keys that a transaction still owes.

use std::collections::{BTreeMap, BTreeSet};

use cortado_protocol::JobId;

use super::extras::ForeignKey;

/// Each change is checked at once, by key. A violation that may still heal is noted here, and its whole table is checked later.
#[derive(Clone, Debug, Default)]
pub(crate) struct Deferrals {
    /// The tables with such violations.
    pub(crate) suspects: BTreeSet<JobId>,
    /// What `SET CONSTRAINTS` has said of all, and since then of some.
    all: Option<bool>,
    named: BTreeMap<String, bool>,
}

impl Deferrals {
    /// Defers the foreign keys with some names, or all without any, or ends that.
    pub(crate) fn set(&mut self, names: &[String], are_deferred: bool) {
        if names.is_empty() {
            (self.all, self.named) = (Some(are_deferred), BTreeMap::new());
        }
        self.named.extend(names.iter().map(|name| (name.clone(), are_deferred)));
    }

    pub(crate) fn is_deferred(&self, ForeignKey { name, rules, .. }: &ForeignKey) -> bool {
        rules.is_deferrable
            && self.named.get(name).copied().or(self.all).unwrap_or(rules.is_deferred)
    }
}
