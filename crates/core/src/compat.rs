//! What serves stored tables only until the catalog begins: in a cluster with a node of protocol 23.

pub(crate) mod claims;
pub(crate) mod listing;
pub(crate) mod refusal;
