//! Clients that run the shipped async code inside the simulated world.
//!
//! ```text
//! program ──▶ session, uploader or publisher ──▶ port ──▶ Connection ──▶ Host ──▶ the world's agenda ──▶ a core
//! ```

mod client;
mod connection;
mod host;
mod outside;
mod port;

pub(crate) use client::{Hosted, Machine, Witness, owner_of};
pub(crate) use connection::{Call, Connection, Message, Returned, key_of};
pub(crate) use host::{Host, START_MS, elapsed, with_clock};
pub(crate) use outside::Outside;
pub(crate) use port::{POLLING, SessionPort};
