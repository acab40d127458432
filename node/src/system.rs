//! What a node takes from its operating system: time, memory and processors.

pub mod clock;
pub(crate) mod confinement;
pub mod machine;
pub mod priority;
pub(crate) mod runtime;
