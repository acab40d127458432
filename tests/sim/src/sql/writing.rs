//! Writers: shipped sessions that change the same tables and streams in transactions.

mod answer;
mod constraints;
mod crowd;
mod events;
mod journal;
mod keyed;
mod model;
mod moments;
mod parameters;
mod restorer;
mod script;
mod serial;
mod tables;
mod transactions;
mod writer;

pub use journal::Changes;
pub(crate) use journal::{Journal, OWNER};
pub(crate) use restorer::restorer;
pub use script::Metering;
pub(crate) use writer::writer;
