//! This node's link to one peer: dials, exchanges greetings, writes messages, reads
//! acknowledgements, and starts over when the link is lost.
//!
//! The link uses the peer's connection if there is one. If both nodes have dialled, the one with the higher name
//! closes its connection and moves its link to the other.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use cortado_core::Input;
use cortado_protocol::NodeId;
use cortado_protocol::peer::{Hello, LinkFrame};
use cortado_protocol::version::Terms;
use cortado_session::lock;
use cortado_transport::{ConnectError, FrameReader, FrameWriter, ReadError, Refusal, Side};
use futures_util::FutureExt;
use quinn::Connection;
use tokio::sync::{Notify, mpsc, watch};

use super::listener;
use super::shared::{
    Channel, HELLO_TIMEOUT, Link, PeerEvent, SMALL_FRAME_BYTES, Shared, Stopped, close, lost,
    refused,
};

/// Frames written at once.
const WRITE_BATCH: usize = 64;
const FIRST_PAUSE: Duration = Duration::from_millis(50);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// A connection on which packets are sent again, and none arrives for this long, is given up.
const SILENT_FOR: Duration = Duration::from_secs(5);
/// So many packets without an answer are more than the acknowledgements of the last ones that arrived.
const UNANSWERED_PACKETS: u64 = 3;

/// A link on which both sides have greeted.
struct Greeted {
    connection: Connection,
    reader: FrameReader,
    writer: FrameWriter,
    hello: Hello,
    terms: Terms,
    /// The lowest number that this node's greeting named.
    resume: u64,
}

/// How an attempt at a link has ended.
enum Outcome {
    /// The peer has not greeted.
    Failed(ConnectError),
    /// The link was up for this time.
    Lost(Duration),
    /// Another address or connection is to be used.
    Moved,
}

/// Keeps a link to `peer` while `target` has an address. Ends when the core does.
pub(super) async fn keep_link(
    shared: Arc<Shared>,
    peer: NodeId,
    mut target: watch::Receiver<Option<SocketAddr>>,
) {
    let mut pause = FIRST_PAUSE;
    loop {
        let Ok(address) = target.wait_for(Option::is_some).await.map(|address| *address) else {
            return;
        };
        let Some(address) = address else { continue };
        // A link that is lost at once is made again more and more slowly, also to another address: two
        // processes with the peer's name may take turns.
        let mut was_short = false;
        match attempt(&shared, peer, address, &mut target).await {
            Err(Stopped) => return,
            Ok(Outcome::Moved) => continue,
            Ok(Outcome::Lost(after)) => {
                was_short = after < LONGEST_PAUSE;
                pause = if was_short { pause } else { FIRST_PAUSE };
            }
            Ok(Outcome::Failed(error)) => {
                let kind = error.refusal().unwrap_or(Refusal::Closed);
                shared.dial_refusals.note(kind, address, &format_args!("{peer}: {error}"));
            }
        }
        // The random part keeps nodes from dialling at the same moment.
        let jittered = pause.mul_f64(rand::random_range(0.5..=1.0));
        tokio::select! {
            () = tokio::time::sleep(jittered) => {}
            () = shared.offered(peer, address), if !was_short => {}
            // Dials a new address at once.
            changed = target.changed(), if !was_short => if changed.is_err() { return },
        }
        pause = (pause * 2).min(LONGEST_PAUSE);
    }
}

/// Runs one link, on the peer's connection or on a new one, and closes that connection.
async fn attempt(
    shared: &Shared,
    peer: NodeId,
    address: SocketAddr,
    target: &mut watch::Receiver<Option<SocketAddr>>,
) -> Result<Outcome, Stopped> {
    // The caller has marked the present address as seen; `changed` reports only later ones.
    let channel = tokio::select! {
        opened = open(shared, peer, address) => match opened {
            Ok(channel) => channel,
            Err(error) => return Ok(Outcome::Failed(error)),
        },
        changed = target.changed() => return changed.map(|()| Outcome::Moved).map_err(|_| Stopped),
    };
    let connection = channel.connection.clone();
    let ours = async {
        let outcome = tokio::select! {
            greeted = greet(shared, peer, channel) => match greeted {
                Ok(link) => run(shared, peer, address, link, target).await,
                Err(error) => Ok(Outcome::Failed(error)),
            },
            changed = target.changed() => changed.map(|()| Outcome::Moved).map_err(|_| Stopped),
        };
        close(&connection, 0u32.into(), "no longer wanted");
        outcome
    };
    if connection.side().is_server() {
        return ours.await;
    }
    tokio::join!(ours, listener::serve_dialled(shared, peer, &connection)).0
}

async fn open(shared: &Shared, peer: NodeId, address: SocketAddr) -> Result<Channel, ConnectError> {
    if let Some(channel) = shared.take_offer(peer, address) {
        return Ok(channel);
    }
    let connection = shared.endpoint.dial(address, Some(peer)).await?;
    // The handshake has said how many streams the peer allows.
    let stream = connection.open_bi().now_or_never().ok_or(refused(Refusal::Misbehaved))??;
    Ok(Channel { connection, stream })
}

