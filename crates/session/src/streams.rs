//! What a statement sends to a stream.

pub(crate) mod events;
pub(crate) mod lines;
pub(crate) mod outbox;
pub(crate) mod typed;

pub(crate) use cortado_sdk::streams::{
    NewStream, Started, confirm_first_set, gaps, left_by, put_schemas, start, status, vacuum,
};
