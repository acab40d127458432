//! The functions of arrays, JSON and intervals.

use super::entry::Entry;

pub(super) fn entries() -> impl Iterator<Item = &'static Entry> {
    [].iter()
}
