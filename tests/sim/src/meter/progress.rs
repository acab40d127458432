//! Troubles that must not stop a meter: repairs without a pause, and a host whose disk stays full.

use std::cell::Cell;
use std::sync::Arc;

use cortado_protocol::rights::Role;
use cortado_protocol::stream::StreamRequest;
use cortado_sdk::publisher::Port;

use super::{CUSTOMERS, PAUSE, SCAN, execute, look_up, session_at, with_client};
use crate::round_trips::ROUND_TRIP;

/// The events of a batch that displaces one.
const EACH: usize = 500;

/// Runs the statements `before`. Then publishes batches that each displace an event, until the `statements` have ended.
/// Returns the number of batches, which is `limit` at most.
///
/// # Errors
/// If a request fails.
pub fn batches_beside(
    seed: u64,
    before: &'static [&str],
    statements: &'static str,
    limit: usize,
) -> Result<usize, String> {
    with_client(seed, 3, async move |mut client, machine| {
        let mut admin = session_at(machine, 0, Role::Admin);
        for statement in before {
            execute(&mut admin, statement).await?;
        }
        client.send(0..EACH, 30).await?;
        let has_ended = Cell::new(false);
        let work = async {
            tokio::time::sleep(20 * ROUND_TRIP).await;
            execute(&mut admin, statements).await.map(|()| has_ended.set(true))
        };
        let publish = async {
            let mut sent = 1;
            while sent < limit && !has_ended.get() {
                let new = (sent * EACH..(sent + 1) * EACH).map(|number| (number, 30));
                client.send_each(new.chain([(sent * EACH - 1, 20)])).await?;
                sent += 1;
            }
            Ok(sent)
        };
        Ok(tokio::try_join!(work, publish)?.1)
    })
}

/// Fills the disk of one host to its last byte, and reads all shards once their runs are in the log. With `stop`, the stream ends first.
///
/// # Errors
/// If a request fails.
pub fn read_beside_a_full_disk(seed: u64, stop: bool) -> Result<(), String> {
    with_client(seed, 3, async move |mut client, _| {
        client.send(0..CUSTOMERS, 30).await?;
        execute(&mut client.reader, SCAN).await?;
        let disk = Arc::clone(&client.disks[(client.coordinator + 1) % 3]);
        disk.set_capacity(Some(disk.used_bytes()));
        // These take the rest of its last segment.
        client.send(CUSTOMERS..3 * CUSTOMERS, 30).await?;
        let flush = async {
            if !stop {
                // It ends only when the disk has room again.
                return execute(&mut client.session, "VACUUM usage").await;
            }
            client.publisher.end().await?;
            Ok(client.port.ask(StreamRequest::Stop).await.map(drop)?)
        };
        let read = async {
            tokio::time::sleep(30 * PAUSE).await;
            for customer in 0..12 {
                execute(&mut client.reader, &look_up(customer)).await?;
            }
            execute(&mut client.reader, SCAN).await.map(|()| disk.set_capacity(None))
        };
        tokio::try_join!(flush, read).map(drop)
    })
}
