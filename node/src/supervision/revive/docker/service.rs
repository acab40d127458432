//! `cortado-node reviver`: the one process that has the engine's socket. It inspects, kills and starts the nodes of
//! one cluster when a node asks for that. The supervisor decides, so the service has no state and may be restarted.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use cortado_protocol::limits;
use futures_util::StreamExt;
use tokio::net::UnixListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::choice::own_container;
use super::engine::{Engine, Limits};
use super::messages::{Answer, Connection, Request};
use crate::supervision::revive::reviver::ReviveError;

/// Where the service listens by default.
pub(crate) const SOCKET: &str = "/run/cortado/reviver.sock";
/// Most connections: each member listens for ends, and the supervisor inspects each. Further ones wait.
const CONNECTIONS: usize = 2 * limits::MEMBERS;
/// Time limit for a node to send its request.
const REQUEST_LIMIT: Duration = Duration::from_secs(10);

/// Command line of `cortado-node reviver`.
#[derive(Clone, Debug, PartialEq, Eq, clap::Args)]
pub(crate) struct Flags {
    /// Touch only containers whose label cortado.cluster has this value
    #[arg(long, value_name = "NAME")]
    cluster: String,
    /// Socket to make for the nodes; the user and the group of this process may open it
    #[arg(long, value_name = "FILE", default_value = SOCKET)]
    socket: PathBuf,
    /// The engine's socket, usually /var/run/docker.sock
    #[arg(long, value_name = "FILE")]
    engine: PathBuf,
}

/// Serves until SIGTERM or SIGINT.
///
/// # Errors
/// If the socket can't be made, or the system accepts no connection.
pub(crate) fn run(flags: &Flags) -> anyhow::Result<()> {
    let mounts = fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
    let engine = Engine::new(&flags.engine, &flags.cluster, own_container(&mounts), Limits::USUAL);
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let mut term = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let listener = listen(&flags.socket)
            .with_context(|| format!("can't listen at {}", flags.socket.display()))?;
        tracing::info!(cluster = flags.cluster, "the nodes can bring each other back");
        tokio::select! {
            error = serve(listener, engine) => Err(error).context("can't accept a connection"),
            _ = term.recv() => Ok(()),
            _ = interrupt.recv() => Ok(()),
        }
    })
}

/// Makes the socket. It replaces that of an earlier run, but no socket that is in use, and no other file.
pub(super) fn listen(path: &Path) -> io::Result<UnixListener> {
    let is_socket = fs::symlink_metadata(path).is_ok_and(|file| file.file_type().is_socket());
    let is_refused = |error: io::Error| error.kind() == io::ErrorKind::ConnectionRefused;
    if is_socket && std::os::unix::net::UnixStream::connect(path).is_err_and(is_refused) {
        fs::remove_file(path)?;
    }
    let listener = UnixListener::bind(path)?;
    fs::set_permissions(path, Permissions::from_mode(0o660))?;
    Ok(listener)
}

/// Answers nodes until no connection can be accepted.
pub(super) async fn serve(listener: UnixListener, engine: Engine) -> io::Error {
    let (engine, mut connections) = (Arc::new(engine), JoinSet::new());
    loop {
        tokio::select! {
            accepted = listener.accept(), if connections.len() < CONNECTIONS => match accepted {
                Ok((stream, _)) => {
                    connections.spawn(answer(Connection::new(stream), Arc::clone(&engine)));
                }
                Err(error) => return error,
            },
            Some(_) = connections.join_next() => {}
        }
    }
}

/// Answers the request of one connection. A restart is completed even if its node goes away.
async fn answer(mut node: Connection, engine: Arc<Engine>) -> io::Result<()> {
    let answer = match timeout(REQUEST_LIMIT, node.receive()).await? {
        Ok(Request::Inspect(name)) => engine.inspect(name).await.map(Answer::Found),
        Ok(Request::Start(name)) => engine.revive(name, false).await.map(|()| Answer::Done),
        Ok(Request::Restart(name)) => engine.revive(name, true).await.map(|()| Answer::Done),
        Ok(Request::Ends(since_s)) => match engine.ends(since_s).await {
            Ok(ends) => {
                let mut ends = pin!(ends);
                node.send(&Answer::Done).await?;
                loop {
                    let ended = tokio::select! {
                        ended = ends.next() => ended,
                        () = node.closed() => None,
                    };
                    let Some(ended) = ended else { return Ok(()) };
                    node.send(&Answer::Ended(ended)).await?;
                }
            }
            Err(error) => Err(error),
        },
        Err(_) => Ok(Answer::Refused("this service only inspects and restarts nodes".into())),
    };
    node.send(&answer.unwrap_or_else(refusal)).await
}

/// The engine's own words may name files of the host, so they stay in this log.
fn refusal(error: ReviveError) -> Answer {
    Answer::Refused(match error {
        ReviveError::Engine(_) => {
            tracing::warn!("{error}");
            "the container engine has failed; the log of `cortado-node reviver` says why".into()
        }
        _ => error.to_string(),
    })
}
