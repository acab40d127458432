//! Holds the replacement of views back while a snapshot copies them. That only helps: a copy notices a replaced view.

use std::time::Duration;

use cortado_protocol::outbox::OutboxRequest;
use cortado_sdk::terms;
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use crate::Port;
use crate::streams::outbox;
use crate::views::named::NamedStream;

const RENEW_EVERY: Duration = Duration::from_secs(2);

/// Does some work, during which these streams begin to replace no view.
pub(crate) async fn keeping_views<T>(
    port: &dyn Port,
    streams: &[NamedStream],
    work: impl Future<Output = T>,
) -> T {
    let holder = terms::random();
    let tell = |is_over| {
        let request = OutboxRequest::KeepViews { holder, is_over };
        let asked =
            streams.iter().map(|stream| port.ask(outbox::request(stream.job(), request.clone())));
        timeout(RENEW_EVERY, join_all(Vec::from_iter(asked)))
    };
    let renew = async {
        loop {
            let _ = tell(false).await;
            sleep(RENEW_EVERY).await;
        }
    };
    let outcome = tokio::select! {
        biased;
        never = renew => never,
        outcome = work => outcome,
    };
    let _ = tell(true).await;
    outcome
}
