//! The connections: limits their number, the time for their heads, and their memory.

use std::io::Write;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::ConnectInfo;
use cortado_postgres::Socket;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tower::ServiceExt;

use crate::tls::Certificate;

/// Open connections, if the process may open enough files.
const CONNECTIONS: usize = 1_500;
/// Open connections under any limit of files, so that probes of the node's health get answers.
const FEWEST_CONNECTIONS: usize = 8;
/// The socket of a connection, and the file that it uploads or reads.
const FILES_PER_CONNECTION: u64 = 2;
/// The temporary files of statements under any limit of files. The node's reserve has room for them.
const FEWEST_TEMPORARY_FILES: u64 = 160;
/// How long a request's head may take, and how long a connection may be idle.
const HEAD: Duration = Duration::from_secs(10);
/// Buffer for a head, and for the part of an answer that was not written yet.
const BUFFER: usize = 16 << 10;
/// A connection of HTTP is closed if sent bytes are not acknowledged for this time.
pub(crate) const UNACKNOWLEDGED: Duration = Duration::from_secs(30);
/// Pause after a connection could not be accepted.
const PAUSE: Duration = Duration::from_millis(100);

/// The places for open connections. Clones share them.
#[derive(Clone)]
pub(crate) struct Places {
    free: Arc<Semaphore>,
    /// How many connections may be open.
    pub(crate) limit: usize,
}

impl Places {
    /// As many as `spare_files` allow.
    pub(crate) fn within(spare_files: u64) -> Self {
        let room = spare_files / FILES_PER_CONNECTION;
        let limit =
            usize::try_from(room).unwrap_or(usize::MAX).clamp(FEWEST_CONNECTIONS, CONNECTIONS);
        if limit < CONNECTIONS {
            tracing::warn!(
                spare_files,
                connections = limit,
                "a port takes few connections: raise the hard limit of open files (ulimit -Hn, LimitNOFILE=)"
            );
        }
        Self { free: Arc::new(Semaphore::new(limit)), limit }
    }

    /// The places of a second port, from the files that these leave. So its idle connections keep no request out.
    pub(crate) fn beside(&self, spare_files: u64) -> Self {
        Self::within(spare_files.saturating_sub(self.limit as u64 * FILES_PER_CONNECTION))
    }

    /// The temporary files that statements may have: also the second file of each connection [beside](Self::beside) these.
    pub(crate) fn temporary_files(&self, spare_files: u64) -> u64 {
        let beside = (spare_files / FILES_PER_CONNECTION).saturating_sub(self.limit as u64);
        FEWEST_TEMPORARY_FILES + beside.min(CONNECTIONS as u64)
    }

    /// How many connections are open.
    pub(crate) fn taken(&self) -> usize {
        self.limit - self.free.available_permits()
    }
}

/// Serves connections until it is asked to stop. A connection ends if its client reads nothing for as long as the `patience`.
pub(crate) async fn run<F: Future<Output = ()> + Send + 'static>(
    listener: TcpListener,
    (places, patience): (Places, Duration),
    serve: impl Fn(TcpStream, SocketAddr) -> F,
    refusal: Vec<u8>,
    mut stop: watch::Receiver<bool>,
) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((stream, from)) => match Arc::clone(&places.free).try_acquire_owned() {
                    Ok(place) => {
                        prepare(&stream, patience);
                        let served = serve(stream, from);
                        connections.spawn(async move {
                            served.await;
                            drop(place);
                        });
                    }
                    // It does not block.
                    Err(_) => _ = stream.into_std().map(|mut stream| stream.write(&refusal)),
                },
                Err(error) => {
                    tracing::warn!(%error, "a connection could not be accepted");
                    tokio::time::sleep(PAUSE).await;
                }
            },
            _ = stop.changed() => break,
            Some(ended) = connections.join_next() => {
                if let Err(error) = ended {
                    tracing::error!(%error, "a connection failed");
                }
            }
        }
    }
    connections.shutdown().await;
}

/// Serves a connection of HTTP.
pub(crate) async fn http(
    stream: TcpStream,
    from: SocketAddr,
    router: Router,
    certificate: Option<Arc<Certificate>>,
) {
    let socket: Box<dyn Socket> = match certificate {
        None => Box::new(stream),
        Some(tls) => match timeout(HEAD, TlsAcceptor::from(tls.config()).accept(stream)).await {
            Ok(Ok(stream)) => Box::new(stream),
            Ok(Err(error)) => return tracing::debug!(%from, %error, "no TLS with a client of HTTP"),
            Err(_) => return,
        },
    };
    let service = router.map_request(move |mut request: hyper::Request<hyper::body::Incoming>| {
        request.extensions_mut().insert(ConnectInfo(from));
        request.map(axum::body::Body::new)
    });
    let mut connection = http1::Builder::new();
    connection.timer(TokioTimer::new()).header_read_timeout(HEAD).max_buf_size(BUFFER);
    let served =
        connection.serve_connection(TokioIo::new(socket), TowerToHyperService::new(service));
    if let Err(error) = served.await {
        tracing::debug!(%from, %error, "an HTTP connection ended");
    }
}

/// The answer of HTTP if there are too many connections.
pub(crate) fn refusal(limit: usize) -> Vec<u8> {
    let body = format!("{{\"error\":\"this node has {limit} connections\"}}\n");
    let answer = format!(
        "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\
         Retry-After: 1\r\nConnection: close\r\n\r\n{body}",
        body.len()
    );
    answer.into_bytes()
}

fn prepare(stream: &TcpStream, patience: Duration) {
    let _ = stream.set_nodelay(true);
    let socket = socket2::SockRef::from(stream);
    let _ = socket.set_tcp_user_timeout(Some(patience));
    let _ = socket.set_tcp_keepalive(&socket2::TcpKeepalive::new().with_time(4 * UNACKNOWLEDGED));
}
