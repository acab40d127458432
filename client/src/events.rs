//! The events of all nodes that answer; each node reports what it saw. `cortado log` uses it.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_protocol::NodeId;
use cortado_protocol::client::{ClientRequest, ClientResponse, MemberState};
use cortado_protocol::event::Event;
use cortado_protocol::limits::EVENTS_PER_ANSWER;
use futures_util::future::join_all;

use crate::{Cluster, Error};

/// Longest time that a node may take to answer, beyond the wait that the client asks for.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// Collects events, each once. It starts with the oldest events that nodes keep.
#[derive(Default)]
pub(crate) struct Events {
    /// For each node, boot and number of its last event.
    seen: BTreeMap<NodeId, (u64, u64)>,
}

impl Events {
    /// The events since the last call, in the order of the nodes' clocks. Waits up to `wait` for
    /// them; without a wait, returns all there are. Nodes that do not answer are skipped.
    ///
    /// # Errors
    /// [`Error::Unreachable`] if no node answers with the members.
    pub(crate) async fn next(
        &mut self,
        cluster: &Cluster,
        wait: Duration,
    ) -> Result<Vec<cortado_report::Event>, Error> {
        let mut members = cluster.view().await?.members;
        members.retain(|member| matches!(member.state, MemberState::Alive | MemberState::Draining));
        let answers = join_all(members.iter().map(|member| {
            let last = self.seen.get(&member.id).copied().unwrap_or_default();
            ask(cluster, member.client_addr, last, wait)
        }));
        let mut gathered = Vec::new();
        for (by, (last, events)) in members.iter().map(|member| member.id).zip(answers.await) {
            self.seen.insert(by, last);
            gathered.extend(events.into_iter().map(|event| (by, last.0, event)));
        }
        gathered.sort_by_key(|(by, _, event)| (event.unix_ms, *by, event.number));
        let report = |(by, boot, event)| cortado_report::Event::new(by, boot, &event);
        Ok(gathered.into_iter().map(report).collect())
    }
}

/// One node's events after `last`, and its last event now.
async fn ask(
    cluster: &Cluster,
    addr: std::net::SocketAddr,
    mut last: (u64, u64),
    mut wait: Duration,
) -> ((u64, u64), Vec<Event>) {
    let mut gathered = Vec::new();
    loop {
        let (boot, after) = last;
        let wait_ms = u32::try_from(wait.as_millis()).unwrap_or(u32::MAX);
        let request = ClientRequest::Log { boot, after, wait_ms };
        let answer = cluster.ask_node(addr, &request, wait + ANSWER_TIMEOUT).await;
        let Ok((ClientResponse::Log { boot, events }, _)) = answer else { break };
        let more = events.len() == EVENTS_PER_ANSWER;
        last = (boot, events.last().map_or(after, |event| event.number));
        gathered.extend(events);
        if !more {
            break;
        }
        wait = Duration::ZERO;
    }
    (last, gathered)
}
