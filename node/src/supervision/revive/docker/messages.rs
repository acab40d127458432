//! All that a node and the service can say to each other: lines of JSON, and one request for each connection.
//!
//! A request names a node, and never a container, a path or an option. So no text of a node reaches the engine.

use std::io;
use std::path::Path;

use cortado_membership::Evidence;
use cortado_protocol::NodeId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;

/// Most bytes of a line.
const LINE_BYTES: u64 = 4 << 10;

/// What a node asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Request {
    /// The state of a node's container. Answered by [`Answer::Found`].
    Inspect(NodeId),
    /// Starts a node that has ended. Answered by [`Answer::Done`].
    Start(NodeId),
    /// Kills a node, and starts it. Answered by [`Answer::Done`].
    Restart(NodeId),
    /// The ends of nodes from this time on, in seconds since the Unix epoch. Answered by [`Answer::Done`], and then by
    /// [`Answer::Ended`] for each.
    Ends(u64),
}

/// What the service says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Answer {
    Found(#[serde(with = "EvidenceName")] Evidence),
    Done,
    Ended(NodeId),
    /// Why a request was not carried out.
    Refused(String),
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Evidence", rename_all = "snake_case")]
enum EvidenceName {
    Exited,
    Retired,
    Starting,
    Healthy,
    Ill,
    Unknown,
}

/// One side of a connection between a node and the service.
#[derive(Debug)]
pub(super) struct Connection(BufReader<UnixStream>);

impl Connection {
    pub(super) fn new(stream: UnixStream) -> Self {
        Self(BufReader::new(stream))
    }

    pub(super) async fn open(socket: &Path) -> io::Result<Self> {
        UnixStream::connect(socket).await.map(Self::new)
    }

    pub(super) async fn send(&mut self, message: &(impl Serialize + Sync)) -> io::Result<()> {
        let mut line = serde_json::to_vec(message)?;
        line.push(b'\n');
        self.0.write_all(&line).await
    }

    /// The next message. A line that is too long or has no end is an error.
    pub(super) async fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let mut line = Vec::new();
        (&mut self.0).take(LINE_BYTES).read_until(b'\n', &mut line).await?;
        if !line.ends_with(b"\n") {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(serde_json::from_slice(&line)?)
    }

    /// Waits until the other side closes the connection, or sends more.
    pub(super) async fn closed(&mut self) {
        let _ = self.0.fill_buf().await;
    }
}
