//! What the client, the HTTP server and backups share to work with a cluster.
//!
//! | part | job |
//! |---|---|
//! | [`requests`], [`streams`], [`views`] | typed requests about jobs, streams and views |
//! | [`terms`] | the id, the slots and the rules of new work |
//! | [`upload`] | sends batches until each is durable |
//! | [`publisher`] | cuts input into events, and sends them in numbered batches |
//! | [`repeatable`] | publishes batches that can be made again, many at a time |
//! | [`ambient`] | the wall clock, randomness and blocking work, which a simulator replaces |
//! | [`Error`] | why a call has failed, by what the caller can do |
//!
//! This crate opens no socket. Everything leaves through a trait that the caller implements: the client over QUIC,
//! and a node inside its own process.

pub mod ambient;
mod causes;
mod chunks;
pub mod clock;
mod error;
pub mod letters;
pub mod outputs;
mod progress;
pub mod publisher;
pub mod repeatable;
pub mod requests;
pub mod streams;
pub mod terms;
pub mod upload;
pub mod views;

pub use self::ambient::blocking;
pub use self::causes::{Causes, NoAnswer};
pub use self::chunks::Chunks;
pub use self::error::Error;
pub use self::progress::{Observer, Progress};
pub use self::requests::{Reply, Requests};
