//! The functions of arrays, JSON, intervals and `pg_catalog`.

mod arrays;
mod catalog;
mod intervals;
mod json;

use super::entry::Entry;

pub(super) fn entries() -> impl Iterator<Item = &'static Entry> {
    [arrays::ENTRIES, json::ENTRIES, intervals::ENTRIES, catalog::ENTRIES].into_iter().flatten()
}

pub(super) fn internal() -> impl Iterator<Item = &'static Entry> {
    [arrays::INTERNAL, json::INTERNAL, intervals::INTERNAL, catalog::INTERNAL].into_iter().flatten()
}
