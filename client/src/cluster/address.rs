//! Resolves `host:port`. Names are resolved each time, so that a client finds a node
//! at its new address.

use std::io;
use std::net::SocketAddr;

/// All addresses of a `host:port`.
pub(super) async fn resolve(text: &str) -> io::Result<Vec<SocketAddr>> {
    if let Ok(addr) = text.parse() {
        return Ok(vec![addr]);
    }
    tokio::net::lookup_host(text).await.map(Iterator::collect)
}
