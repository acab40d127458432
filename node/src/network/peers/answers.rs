//! What this node writes back on a peer's link: its greeting, and then acknowledgements.
//!
//! An acknowledgement only frees the sender's window, so it waits for a message in whose packet it can travel (the
//! delayed acknowledgement of RFC 1122, §4.2.3.2).

use std::convert::Infallible;
use std::sync::Mutex;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::frame::encode;
use cortado_protocol::peer::LinkFrame;
use cortado_session::lock;
use cortado_transport::{FrameWriter, WriteError};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

/// Longest wait of an acknowledgement. QUIC's own waits for 25 ms, and so shares its packet.
const ACK_DELAY: Duration = Duration::from_millis(20);
/// After so many bytes an acknowledgement does not wait, so that the delay never fills the sender's window.
const URGENT_BYTES: usize = 256 << 10;

/// The answers on one inbound link.
pub(super) struct Answers {
    writer: tokio::sync::Mutex<FrameWriter>,
    owed: Mutex<Owed>,
    /// Something is to be written.
    due: Notify,
    /// It must not wait.
    urgent: Notify,
}

#[derive(Default)]
struct Owed {
    /// The greeting, until it is written.
    greeting: Option<Bytes>,
    is_welcome: bool,
    /// When the oldest answer has waited long enough.
    deadline: Option<Instant>,
    /// The core has handled all numbers below this one.
    handled: u64,
    /// The last acknowledgement that was written.
    written: u64,
    /// The acknowledgements of numbers below this one do not wait.
    urgent_below: u64,
    /// Bytes of the messages from that number on, since the last acknowledgement.
    bytes: usize,
}

impl Owed {
    fn arrived(&mut self, seq: u64, bytes: usize) {
        self.bytes += bytes;
        if self.bytes >= URGENT_BYTES {
            (self.urgent_below, self.bytes) = (seq.saturating_add(1), 0);
        }
    }

    fn is_urgent(&self) -> bool {
        self.greeting.is_some() || self.written < self.urgent_below
    }

    /// The next frame to write.
    fn take(&mut self) -> Option<Bytes> {
        self.deadline = None;
        if self.greeting.is_some() || !self.is_welcome || self.written == self.handled {
            return self.greeting.take();
        }
        (self.written, self.bytes) = (self.handled, 0);
        Some(encode(&LinkFrame::Ack { next: self.handled }, b""))
    }
}

impl Answers {
    pub(super) fn new(writer: FrameWriter) -> Self {
        let (owed, due, urgent) = Default::default();
        Self { writer: writer.into(), owed, due, urgent }
    }

    /// The core has accepted the link. Only the first greeting counts.
    pub(super) fn welcome(&self, greeting: Bytes) {
        self.owe(|owed| {
            if !std::mem::replace(&mut owed.is_welcome, true) {
                owed.greeting = Some(greeting);
            }
        });
    }

    /// A message is on its way to the core.
    pub(super) fn arrived(&self, seq: u64, bytes: usize) {
        lock(&self.owed).arrived(seq, bytes);
    }

    /// The core has handled all numbers below `next`.
    pub(super) fn ack(&self, next: u64) {
        self.owe(|owed| owed.handled = owed.handled.max(next));
    }

    fn owe(&self, change: impl FnOnce(&mut Owed)) {
        let mut owed = lock(&self.owed);
        change(&mut owed);
        owed.deadline.get_or_insert_with(|| Instant::now() + ACK_DELAY);
        if owed.is_urgent() {
            self.urgent.notify_one();
        }
        self.due.notify_one();
    }

    /// Writes what is owed. A caller that cancels this must close the connection.
    pub(super) async fn flush(&self) -> Result<(), WriteError> {
        let mut writer = self.writer.lock().await;
        loop {
            let Some(frame) = lock(&self.owed).take() else { return Ok(()) };
            writer.write(frame).await?;
        }
    }

    /// Writes what no message has taken along in time. It sets no timer while the link is idle.
    pub(super) async fn flush_when_due(&self) -> Result<Infallible, WriteError> {
        loop {
            self.due.notified().await;
            let Some(deadline) = lock(&self.owed).deadline else { continue };
            let is_urgent = timeout_at(deadline, self.urgent.notified()).await.is_ok();
            // A later deadline belongs to a later answer, which has notified `due` again.
            if is_urgent || lock(&self.owed).deadline == Some(deadline) {
                self.flush().await?;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acknowledgements_wait_unless_many_bytes_need_them() {
        let mut owed = Owed { is_welcome: true, ..Owed::default() };
        owed.arrived(0, URGENT_BYTES - 1);
        assert!(!owed.is_urgent());
        owed.arrived(1, 1);
        for next in [1, 2] {
            owed.handled = next;
            assert!(owed.is_urgent());
            assert_eq!(owed.take(), Some(encode(&LinkFrame::Ack { next }, b"")));
        }
        assert_eq!((owed.is_urgent(), owed.take()), (false, None));
    }
}
