//! SQL: sessions that create, fill, query and drop stored tables, and what they are held against.

mod history;
mod model;
mod script;
mod session;

pub(crate) use history::History;
pub use history::Statements;
pub(crate) use session::Session;
