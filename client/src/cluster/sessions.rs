//! Opens a session at a node.

use std::net::SocketAddr;

use cortado_protocol::client::{ClientRequest, ClientResponse, ErrorKind};
use cortado_sdk::{Causes, Error, NoAnswer};
use cortado_session::lock;
use tokio::time::Instant;

use super::connections::Lasting;
use super::{Cluster, VIEW_TIMEOUT};

impl Cluster {
    /// The stream of a new session at a node that answers, with the node's address. The nodes that were `tried` come last.
    pub(crate) async fn open_session(
        &self,
        tried: &[SocketAddr],
    ) -> Result<(Lasting, SocketAddr), Error> {
        let (deadline, mut causes) = (Instant::now() + self.patience, Causes::default());
        let mut is_known = tried.is_empty() && lock(&self.known).view.is_some();
        loop {
            if !std::mem::take(&mut is_known) {
                self.view().await?;
            }
            let mut candidates = self.candidates(&mut causes).await;
            candidates.sort_by_key(|addr| tried.iter().rposition(|earlier| earlier == addr));
            for addr in candidates {
                let opened = tokio::time::timeout(VIEW_TIMEOUT, self.try_session(addr)).await;
                match opened.unwrap_or_else(|_| Err(NoAnswer::silence("it opens no session"))) {
                    Ok((ClientResponse::Accepted, stream)) => {
                        lock(&self.known).last = Some(addr);
                        return Ok((stream, addr));
                    }
                    Ok((ClientResponse::Error(error), _))
                        if error.kind == ErrorKind::Unavailable =>
                    {
                        causes.add(addr, &NoAnswer::new(error.message));
                    }
                    Ok((ClientResponse::Error(error), _)) => return Err(error.into()),
                    Ok(_) => return Err(Error::unexpected()),
                    Err(silence) => {
                        causes.add(addr, &self.connections.refusal(addr).unwrap_or(silence))
                    }
                }
            }
            self.end_round(deadline, &causes, None).await?;
        }
    }

    async fn try_session(&self, addr: SocketAddr) -> Result<(ClientResponse, Lasting), NoAnswer> {
        if !self.is_awake(addr, VIEW_TIMEOUT, false).await {
            return Err(NoAnswer::silence("it does not answer, or is ill"));
        }
        let mut stream = self.connections.open_lasting(addr).await?;
        stream.duplex.0.write(ClientRequest::Session.encode()).await.map_err(NoAnswer::new)?;
        let answer = stream.duplex.1.message().await.map_err(NoAnswer::new)?;
        let (answer, _) =
            answer.ok_or_else(|| NoAnswer::new("the node closed the stream without an answer"))?;
        Ok((answer, stream))
    }
}
