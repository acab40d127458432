//! The requests and batches of clients, and the responses to them.

pub(crate) mod answers;
pub(crate) mod bulk;
pub(crate) mod forwarding;
pub(crate) mod mapper;
pub(crate) mod pacing;
pub(crate) mod tokens;
pub(crate) mod views;
