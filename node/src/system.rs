//! What a node takes from its operating system: time, locks, memory and processors.

pub mod clock;
pub(crate) mod confinement;
pub(crate) mod lock;
pub mod machine;
pub mod priority;
pub(crate) mod runtime;