async fn greet(shared: &Shared, peer: NodeId, channel: Channel) -> Result<Greeted, ConnectError> {
    let Channel { connection, stream: (send, recv) } = channel;
    let refuse = |refusal: Refusal| {
        connection.close(refusal.code(), b"greeting refused");
        refused(refusal)
    };
    let greeting = async {
        let mut writer = FrameWriter::new(send);
        let mut reader = FrameReader::new(recv, SMALL_FRAME_BYTES);
        let resume = (shared.resume)(peer);
        let sent = writer.write(shared.greeting(resume)).await;
        let greeting = match reader.message::<Hello>().await {
            Ok(Some(greeting)) if sent.is_ok() => greeting,
            Err(ReadError::Frame(_)) => return Err(refuse(Refusal::Misbehaved)),
            // The connection has the exact reason of its loss.
            _ => return Err(lost(&connection)),
        };
        let (terms, hello) = (shared.check(&greeting, peer).map_err(refuse)?, greeting.0);
        Ok(Greeted { connection: connection.clone(), reader, writer, hello, terms, resume })
    };
    let greeted = tokio::time::timeout(HELLO_TIMEOUT, greeting).await;
    greeted.unwrap_or_else(|_| Err(refuse(Refusal::Timeout)))
}

/// Reports `LinkUp`, carries frames until the link is lost or has to move, and reports
/// `LinkDown`.
async fn run(
    shared: &Shared,
    peer: NodeId,
    address: SocketAddr,
    link: Greeted,
    target: &mut watch::Receiver<Option<SocketAddr>>,
) -> Result<Outcome, Stopped> {
    let Greeted { connection, reader, writer, hello, terms, resume } = link;
    let gives_way = connection.side().is_client() && shared.config.tls.node() > peer;
    if gives_way && shared.offered(peer, address).now_or_never().is_some() {
        return Ok(Outcome::Moved);
    }
    let (began, mut has_moved) = (Instant::now(), false);
    let (queue, queued) = mpsc::unbounded_channel();
    lock(&shared.links).insert(peer, Link { queue, next: hello.seq.max(resume) });
    tracing::info!(%peer, %address, boot = hello.boot, "link up");
    shared.report(PeerEvent::LinkUp { peer, hello, terms }).await?;
    let written = Notify::new();
    let give_up = |why: &str| {
        connection.close(0u32.into(), why.as_bytes());
        Ok(why.to_owned())
    };
    let reason = tokio::select! {
        reason = write(shared, peer, writer, queued, &connection, &written) => Ok(reason.to_string()),
        () = silence(&connection, &written) => give_up("no answer"),
        reason = read(shared, peer, reader, &connection) => reason,
        reason = shared.endpoint.register().close_once_barred(&connection) => Ok(reason.to_string()),
        () = shared.offered(peer, address), if gives_way => {
            has_moved = true;
            give_up("both nodes have dialled")
        }
        // It fails only when the sender of targets is gone.
        _ = target.wait_for(|wanted| *wanted != Some(address)) => give_up("no longer wanted"),
    };
    lock(&shared.links).remove(&peer);
    tracing::info!(%peer, reason = reason.as_deref().unwrap_or("stopping"), "link down");
    reason?;
    let by_them = ConnectError::Refused { refusal: Refusal::Misbehaved, side: Side::Them };
    let refused = lost(&connection) == by_them;
    shared.report(PeerEvent::Input(Input::LinkDown { peer, refused })).await?;
    Ok(if has_moved { Outcome::Moved } else { Outcome::Lost(began.elapsed()) })
}

/// Writes the messages, and with them the acknowledgement that the peer's link is owed.
async fn write(
    shared: &Shared,
    peer: NodeId,
    mut writer: FrameWriter,
    mut queued: mpsc::UnboundedReceiver<Bytes>,
    connection: &Connection,
    written: &Notify,
) -> ConnectError {
    let mut frames = Vec::with_capacity(WRITE_BATCH);
    let mut answers = None;
    loop {
        let count = queued.recv_many(&mut frames, WRITE_BATCH).await;
        written.notify_one();
        if count == 0 || writer.write_many(&mut frames).await.is_err() {
            return lost(connection);
        }
        frames.clear();
        answers = answers.or_else(|| shared.answers_on(peer, connection));
        if let Some(answers) = &answers
            && answers.flush().await.is_err()
        {
            return lost(connection);
        }
    }
}

/// Returns when the peer does not answer. It sets no timer while the connection is idle.
async fn silence(connection: &Connection, written: &Notify) {
    let packets = || {
        let stats = connection.stats();
        (stats.udp_tx.datagrams, stats.udp_rx.datagrams)
    };
    loop {
        written.notified().await;
        let mut before = packets();
        loop {
            tokio::time::sleep(SILENT_FOR).await;
            let (sent, received) = packets();
            if received != before.1 {
                before = (sent, received);
            } else if sent - before.0 >= UNANSWERED_PACKETS {
                return;
            } else {
                break;
            }
        }
    }
}

async fn read(
    shared: &Shared,
    peer: NodeId,
    mut reader: FrameReader,
    connection: &Connection,
) -> Result<String, Stopped> {
    loop {
        match reader.message::<LinkFrame>().await {
            Ok(Some((LinkFrame::Ack { next }, _))) => {
                shared.report(PeerEvent::Input(Input::LinkAck(peer, next))).await?;
            }
            Ok(Some(_)) | Err(ReadError::Frame(_)) => {
                connection.close(Refusal::Misbehaved.code(), b"not an acknowledgement");
                return Ok("what came back was no acknowledgement".into());
            }
            Ok(None) | Err(ReadError::Lost(_)) => return Ok(lost(connection).to_string()),
        }
    }
}
