//! Remembers which view has a name, so that a query needs only a snapshot and its pages.
//!
//! An entry may be out of date. The snapshot lists the stream's views, and so shows that before any row is read.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use cortado_protocol::rights::Caller;

use super::named::OpenView;
use crate::lock::lock;

/// Most entries.
const ENTRIES: usize = 256;
/// Most bytes of their definitions.
const BYTES: usize = 8 << 20;

/// The views that were read last, by caller and name.
#[derive(Default)]
pub(crate) struct ViewCache(Mutex<VecDeque<Entry>>);

struct Entry {
    caller: Caller,
    name: String,
    view: Arc<OpenView>,
}

impl ViewCache {
    pub(crate) fn get(&self, caller: &Caller, name: &str) -> Option<Arc<OpenView>> {
        let mut entries = lock(&self.0);
        let entry = take(&mut entries, caller, name)?;
        let view = Arc::clone(&entry.view);
        entries.push_front(entry);
        Some(view)
    }

    pub(crate) fn insert(&self, caller: &Caller, name: &str, view: Arc<OpenView>) {
        let mut entries = lock(&self.0);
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
        take(&mut lock(&self.0), caller, name);
    }
}

fn take(entries: &mut VecDeque<Entry>, caller: &Caller, name: &str) -> Option<Entry> {
    let at = entries.iter().position(|entry| entry.name == name && entry.caller == *caller)?;
    entries.remove(at)
}
