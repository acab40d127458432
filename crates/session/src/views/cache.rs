//! Remembers which view has a name, so that a query needs only a snapshot and its pages.
//!
//! An entry may be out of date. The snapshot lists the stream's views, and so shows that before any row is read.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

use cortado_protocol::catalog::NameId;
use cortado_protocol::rights::Caller;
use cortado_protocol::view::ViewId;

use super::named::OpenView;
use crate::lock::lock;

/// Most entries.
const ENTRIES: usize = 256;
/// Most bytes of their definitions.
const BYTES: usize = 8 << 20;
/// Most ids whose successors are remembered.
const HEIRS: usize = 4_096;

#[derive(Default)]
pub(crate) struct ViewCache {
    /// The views that were read last, by caller and name.
    entries: Mutex<VecDeque<Entry>>,
    /// The last known id of each replaced view that a plain view reads. It holds while the catalog lists it.
    heirs: Mutex<BTreeMap<NameId, ViewId>>,
}

struct Entry {
    caller: Caller,
    name: String,
    view: Arc<OpenView>,
}

impl ViewCache {
    pub(crate) fn get(&self, caller: &Caller, name: &str) -> Option<Arc<OpenView>> {
        let mut entries = lock(&self.entries);
        let entry = take(&mut entries, caller, name)?;
        let view = Arc::clone(&entry.view);
        entries.push_front(entry);
        Some(view)
    }

    pub(crate) fn insert(&self, caller: &Caller, name: &str, view: Arc<OpenView>) {
        let mut entries = lock(&self.entries);
        take(&mut entries, caller, name);
        entries.push_front(Entry { caller: caller.clone(), name: name.to_owned(), view });
        entries.truncate(ENTRIES);
        let mut bytes = 0;
        entries.retain(|entry| {
            bytes += entry.view.bytes;
            bytes <= BYTES
        });
    }

    pub(crate) fn forget(&self, caller: &Caller, name: &str) {
        take(&mut lock(&self.entries), caller, name);
    }

    pub(crate) fn heir(&self, view: NameId) -> Option<ViewId> {
        lock(&self.heirs).get(&view).copied()
    }

    pub(crate) fn note_heir(&self, view: NameId, heir: ViewId) {
        let mut heirs = lock(&self.heirs);
        if heirs.len() >= HEIRS {
            heirs.clear();
        }
        heirs.insert(view, heir);
    }
}

fn take(entries: &mut VecDeque<Entry>, caller: &Caller, name: &str) -> Option<Entry> {
    let at = entries.iter().position(|entry| entry.name == name && entry.caller == *caller)?;
    entries.remove(at)
}
