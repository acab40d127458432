//! The [time of the cluster](cortado_protocol::time), by this node's clock and those that gossip has brought.

use std::time::Duration;

use cortado_protocol::client::ClientError;
use cortado_protocol::time::ClusterTime;

use super::Facts;

impl Facts {
    /// The timer of something that is repeated: returns whether the time `next` has come, and then sets it to a
    /// pause from now.
    pub(crate) fn take_turn(&self, next: &mut Duration, pause: Duration) -> bool {
        let is_due = self.now >= *next;
        if is_due {
            *next = self.now + pause;
        }
        is_due
    }

    /// Takes in this node's wall clock. If that is far from an agreeing majority, the node goes by the majority's time.
    pub(crate) fn read_clock(&mut self, own_ms: u64) {
        let correction = self.told.clocks.correction(self.now, own_ms, self.expected_members());
        self.wall_ms = correction.unwrap_or(own_ms);
    }

    /// What the members' clocks show.
    pub fn time(&self) -> ClusterTime {
        self.told.clocks.time(self.now, self.wall_ms, self.expected_members())
    }

    /// The time by which things may expire, in milliseconds since the Unix epoch; `None` without an agreeing majority.
    pub fn passed_ms(&self) -> Option<i64> {
        self.time().passed_ms().and_then(|at| at.try_into().ok())
    }

    /// How far a publisher's clock is ahead of all clocks of members that may be right, in milliseconds, if that is more than
    /// `allowed_ms`.
    ///
    /// # Errors
    /// If it seems so, and the clocks that would tell are not known yet.
    pub fn too_far_ahead(
        &self,
        clock_ms: i64,
        allowed_ms: i64,
    ) -> Result<Option<i64>, ClientError> {
        if clock_ms.saturating_sub_unsigned(self.wall_ms) <= allowed_ms {
            return Ok(None);
        }
        let ahead_ms = clock_ms.saturating_sub_unsigned(self.settled_time()?.latest_ms);
        Ok(Some(ahead_ms).filter(|ahead_ms| *ahead_ms > allowed_ms))
    }

    /// The time by which clocks are judged.
    ///
    /// # Errors
    /// Without an agreeing majority any clock passes for right. So there is no such time while this node can store nothing anyway,
    /// or while the clocks that would settle a doubt are on their way.
    pub(crate) fn settled_time(&self) -> Result<ClusterTime, ClientError> {
        let (time, clocks) = (self.time(), &self.told.clocks);
        if time.agreed_ms.is_none() {
            self.replicas_suffice()?;
            let is_confirmed = self.others().any(|node| clocks.has(node))
                && clocks.agree_with(self.now, self.wall_ms);
            if !is_confirmed && self.others().any(|node| !clocks.has(node)) {
                return Err(ClientError::unavailable("the nodes are comparing their clocks"));
            }
        }
        Ok(time)
    }
}
