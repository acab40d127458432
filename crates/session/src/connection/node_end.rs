//! The node's end of a connection: it takes calls, and carries the messages of the session meanwhile.

use std::pin::pin;
use std::sync::Arc;

use cortado_protocol::frame::Channel;
use cortado_sdk::Error;

use super::line::Line;
use crate::client::failure::Failure;
use crate::client::{Client, Permit, Queue, Told, gone};
use crate::messages::{Call, Returned, ToClient, ToNode};
use crate::results::rows::Rows;
use crate::session::Session;
use crate::shares::Share;

/// Serves one client. An error of any method ends the session.
pub struct NodeEnd {
    line: Line,
    client: Arc<Client>,
    queue: Queue,
    /// The pieces of the next message with the memory that they take, or why the rest of it is dropped.
    partial: Result<(Vec<u8>, Option<Share>), Error>,
}

/// A message with its memory and its length, or why it was not admitted.
type Received = Result<(ToNode, Option<Share>, usize), Error>;

impl NodeEnd {
    /// The client of a new session, and what makes its end of the stream.
    pub fn open(
        permit: Arc<dyn Permit>,
    ) -> (Arc<Client>, impl FnOnce(Box<dyn Channel>) -> Self + Send + 'static) {
        let (client, queue) = Client::new(permit);
        let own = Arc::clone(&client);
        let partial = Ok(Default::default());
        (client, |channel| Self { line: Line(channel), client: own, queue, partial })
    }

    /// The next call that is admitted, with its memory and its length.
    ///
    /// # Errors
    /// If the client is gone.
    pub async fn next_call(
        &mut self,
        session: &mut Session,
    ) -> Result<(Call, Option<Share>, usize), Error> {
        loop {
            let received = tokio::select! {
                biased;
                received = Self::receive(&mut self.line, &mut self.partial, &self.client) => received?,
                // The renewal of a lease may stall, which concerns no statement.
                _ = self.queue.recv() => continue,
            };
            match received {
                Ok((ToNode::Call(call), memory, bytes)) => return Ok((*call, memory, bytes)),
                Ok((ToNode::Cancel, ..)) => self.cancel(session).await?,
                // The statement has not waited for it.
                Ok((ToNode::Reply(..), ..)) => {}
                Err(refusal) => self.give(session.refuse(&refusal)).await?,
            }
        }
    }

    /// Does the work of a call. `None` if the client gives it up. Pass the outcome to [`NodeEnd::settle`].
    ///
    /// # Errors
    /// If the client is gone.
    pub async fn attend<T>(&mut self, work: impl Future<Output = T>) -> Result<Option<T>, Error> {
        let mut work = pin!(work);
        loop {
            tokio::select! {
                biased;
                received = Self::receive(&mut self.line, &mut self.partial, &self.client) => {
                    match received? {
                        Ok((ToNode::Reply(number, reply), ..)) => {
                            self.client.take_reply(Some(number), reply.map_err(Error::from));
                        }
                        Ok((ToNode::Cancel, ..)) => return Ok(None),
                        Ok((ToNode::Call(_), ..)) => return Err(Error::unexpected()),
                        Err(refusal) => self.client.take_reply(None, Err(refusal)),
                    }
                }
                Some((told, rows)) = self.queue.recv() => self.tell(told, &rows).await?,
                outcome = &mut work => return Ok(Some(outcome)),
            }
        }
    }

    /// Sends the outcome of a call, after its last steps.
    ///
    /// # Errors
    /// If the client is gone, or the rows can't be read.
    pub async fn give(&mut self, mut returned: Returned) -> Result<(), Error> {
        while let Ok((told, rows)) = self.queue.try_recv() {
            self.tell(told, &rows).await?;
        }
        if let Some(rows) = returned.rows.take() {
            self.line.send_rows(&rows).await?;
        }
        self.line.send(&ToClient::Returned(returned.into())).await
    }

    /// Cancels the job of a call that has not ended, unless its client is gone and can go on with that job.
    ///
    /// # Errors
    /// If the client is gone.
    pub async fn settle<T>(
        &mut self,
        attended: Result<Option<T>, Error>,
        session: &mut Session,
    ) -> Result<Option<T>, Error> {
        match attended {
            Ok(None) => self.cancel(session).await?,
            // Nobody could hear of a failure, and the nodes drop what has no owner.
            Err(_) if !self.client.has_job() => drop(session.cancel().await),
            _ => {}
        }
        attended
    }

    async fn cancel(&mut self, session: &mut Session) -> Result<(), Error> {
        // The statement may have ended meanwhile, but the client has not seen that.
        session.fail_transaction();
        let status = session.cancel().await.map_err(|error| Failure::from(&error));
        while self.queue.try_recv().is_ok() {}
        self.line.send(&ToClient::Cancelled((status, session.standing()).into())).await
    }

    async fn tell(&mut self, told: Told, rows: &[Rows]) -> Result<(), Error> {
        for rows in rows {
            self.line.send_rows(rows).await?;
        }
        self.line.send(&ToClient::Told(told)).await
    }

    /// Dropping the future loses nothing.
    async fn receive(
        line: &mut Line,
        partial: &mut Result<(Vec<u8>, Option<Share>), Error>,
        client: &Client,
    ) -> Result<Received, Error> {
        loop {
            let piece = line.receive().await.filter(|piece| !piece.is_rows).ok_or_else(gone)?;
            let longer = std::mem::replace(partial, Ok(Default::default())).and_then(
                |(mut bytes, memory)| {
                    drop(memory);
                    let memory = client.permit.admit(bytes.len() + piece.bytes.len())?;
                    bytes.extend_from_slice(&piece.bytes);
                    Ok((bytes, Some(memory)))
                },
            );
            match longer {
                _ if !piece.is_last => *partial = longer,
                Ok((bytes, memory)) => {
                    let message =
                        serde_json::from_slice(&bytes).map_err(|_| Error::unexpected())?;
                    return Ok(Ok((message, memory, bytes.len())));
                }
                Err(refusal) => return Ok(Err(refusal)),
            }
        }
    }
}

impl Returned {
    /// About the bytes that it holds in memory.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let piece = crate::results::csv::Csv::MEMORY_BYTES as usize;
        self.rows.as_ref().map_or(0, |rows| rows.bytes_in_memory().unwrap_or(piece))
    }
}
