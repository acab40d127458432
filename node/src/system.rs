//! What a node takes from its operating system: time, memory and processors.

pub(crate) mod background;
pub(crate) mod clock;
pub(crate) mod confinement;
pub(crate) mod machine;
pub(crate) mod priority;
