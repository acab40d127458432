//! Requests that outlast a change of coordinator.

use std::time::{Duration, Instant};

use bytes::Bytes;
use cortado_protocol::client::{ClientError, ClientRequest, ClientResponse, ErrorKind};

use crate::network::clients::Inside;

/// How long a request is repeated while the cluster is not available.
pub(super) const PATIENCE: Duration = Duration::from_secs(30);
/// Pause between two attempts.
const PAUSE: Duration = Duration::from_millis(100);

/// Sends a request until the answer is no error of a `passing` kind, or the patience is over.
pub(super) async fn ask(
    inside: &Inside,
    request: ClientRequest,
    passing: &[ErrorKind],
) -> Result<(ClientResponse, Bytes), ClientError> {
    let since = Instant::now();
    loop {
        match inside.ask(request.clone()).await {
            Err(error) if passing.contains(&error.kind) && since.elapsed() < PATIENCE => {
                tokio::time::sleep(PAUSE).await
            }
            answer => return answer,
        }
    }
}
