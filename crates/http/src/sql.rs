//! SQL over HTTP. The node runs the same session as `cortado sql`, in the caller's name.
//!
//! ```text
//! statements (the handler) ──▶ permits ──▶ request ──▶ running, on a thread of its own ──▶ port ──▶ this node
//!            ◀── the head and the body, a large one through a pipe ── outcome ◀── the rows
//! ```

pub(crate) mod abandoned;
pub(crate) mod failure;
pub(crate) mod files;
mod format;
mod loads;
mod notes;
mod outcome;
pub(crate) mod permits;
mod pipe;
pub(crate) mod port;
pub(crate) mod request;
pub(crate) mod running;
mod scheduler;
pub(crate) mod statements;
pub(crate) mod threads;

pub(crate) use self::loads::delete_load;
