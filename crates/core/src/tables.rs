//! Stored tables: what this node tells its replica of the catalog, and what it asks of it.

pub(crate) mod blocks;
pub(crate) mod collector;
pub(crate) mod entries;
pub(crate) mod fetching;
pub(crate) mod inline;
pub mod names;
pub(crate) mod requests;
pub(crate) mod surroundings;
pub(crate) mod upkeep;
pub(crate) mod waiting;
