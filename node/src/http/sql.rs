//! SQL over HTTP. The node runs the same session as `cortado sql`, in the caller's name.
//!
//! ```text
//! statements (the handler) ──▶ turns ──▶ request ──▶ running, on a thread of its own ──▶ port ──▶ this node
//!            ◀── the head and the body, a large one through a pipe ── outcome ◀── the rows
//! ```

pub(super) mod abandoned;
mod failure;
mod format;
mod loads;
mod notes;
mod outcome;

mod pipe;
mod port;
pub(super) mod postgres;
mod request;
mod running;
pub(super) mod statements;
mod threads;
pub(super) mod turns;

pub(super) use self::loads::delete_load;
