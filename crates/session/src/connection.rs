//! The connection between a client and its session in a node.
//!
//! After [`ClientRequest::Session`](cortado_protocol::client::ClientRequest::Session), the stream carries calls:
//!
//! | from | message | |
//! |---|---|---|
//! | client | `Call` | a statement, with the options, and with its script unless the last call had the same one |
//! | node | `Told`, any number | a step, a stall, or a question about files, uploads and changes |
//! | client | `Reply` | one for each question |
//! | client | `Cancel`, at any time | the node gives the statement up, and cancels its job |
//! | node | `Returned` | the outcome, and what the session has to keep |
//!
//! The node rolls the transaction back when the stream ends. The client ends it after each script, unless the session has a
//! transaction, temporary tables or locks. All else that a session keeps goes with the first call of the next one.

mod calls;
mod client_end;
mod files;
mod line;
mod node_end;
mod recovery;

pub use self::calls::{Connection, Nodes};
pub use self::node_end::NodeEnd;
pub use crate::client::{Client, Permit};
pub use crate::messages::{Call, Preferences, Returned};
