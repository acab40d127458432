//! The keys that recent commits have written. Beyond that window, the last change of an object decides about a conflict.

use std::collections::{BTreeMap, VecDeque};

use cortado_protocol::JobId;
use cortado_protocol::catalog::Keys;
use serde::{Deserialize, Serialize};

/// The keys in the window: those of some seconds, at the highest rate of commits.
pub(crate) const WINDOW: usize = 8_192;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Writes {
    /// The oldest first.
    window: VecDeque<Write>,
    objects: BTreeMap<JobId, Versions>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Write {
    version: u64,
    object: JobId,
    key: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Versions {
    /// That of the last write.
    last: u64,
    /// That of the last write whose keys the window lacks.
    whole: u64,
}

impl Writes {
    /// The version of the last write of an object that was noted.
    pub(crate) fn last(&self, object: JobId) -> u64 {
        self.objects.get(&object).map_or(0, |versions| versions.last)
    }

    pub(crate) fn note(&mut self, version: u64, object: JobId, keys: &Keys) {
        let versions = self.objects.entry(object).or_default();
        versions.last = version;
        match keys {
            Keys::Some(keys) if keys.len() <= Keys::MOST => {
                self.window.extend(keys.iter().map(|&key| Write { version, object, key }))
            }
            _ => versions.whole = version,
        }
        for Write { version, object, .. } in
            self.window.drain(..self.window.len().saturating_sub(WINDOW))
        {
            self.objects
                .entry(object)
                .and_modify(|versions| versions.whole = versions.whole.max(version));
        }
    }

    /// Whether none of these keys was written after a version.
    pub(crate) fn are_as_of(&self, version: u64, object: JobId, keys: &Keys) -> bool {
        let Versions { last, whole } = self.objects.get(&object).copied().unwrap_or_default();
        let mut later = self.window.iter().rev().take_while(|write| write.version > version);
        match keys {
            _ if last <= version || *keys == Keys::NONE => true,
            Keys::Some(keys) if whole <= version => {
                !later.any(|write| write.object == object && keys.contains(&write.key))
            }
            _ => false,
        }
    }

    /// The object is dropped.
    pub(crate) fn forget(&mut self, object: JobId) {
        self.objects.remove(&object);
    }
}
