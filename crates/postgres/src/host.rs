//! What a connection needs of its node.

use std::time::Duration;

use cortado_sdk::Error;
use cortado_session::{Reply, Script};

/// Bytes that count against a caller's share until this is dropped.
pub type Held = Box<dyn Send + Sync>;

/// The node of a connection.
pub trait Host: Send + Sync {
    /// Parses statements, and checks that the caller may run them.
    ///
    /// # Errors
    /// If the text has a mistake or is too long, or the caller lacks a right.
    fn script(&self, text: &str) -> Result<Script, Error>;

    /// Waits until the connection may send or receive so many bytes at once.
    fn make_room(&self, bytes: usize) -> Reply<'_, ()>;

    /// Counts bytes that the connection keeps between its queries against the caller's share.
    ///
    /// # Errors
    /// If the caller has its share.
    fn hold(&self, bytes: usize) -> Result<Held, Error>;

    /// Gives up the connection's turn while it waits for its client with so many bytes. The future takes the turn back.
    ///
    /// # Errors
    /// Like [`Host::hold`]. The connection then keeps its turn.
    fn pause(&self, bytes: usize) -> Result<Reply<'_, ()>, Error>;

    /// A statement has ended, perhaps with an error.
    fn ran(&self, script: &Script, at: usize, took: Duration, error: Option<&Error>);
}
