//! Webhooks: sends rows of streams with POST, in the format of Standard Webhooks.

use cortado_core::{Input, Target};
use cortado_protocol::JobId;
use cortado_stream::Destinations;
use data_encoding::{BASE64, HEXLOWER};
use ring::{digest, hmac};
use tokio::sync::mpsc::UnboundedSender;

use crate::network::post::{Authorities, Gate, Post};

/// Sends rows, and keeps connections for later ones.
pub(crate) struct Webhooks {
    of_admins: Post,
    of_clients: Post,
    done: UnboundedSender<Input>,
}

impl Webhooks {
    /// The outcome of each attempt goes to `done`. The core limits the number of attempts at the same time.
    pub(crate) fn new(
        authorities: &Authorities,
        allowed: &Destinations,
        done: UnboundedSender<Input>,
    ) -> Self {
        let post = |is_admins| Post::new(authorities, Gate::new(allowed, is_admins));
        Self { of_admins: post(true), of_clients: post(false), done }
    }

    /// Sends a row, which has a key and a body, and is signed for this time.
    pub(crate) fn deliver(
        &self,
        (ticket, job): (u64, JobId),
        target: Target,
        (key, body): (String, String),
        unix_ms: u64,
    ) {
        let post = if target.is_admins { &self.of_admins } else { &self.of_clients };
        let (post, done) = (post.clone(), self.done.clone());
        tokio::spawn(async move {
            let headers = headers(&target, key, unix_ms / 1000, &body);
            let result = post.json(&target.webhook.url, &headers, body.into()).await;
            // The node may be stopping.
            let _ = done.send(Input::Delivered { ticket, job, result });
        });
    }
}

/// The headers of an attempt to send the row with this key.
fn headers(target: &Target, key: String, now_s: u64, body: &str) -> Vec<(String, String)> {
    // A key may contain dots, which separate the parts of what is signed.
    let hash = digest::digest(&digest::SHA256, key.as_bytes());
    let id = format!("msg_{}", HEXLOWER.encode(&hash.as_ref()[..16]));
    let mut headers = target.webhook.headers().to_vec();
    let keys = target.webhook.keys(&target.seeds);
    let signatures = Vec::from_iter(keys.iter().map(|secret| signature(secret, &id, now_s, body)));
    headers.push(("webhook-signature".into(), signatures.join(" ")));
    headers.push(("webhook-id".into(), id));
    headers.push(("webhook-timestamp".into(), now_s.to_string()));
    headers.push(("idempotency-key".into(), key));
    headers
}

fn signature(secret: &[u8], id: &str, now_s: u64, body: &str) -> String {
    let mut signed = hmac::Context::with_key(&hmac::Key::new(hmac::HMAC_SHA256, secret));
    signed.update(format!("{id}.{now_s}.").as_bytes());
    signed.update(body.as_bytes());
    format!("v1,{}", BASE64.encode(signed.sign().as_ref()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The value is that of `openssl dgst -sha256 -hmac`.
    #[test]
    fn the_signature_covers_id_time_and_body() {
        let signed = signature(b"a key of twenty-four bytes", "msg_1", 1_700_000_000, r#"{"n":1}"#);
        assert_eq!(signed, "v1,zKz7Z5GnrXGXrTrTQLBMHjaAReTHASo9ENTQspv0tPs=");
    }
}
