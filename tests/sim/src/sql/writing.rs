//! Writers: sessions that change the same tables in transactions, with the shipped [`cortado_session::tables`] and engine.
//!
//! A writer's script is a future. It waits only for its [`line`], so the world's events alone decide when it goes on.

mod attempt;
mod caches;
mod computing;
mod journal;
mod line;
mod model;
mod script;
mod serial;
mod transactions;
mod writer;

pub use journal::Changes;
pub(crate) use journal::{Journal, OWNER};
pub(crate) use writer::Writer;
