//! Brings dead peers back.

pub mod revive;
pub mod supervisor;
