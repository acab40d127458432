//! The way from a statement's publisher to its stream.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::JobId;
use cortado_protocol::client::{ClientError, ClientRequest, ClientResponse};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::stream::StreamRequest;
use cortado_sdk::publisher::Outcome;

use crate::port::Port;

#[derive(Clone)]
pub(crate) struct StreamPort(pub(crate) Arc<dyn Port>, pub(crate) JobId);

impl cortado_sdk::publisher::Port for StreamPort {
    fn job(&self) -> JobId {
        self.1
    }

    fn patience(&self) -> Duration {
        self.0.patience()
    }

    async fn ask(&self, request: StreamRequest) -> Result<(ClientResponse, Bytes), ClientError> {
        self.0.ask(ClientRequest::Stream(self.1, request)).await.map_err(Into::into)
    }

    async fn send(&self, header: BatchHeader, payload: Bytes) -> Result<Outcome, ClientError> {
        self.0.send_events(self.1, header, payload).await.map_err(Into::into)
    }
}
