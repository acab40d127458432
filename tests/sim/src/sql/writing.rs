//! Writers: shipped sessions that change the same tables and streams in transactions.

mod answer;
mod events;
mod journal;
mod model;
mod moments;
mod script;
mod serial;
mod tables;
mod transactions;
mod writer;

pub use journal::Changes;
pub(crate) use journal::{Journal, OWNER};
pub use script::Metering;
pub(crate) use writer::{restorer, writer};
