//! Links that peers opened: exchanges greetings, reads messages, writes acknowledgements.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use cortado_core::Input;
use cortado_protocol::NodeId;
use cortado_protocol::frame::{from_postcard, split};
use cortado_protocol::limits::PEER_FRAME_BYTES;
use cortado_protocol::peer::{Hello, LinkFrame};
use cortado_protocol::version::Terms;
use cortado_session::lock;
use cortado_transport::{
    ConnectError, FrameReader, FrameWriter, Handshake, Identity, ReadError, Refusal, Side,
};
use futures_util::FutureExt;
use quinn::{Connection, RecvStream, SendStream};

use super::answers::Answers;
use super::shared::{
    Channel, HELLO_TIMEOUT, PeerEvent, SMALL_FRAME_BYTES, Seat, Shared, Stopped, close, lost,
    refused,
};

/// A link on which the peer has greeted.
type Greeted = (FrameReader, FrameWriter, Hello, Terms);

/// Serves a connection that a peer has dialled, from its first packet to its end.
pub(super) async fn serve(shared: Arc<Shared>, handshake: Handshake) {
    // A failed handshake was counted and logged already.
    let Ok((connection, identity)) = handshake.complete().await else { return };
    let Identity::Node { node, .. } = identity else { return };
    let greeting = async { greet(&shared, node, &connection, connection.accept_bi().await?).await };
    serve_link(&shared, node, &connection, greeting).await;
}

/// Serves the peer's link on a connection that this node has dialled, if the peer ever opens one.
pub(super) async fn serve_dialled(shared: &Shared, node: NodeId, connection: &Connection) {
    if let Ok(stream) = connection.accept_bi().await {
        serve_link(shared, node, connection, greet(shared, node, connection, stream)).await;
    }
}

async fn serve_link(
    shared: &Shared,
    node: NodeId,
    connection: &Connection,
    greeting: impl Future<Output = Result<Greeted, ConnectError>>,
) {
    let remote = connection.remote_address();
    let greeted = tokio::time::timeout(HELLO_TIMEOUT, greeting).await;
    let greeted = greeted.unwrap_or_else(|_| Err(refused(Refusal::Timeout)));
    let (reader, writer, hello, terms) = match greeted {
        Ok(greeted) => greeted,
        Err(error) => {
            let kind = error.refusal().unwrap_or(Refusal::Closed);
            shared.endpoint.refusals().note(kind, remote, &format_args!("{node}: {error}"));
            close(connection, kind.code(), "greeting refused");
            return;
        }
    };
    let answers = Arc::new(Answers::new(writer));
    let seat = take_seat(shared, node, connection, &answers);
    let _taken = seat.taken.lock().await;
    let conn = shared.next_conn.fetch_add(1, Ordering::Relaxed);
    lock(&shared.inbound).insert(conn, Arc::clone(&answers));
    let mut code = 0u32.into();
    let report = async {
        shared.report(PeerEvent::Inbound { conn, hello, terms }).await?;
        let reason = tokio::select! {
            // Ends the task also when the peer is replaced or gone.
            reason = connection.closed() => ConnectError::from(reason),
            reason = shared.endpoint.register().close_once_barred(connection) => reason,
            _ = answers.flush_when_due() => lost(connection),
            reason = read(shared, conn, node, reader, &answers, connection) => reason?,
        };
        if let ConnectError::Refused { refusal: kind @ Refusal::Misbehaved, side: Side::Us } =
            reason
        {
            shared.endpoint.refusals().note(kind, remote, &format_args!("{node}: {reason}"));
            // The code keeps the peer from sending the same frame for ever.
            code = kind.code();
        }
        tracing::info!(%node, %remote, conn, %reason, "inbound link closed");
        Ok::<(), Stopped>(())
    };
    let alive = report.await.is_ok();
    lock(&shared.inbound).remove(&conn);
    close(connection, code, "closed");
    if alive {
        // If the core has ended, there is no receiver.
        let _ = shared.report(PeerEvent::Input(Input::InboundClosed(conn))).await;
    }
}

async fn greet(
    shared: &Shared,
    node: NodeId,
    connection: &Connection,
    (send, recv): (SendStream, RecvStream),
) -> Result<Greeted, ConnectError> {
    let mut writer = FrameWriter::new(send);
    let mut reader = FrameReader::new(recv, PEER_FRAME_BYTES);
    // The greeting is small; the limit of a peer's frames applies to the frames after it.
    if reader.peek_len().await.is_ok_and(|len| len > Some(SMALL_FRAME_BYTES)) {
        return Err(refused(Refusal::Misbehaved));
    }
    let greeting = match reader.message::<Hello>().await {
        Ok(Some(greeting)) => greeting,
        Err(ReadError::Frame(_)) => return Err(refused(Refusal::Misbehaved)),
        Ok(None) | Err(ReadError::Lost(_)) => return Err(lost(connection)),
    };
    match shared.check(&greeting, node) {
        Ok(terms) => Ok((reader, writer, greeting.0, terms)),
        Err(refusal) => {
            // This node's greeting shows the other side what differs.
            if writer.write(shared.greeting(0)).await.is_ok() {
                writer.finish();
                writer.delivered().await;
            }
            Err(refused(refusal))
        }
    }
}

/// Makes this link the peer's current one, closes the older one, and offers the connection to this node's link.
fn take_seat(
    shared: &Shared,
    node: NodeId,
    connection: &Connection,
    answers: &Arc<Answers>,
) -> Seat {
    let mut seats = lock(&shared.seats);
    let seat = seats.entry(node).or_default();
    if let Some((old, _)) = seat.link.replace((connection.clone(), Arc::clone(answers))) {
        close(&old, 0u32.into(), "replaced by a newer link");
    }
    if connection.side().is_server()
        && let Some(Ok(stream)) = connection.open_bi().now_or_never()
    {
        let channel = Channel { connection: connection.clone(), stream };
        shared.offers.send_modify(|offers| drop(offers.insert(node, channel)));
    }
    seat.clone()
}

async fn read(
    shared: &Shared,
    conn: u64,
    from: NodeId,
    mut reader: FrameReader,
    answers: &Answers,
    connection: &Connection,
) -> Result<ConnectError, Stopped> {
    loop {
        let frame = match reader.next().await {
            Ok(Some(frame)) => frame,
            Err(ReadError::Frame(_)) => return Ok(refused(Refusal::Misbehaved)),
            Ok(None) | Err(ReadError::Lost(_)) => return Ok(lost(connection)),
        };
        let decoded =
            split(&frame).ok().and_then(|(head, tail)| Some((from_postcard(head).ok()?, tail)));
        let Some((LinkFrame::Message { seq, message }, tail)) = decoded else {
            return Ok(refused(Refusal::Misbehaved));
        };
        answers.arrived(seq, frame.len());
        shared.report(PeerEvent::Input(Input::Message { conn, from, seq, message, tail })).await?;
    }
}
