//! The secret of a stream, from which those of its webhooks follow.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Random bytes from which the keys of webhooks are derived. No client is told them.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct WebhookSeed(pub [u8; 32]);

impl fmt::Debug for WebhookSeed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WebhookSeed")
    }
}
