//! The values of `jsonb`. Numbers are exact, and of members with one key the last counts.

mod stored;
mod tree;

pub use self::stored::Stored;
pub use self::tree::{Json, Key};
