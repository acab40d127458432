//! Connections: to peers, from clients, and to the receivers of webhooks.

pub(crate) mod clients;
pub(crate) mod gossip;
pub(crate) mod own_address;
pub(crate) mod peers;
pub(crate) mod post;
pub(crate) mod refused;
pub(crate) mod roll_call;
pub(crate) mod webhooks;
