//! Connections: to peers, from clients, and to the receivers of webhooks.

pub mod clients;
pub mod gossip;
pub(crate) mod own_address;
pub mod peers;
pub mod post;
pub(crate) mod refused;
pub mod roll_call;
pub mod webhooks;
