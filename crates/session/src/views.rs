//! The materialized views of a cluster's streams: their names, their options and their pages. And plain views.

pub(crate) mod cache;
pub(crate) mod directory;
pub(crate) mod late;
pub(crate) mod named;
pub(crate) mod options;
pub(crate) mod pages;
pub(crate) mod plain;
pub(crate) mod requests;
