//! The PostgreSQL port: version 3.0 of the protocol over a [`Session`](cortado_session::Session).
//!
//! [`greet`] reads a [`Login`]. The node checks it, and only then makes a [`Connection`]. So nothing can run before that.
//! A connection waits without a thread. [`Connection::work`] plans statements, so it needs a thread that may block.

mod cancel;
mod connection;
mod copy;
pub mod decoders;
mod failure;
mod host;
mod login;
mod numeric;
mod password;
mod scram;
mod tls;
mod values;
mod wire;

pub use self::cancel::Cancellers;
pub use self::connection::Connection;
pub use self::failure::Failure;
pub use self::host::{Held, Host};
pub use self::login::{Login, greet};
pub use self::password::{Credential, Tokens};
pub use self::tls::Tls;
pub use self::wire::{IDLE_TIME, Socket};
