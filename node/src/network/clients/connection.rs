//! One client's connection: accepts its streams and serves a request on each.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_core::Input;
use cortado_protocol::client::{ClientError, ClientRequest, ClientResponse};
use cortado_protocol::frame::{self, FrameError};
use cortado_protocol::limits::CLIENT_FRAME_BYTES;
use cortado_protocol::rights::Caller;
use cortado_protocol::version::check_client;
use cortado_session::lock;
use cortado_transport::{
    Duplex, FrameReader, FrameWriter, Handshake, Identity, ReadError, Refusal,
};
use quinn::{RecvStream, SendStream};
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use super::share::Share;
use super::shared::{ClientEvent, Ended, FRAME_TIMEOUT, Shared, Waiting, next_ticket, report};
use super::upload::{self, Upload};
use crate::chaos;

/// Serves one client from its first packet to its end.
pub(super) async fn serve(shared: Arc<Shared>, handshake: Handshake) {
    let remote = handshake.remote_address();
    // A failed handshake was counted and logged already.
    let Ok((connection, identity)) = handshake.complete().await else { return };
    // The port for clients has checked that.
    let Identity::Client { caller, .. } = &identity else { return };
    tracing::debug!(%remote, %identity, "client connected");
    let (caller, share) = (Arc::new(caller.clone()), shared.shares.of(&caller.name));
    let Some(_connected) = share.connect() else {
        let what = "this client has too many connections";
        shared.endpoint.refusals().note(Refusal::Busy, remote, &what);
        return connection.close(Refusal::Busy.code(), what.as_bytes());
    };
    let mut revoked = std::pin::pin!(shared.endpoint.register().close_once_barred(&connection));
    let mut streams = JoinSet::new();
    loop {
        tokio::select! {
            biased;
            reason = &mut revoked => {
                shared.endpoint.refusals().note(Refusal::Revoked, remote, &reason);
                break;
            }
            stream = connection.accept_bi() => match stream {
                Ok((send, recv)) => {
                    let who = (Arc::clone(&caller), Arc::clone(&share));
                    streams.spawn(request(shared.clone(), who, send, recv));
                }
                Err(reason) => {
                    tracing::debug!(%remote, %identity, %reason, "client disconnected");
                    break;
                }
            },
            Some(ended) = streams.join_next() => match ended {
                Ok(Err(Ended::Misbehaved(what))) => {
                    let refusals = shared.endpoint.refusals();
                    refusals.note(Refusal::Misbehaved, remote, &what);
                    connection.close(Refusal::Misbehaved.code(), what.as_bytes());
                    break;
                }
                Ok(_) => {}
                Err(error) => tracing::error!(%error, "client request failed"),
            },
        }
    }
    // The streams fail with their connection; their tasks end and report it.
    while streams.join_next().await.is_some() {}
}

/// Serves one request.
async fn request(
    shared: Arc<Shared>,
    (caller, share): (Arc<Caller>, Arc<Share>),
    send: SendStream,
    recv: RecvStream,
) -> Result<(), Ended> {
    let mut reader = FrameReader::with_buffers(recv, CLIENT_FRAME_BYTES, shared.buffers.clone());
    let writer = FrameWriter::new(send);
    let gone = writer.unwanted();
    tokio::pin!(gone);
    let Some(bytes) = reader.peek_len().await? else { return Ok(()) };
    let room = tokio::select! {
        room = shared.requests.enter_behind(&share.requests, bytes) => room,
        () = &mut gone => return Err(Ended::ClientLeft),
    };
    let frame = tokio::time::timeout(FRAME_TIMEOUT, reader.next()).await;
    let Some(frame) = frame.map_err(|_| Ended::ClientLeft)?? else { return Ok(()) };
    let request = request_in(&frame).map_err(ReadError::from)?;
    drop(frame);
    let request = match request.and_then(|request| caller.may_send(&request).map(|()| request)) {
        Ok(request) => request,
        Err(refused) => return answer(writer, ClientResponse::Error(refused)).await,
    };
    match request {
        ClientRequest::Upload(job) => {
            drop(room);
            return upload::serve(&shared, Upload { job, caller, share }, reader, writer).await;
        }
        ClientRequest::Session => {
            drop(room);
            return open_session(&shared, &caller, Duplex(writer, reader)).await;
        }
        ClientRequest::Log { boot, after, wait_ms } => {
            drop(room);
            let wait = Duration::from_millis(wait_ms.into());
            let (boot, events) = tokio::select! {
                found = shared.history.after(boot, after, wait) => found,
                () = &mut gone => return Err(Ended::ClientLeft),
            };
            return answer(writer, ClientResponse::Log { boot, events }).await;
        }
        ClientRequest::Chaos(order) => {
            let response = chaos::obey(shared.chaos.as_ref(), order, &shared.history);
            return answer(writer, response).await;
        }
        _ => {}
    }
    let ticket = next_ticket(&shared);
    let (sender, answered) = oneshot::channel();
    lock(&shared.waiting).insert(ticket, Waiting::Request(sender));
    let caller = Caller::clone(&caller);
    let job = request.job().map(tracing::field::display);
    let span = tracing::error_span!("client", request = ticket, job, client = caller.name);
    report(&shared, ClientEvent { input: Input::Request { ticket, caller, request }, span })
        .await?;
    tokio::select! {
        // The sender is dropped only after an answer, or when the node stops.
        frame = answered => write_only(writer, frame.map_err(|_| Ended::Stopped)?).await,
        () = &mut gone => {
            if lock(&shared.waiting).remove(&ticket).is_some() {
                report(&shared, ClientEvent::left(ticket)).await?;
            }
            Err(Ended::ClientLeft)
        }
    }
}

/// The request in a frame, or the error for a client of another release, whose request may mean something else here.
fn request_in(frame: &Bytes) -> Result<Result<ClientRequest, ClientError>, FrameError> {
    let (head, tail) = frame::split(frame)?;
    match check_client(&tail) {
        Ok(()) => frame::from_postcard(head).map(Ok),
        Err(refusal) => Ok(Err(ClientError::bad_input(refusal))),
    }
}

/// Hands a stream to a session, which ends with it.
async fn open_session(shared: &Shared, caller: &Caller, mut stream: Duplex) -> Result<(), Ended> {
    let none = || ClientError::unavailable("this node runs no statements");
    let sessions = shared.sessions.as_ref().ok_or_else(none);
    let session = match sessions.and_then(|sessions| sessions.open(caller.clone())) {
        Ok(session) => session,
        Err(refused) => return answer(stream.0, ClientResponse::Error(refused)).await,
    };
    let accepted = frame::encode(&ClientResponse::Accepted, b"");
    stream.0.write(accepted).await.map_err(|_| Ended::ClientLeft)?;
    session.serve(Box::new(stream));
    Ok(())
}

async fn answer(writer: FrameWriter, response: ClientResponse) -> Result<(), Ended> {
    write_only(writer, frame::encode(&response, b"")).await
}

/// Writes the only frame on a stream.
async fn write_only(mut writer: FrameWriter, frame: Bytes) -> Result<(), Ended> {
    writer.write(frame).await.map_err(|_| Ended::ClientLeft)?;
    writer.finish();
    Ok(())
}
