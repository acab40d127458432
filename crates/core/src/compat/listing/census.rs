//! One round of answers about loads, and whether it is complete.
//!
//! A client hears that a load is done once W nodes have its manifest, and that a head is deleted once W nodes have its
//! tombstone. So the answers of all but fewer than W members show both. A load counts as done only if W of the answers
//! have its manifest. With fewer, the manifest is still being written, or its other holders are away: the census can't
//! tell, and is repeated until the manifest is copied.

use std::collections::{BTreeMap, BTreeSet};

use cortado_protocol::job::{JobState, ListedJob};
use cortado_protocol::rights::Caller;
use cortado_protocol::table::{KnownLoads, LoadId};
use cortado_protocol::{JobId, NodeId};

use crate::facts::Facts;

/// See the module's description.
#[derive(Default)]
pub(super) struct Census {
    /// Members that have answered, and those of them that may have lost entries.
    answered: usize,
    lost: usize,
    /// The greatest number of members that one of them knows.
    members: usize,
    listed: BTreeMap<JobId, ListedJob>,
    /// The number of members that have a load's manifest.
    done: BTreeMap<JobId, usize>,
    dropped: BTreeSet<JobId>,
}

impl Census {
    /// Adds the answer of a member.
    pub(super) fn add(&mut self, facts: &Facts, from: NodeId, known: KnownLoads) {
        self.answered += 1;
        self.lost += usize::from(known.lost_log || !facts.vouches(from));
        self.members = self.members.max(known.members.into());
        self.dropped.extend(known.dropped);
        known.done.into_iter().for_each(|load| *self.done.entry(load).or_default() += 1);
        for load in known.listed {
            // A final state stays. Otherwise the coordinator knows best.
            let counts = load.state.is_final() || load.coordinator == from;
            if self.listed.get(&load.job).is_none_or(|before| counts && !before.state.is_final()) {
                self.listed.insert(load.job, load);
            }
        }
    }

    /// Checks whether enough members have answered.
    pub(super) fn check_members(&self, facts: &Facts) -> Result<(), String> {
        let members = self.members.max(facts.expected_members());
        let unheard = members.saturating_sub(self.answered);
        // A node with an empty log may have joined during a cut, and not know the number of members.
        let can_spare = unheard + self.lost < usize::from(facts.config.min_copies)
            && !facts.peers.is_unproved();
        if (unheard == 0 || can_spare) && 2 * self.answered > members {
            return Ok(());
        }
        Err(format!(
            "{unheard} of {members} nodes are away or silent, and may know loads that the others lack: tables \
             can't be read until more are back (or cortado forget NODE)"
        ))
    }

    /// The loads that the caller may see, by id.
    ///
    /// # Errors
    /// A sentence that says why the list might be wrong.
    pub(super) fn loads(&self, facts: &Facts, caller: &Caller) -> Result<Vec<ListedJob>, String> {
        self.check_members(facts)?;
        let is_done = |load: &JobId| self.done.get(load) >= Some(&facts.config.min_copies.into());
        let is_orphan =
            |load: JobId| LoadId::of(load).is_none_or(|id| self.dropped.contains(&id.head().job()));
        let is_in_doubt = |load: &&JobId| match self.listed.get(load) {
            Some(listed) => caller.sees(&listed.owner) && !is_done(load),
            None => true,
        };
        if let Some(load) = self.done.keys().filter(|load| !is_orphan(**load)).find(is_in_doubt) {
            return Err(format!(
                "too few of the nodes that answer have the end or the start of the load {load}"
            ));
        }
        let shown = self.listed.values().filter(|load| caller.sees(&load.owner));
        let settled = |load: &ListedJob| {
            let state = match &load.state {
                _ if is_done(&load.job) => JobState::Done,
                JobState::Done => JobState::Finishing,
                state => state.clone(),
            };
            ListedJob { state, ..load.clone() }
        };
        Ok(shown.filter(|load| !self.dropped.contains(&load.job)).map(settled).collect())
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::rights::Role;

    use super::*;
    use crate::facts::tests::facts_of;
    use crate::testing::node;

    /// The state that five members show of a head, if these of them answer. `d`: it has the manifest; `s`: only the
    /// specification; `t`: the tombstone; `l`: it has lost its log; `.`: nothing.
    fn shown(answers: &str, caller: &str) -> Result<Option<&'static str>, String> {
        let (facts, mut census) = (facts_of(&["a", "b", "c", "d", "e"]), Census::default());
        let job = LoadId::new("t", 0, 0).job();
        for (from, has) in facts.members.live.iter().zip(answers.chars()) {
            let (owner, plan, coordinator) = ("me".to_owned(), "t".to_owned(), node("a"));
            let state = if has == 'd' { JobState::Done } else { JobState::Uploading };
            let listed = ListedJob { job, owner, plan, is_stream: false, state, coordinator };
            let known = KnownLoads {
                listed: "ds".contains(has).then_some(listed).into_iter().collect(),
                done: (has == 'd').then_some(job).into_iter().collect(),
                dropped: (has == 't').then_some(job).into_iter().collect(),
                members: 5,
                lost_log: has == 'l',
            };
            census.add(&facts, *from, known);
        }
        let loads = census.loads(&facts, &Caller::new(caller, Role::Client))?;
        Ok(loads.first().map(|load| load.state.name()))
    }

    #[test]
    fn a_load_is_done_with_w_manifests_and_gone_with_one_tombstone() {
        assert_eq!(shown("sdd.", "me"), Ok(Some("done")));
        assert_eq!(shown("sss..", "me"), Ok(Some("uploading")));
        assert_eq!(shown("dd.t", "me"), Ok(None));
        assert_eq!(shown("d..t", "me"), Ok(None));
        assert_eq!(shown("dd...", "you"), Ok(None));
    }

    #[test]
    fn there_is_no_list_while_a_load_may_be_done_or_hidden() {
        assert!(shown("ds..", "me").unwrap_err().contains("the load ffffffff-"));
        assert!(shown("ddd", "me").unwrap_err().starts_with("2 of 5 nodes"));
        assert!(shown("...l", "me").unwrap_err().starts_with("1 of 5 nodes"));
        assert_eq!(shown("dd..l", "me"), Ok(Some("done")));
    }
}
