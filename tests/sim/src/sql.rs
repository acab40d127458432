//! SQL: sessions that load, query and drop stored tables, writers that change their rows, and what they are held against.

mod history;
mod model;
mod script;
mod session;
mod writing;

pub(crate) use history::History;
pub use history::Statements;
pub(crate) use session::Session;
pub use writing::{Changes, Metering};
pub(crate) use writing::{Journal, restorer, writer};
