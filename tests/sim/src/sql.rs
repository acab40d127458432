//! SQL: loaders that load, query and drop stored tables, writers that change their rows, and what they are held against.

mod history;
mod loader;
mod model;
mod script;
mod watch;
mod writing;

pub(crate) use history::History;
pub use history::Statements;
pub(crate) use loader::loader;
pub use writing::{Changes, Metering};
pub(crate) use writing::{Journal, restorer, writer};
