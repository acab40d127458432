//! The materialized views of a cluster's streams: their names, their options, and how a query reads them.

pub(crate) mod cache;
pub(crate) mod copies;
pub(crate) mod directory;
pub(crate) mod gaps;
pub(crate) mod keeping;
pub(crate) mod late;
pub(crate) mod named;
pub(crate) mod options;
pub(crate) mod pages;
pub(crate) mod requests;
pub(crate) mod snapshots;
