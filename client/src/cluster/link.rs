//! The QUIC stream of an upload to one node: sends batches, and receives replies in any order.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use cortado_protocol::client::{BatchReply, ClientRequest};
use cortado_protocol::frame;
use cortado_sdk::NoAnswer;
use cortado_sdk::upload::Link;

use super::connections::Connections;

/// How long a node may take for a reply before its link is given up. Nodes answer "not now" much
/// sooner.
const REPLY_TIMEOUT: Duration = Duration::from_secs(15);

/// Runs a link until it is lost or its batches end.
pub(super) async fn carry(
    connections: &Connections,
    addr: SocketAddr,
    Link { job, mut batches, replies, .. }: Link,
) -> Result<(), NoAnswer> {
    let (mut writer, mut reader) = connections.open_stream(addr).await?;
    writer.write(ClientRequest::Upload(job).encode()).await.map_err(NoAnswer::new)?;
    replies.opened().await;

    let owed = AtomicUsize::new(0);
    let write = async {
        while let Some(batch) = batches.recv().await {
            owed.fetch_add(1, Ordering::Relaxed);
            let head = frame::encode_head(&batch.header, batch.payload.len());
            let mut frame = [head, batch.payload];
            writer.write_many(&mut frame).await.map_err(NoAnswer::new)?;
        }
        writer.finish();
        Ok(())
    };
    let read = async {
        loop {
            let before = owed.load(Ordering::Relaxed);
            match tokio::time::timeout(REPLY_TIMEOUT, reader.message::<BatchReply>()).await {
                Ok(Ok(Some((reply, _)))) => {
                    let _ =
                        owed.try_update(Ordering::Relaxed, Ordering::Relaxed, |n| n.checked_sub(1));
                    replies.send(reply).await;
                }
                Ok(Ok(None)) => return Err(NoAnswer::new("the node closed the upload")),
                Ok(Err(error)) => return Err(NoAnswer::new(error)),
                Err(_) if before > 0 => {
                    connections.drop(addr);
                    let reason = format!("no reply for {} s", REPLY_TIMEOUT.as_secs());
                    return Err(NoAnswer::silence(reason));
                }
                Err(_) => {}
            }
        }
    };
    tokio::select! {
        result = write => result,
        result = read => result,
    }
}
