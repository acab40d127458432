//! Opens a session at a node, for the statements that need schemas or grants.

use std::time::Instant;

use cortado_protocol::client::{ClientRequest, ClientResponse, ErrorKind};
use cortado_sdk::{Error, NoAnswer, Requests};
use cortado_session::lock;
use cortado_transport::Duplex;

use super::{Cluster, ROUND_PAUSE, VIEW_TIMEOUT};

impl Cluster {
    /// The stream of a new session at a node that answers.
    pub(crate) async fn open_session(&self) -> Result<Duplex, Error> {
        let deadline = Instant::now() + self.patience;
        loop {
            self.overview().await?;
            let why = match tokio::time::timeout(VIEW_TIMEOUT, self.try_session()).await {
                Ok(Ok((ClientResponse::Accepted, stream))) => return Ok(stream),
                Ok(Ok((ClientResponse::Error(error), _)))
                    if error.kind == ErrorKind::Unavailable =>
                {
                    error.message
                }
                Ok(Ok((ClientResponse::Error(error), _))) => return Err(error.into()),
                Ok(Ok(_)) => return Err(Error::unexpected()),
                Ok(Err(silence)) => silence.to_string(),
                Err(_) => "a node opens no session".to_owned(),
            };
            if Instant::now() + ROUND_PAUSE >= deadline {
                return Err(self.unreachable(&why));
            }
            tokio::time::sleep(ROUND_PAUSE).await;
        }
    }

    /// Asks the node that has answered last.
    async fn try_session(&self) -> Result<(ClientResponse, Duplex), NoAnswer> {
        let addr = lock(&self.known).last.ok_or_else(|| NoAnswer::silence("no node answers"))?;
        let (mut writer, mut reader) = self.connections.open_stream(addr).await?;
        writer.write(ClientRequest::Session.encode()).await.map_err(NoAnswer::new)?;
        let answer = reader.message().await.map_err(NoAnswer::new)?;
        let (answer, _) =
            answer.ok_or_else(|| NoAnswer::new("the node closed the stream without an answer"))?;
        Ok((answer, Duplex(writer, reader)))
    }
}
