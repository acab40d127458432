//! Which replicas can't answer for the catalog. Each tells the other members, so that any node can show it.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_protocol::NodeId;

use crate::message::{Lag, Message, Outgoing};
use crate::view::View;

/// Pause before a report is sent again.
const REPEAT: Duration = Duration::from_millis(500);
/// A report that is not repeated counts for so long.
const VALID_FOR: Duration = Duration::from_secs(3);

/// The last reports, with their times.
#[derive(Default)]
pub(crate) struct LagReports {
    sent: (Option<Lag>, Duration),
    heard: BTreeMap<NodeId, (Option<Lag>, Duration)>,
}

impl LagReports {
    /// Reports a change of this node's lag, and repeats that while it lags.
    pub(crate) fn tell(&mut self, view: &View, lag: Option<Lag>, out: &mut Outgoing) {
        let (last, at) = self.sent;
        if lag != last || lag.is_some() && view.now >= at + REPEAT {
            self.sent = (lag, view.now);
            out.extend(view.reachable.iter().map(|node| (*node, Message::Lag(lag))));
        }
    }

    pub(crate) fn hear(&mut self, now: Duration, node: NodeId, lag: Option<Lag>) {
        self.heard.retain(|_, (_, at)| now < *at + VALID_FOR);
        self.heard.insert(node, (lag, now));
    }

    pub(crate) fn of(&self, node: NodeId, now: Duration) -> Option<Lag> {
        self.heard.get(&node).filter(|(_, at)| now < *at + VALID_FOR)?.0
    }
}
