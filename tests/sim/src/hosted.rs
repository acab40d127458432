//! Clients that run the shipped async code inside the simulated world.
//!
//! ```text
//! program ──▶ Session ──▶ SessionPort ──▶ Connection ──▶ Host ──▶ the world's agenda ──▶ a core
//! ```

mod client;
mod connection;
mod host;
mod port;

pub(crate) use client::{Hosted, Machine};
pub(crate) use connection::{Call, Connection, Message, Returned};
pub(crate) use host::{Host, START_MS, elapsed};
pub(crate) use port::SessionPort;
