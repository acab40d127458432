//! Brings dead peers back.

pub(crate) mod revive;
pub(crate) mod supervisor;
