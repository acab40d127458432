//! Remembers which view has a name, so that a query needs only a snapshot and its pages.
//!
//! An entry may be out of date. The snapshot lists the stream's views, and so shows that before any row is read.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use cortado_protocol::rights::Caller;

use super::named::OpenView;

/// Most entries.
const ENTRIES: usize = 256;
/// Most bytes of their definitions.
const BYTES: usize = 8 << 20;

/// The views that were read last, by caller and name. Its clones share the entries.
#[derive(Clone, Default)]
pub struct ViewCache(Arc<Mutex<VecDeque<Entry>>>);

struct Entry {
    caller: Caller,
    name: String,
    view: Arc<OpenView>,
}

impl ViewCache {
    pub(crate) fn get(&self, caller: &Caller, name: &str) -> Option<Arc<OpenView>> {
        let mut entries = self.entries();
        let entry = take(&mut entries, caller, name)?;
        let view = Arc::clone(&entry.view);
        entries.push_front(entry);
        Some(view)
    }

    pub(crate) fn insert(&self, caller: &Caller, name: &str, view: Arc<OpenView>) {
        let mut entries = self.entries();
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
        take(&mut self.entries(), caller, name);
    }

    fn entries(&self) -> MutexGuard<'_, VecDeque<Entry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn take(entries: &mut VecDeque<Entry>, caller: &Caller, name: &str) -> Option<Entry> {
    let at = entries.iter().position(|entry| entry.name == name && entry.caller == *caller)?;
    entries.remove(at)
}
