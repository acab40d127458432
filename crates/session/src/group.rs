//! Group commit. The small transactions of one caller that reach a process together take turns on one draft, each after
//! the changes of the earlier ones. So they never conflict with each other, and share a part, a sync and a commit. No
//! member has an answer before the catalog has validated all that the group has read.
//!
//! The first member leads. It closes the group once the one before has its verdict. So one group runs while another one
//! commits, and a transaction that needs the changes of that one waits for the next draft.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cortado_engine::sql::{Diagnostic, SqlState};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Access, Footprint, Keys};
use tokio::sync::{Mutex, OwnedMutexGuard, SetOnce};
use tokio::time::timeout;

use crate::draft::Draft;

/// Most members of a group.
const MEMBERS: usize = 64;
/// A group takes no further member once its draft has so many rows, or bytes.
const FULL: (u64, usize) = (128, 256 << 10);

/// What the transactions of a queue have in common.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) enum Subject {
    /// They change the tables and streams with these names. So trouble with one stream holds up no others.
    Names(BTreeSet<String>),
    /// They change keys for which others contend, so their leader reserves these.
    Keys(Vec<(JobId, BTreeSet<u64>)>),
}

impl Subject {
    /// `None` unless some transaction has changed tables, and by key.
    pub(crate) fn of(changed: &Footprint) -> Option<Self> {
        let keys = changed.iter().map(|(table, access)| match &access.read {
            Keys::Some(hashes) => Some((*table, hashes.clone())),
            Keys::All => None,
        });
        keys.collect::<Option<Vec<_>>>().filter(|keys| !keys.is_empty()).map(Self::Keys)
    }

    pub(crate) fn reserved(&self) -> Footprint {
        let Self::Keys(keys) = self else { return Footprint::new() };
        keys.iter()
            .map(|(table, hashes)| (*table, Access::exclusive(Keys::Some(hashes.clone()))))
            .collect()
    }
}

/// Gives turns in the order of arrival.
#[derive(Clone, Default)]
pub(crate) struct Queue(Arc<Mutex<Groups>>);

pub(crate) type Turn = OwnedMutexGuard<Groups>;

#[derive(Default)]
pub(crate) struct Groups {
    pub(crate) open: Option<Group>,
    /// The group whose changes the open draft may lack, with the keys that it writes.
    pub(crate) previous: Option<(Arc<Fate>, BTreeMap<JobId, Keys>)>,
}

/// Transactions that commit together.
pub(crate) struct Group {
    pub(crate) draft: Draft,
    /// Its rows and its bytes.
    pub(crate) size: (u64, usize),
    pub(crate) members: usize,
    pub(crate) fate: Arc<Fate>,
}

/// What becomes of a group.
#[derive(Default)]
pub(crate) struct Fate {
    /// Whether its commit is sent, or else never will be.
    is_sent: OnceLock<bool>,
    closed: SetOnce<()>,
    /// The verdict comes before the events are in their streams.
    decided: SetOnce<()>,
    outcome: SetOnce<Outcome>,
}

/// Only the first two may have stored anything.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Outcome {
    /// So many of its events repeat earlier ones. Several members commit only ids that their leader has found new.
    Committed {
        repeats: u64,
    },
    Unknown(Diagnostic),
    /// Another transaction has changed or reserved what it has read.
    Conflict,
    /// A stream has these ids, which members took for new ones. Without any, a member was cancelled.
    Again(Arc<BTreeSet<String>>),
    /// Each member has to find out for itself whether it is the reason.
    Refused,
}

/// The leader's duty to tell the outcome. It is also done when the leader is cancelled.
pub(crate) struct Lead(pub(crate) Arc<Fate>);

impl Queue {
    /// Waits until the caller may join a group, or begin one.
    pub(crate) async fn turn(&self) -> Turn {
        loop {
            let mut turn = Arc::clone(&self.0).lock_owned().await;
            turn.open.take_if(|group| group.fate.outcome.initialized());
            let full = match &turn.open {
                Some(group) if group.is_full() => Arc::clone(&group.fate),
                Some(_) => return turn,
                None => {
                    turn.previous.take_if(|(fate, _)| fate.decided.initialized());
                    return turn;
                }
            };
            drop(turn);
            full.closed().await;
        }
    }

    /// Lets others join the leader's group until the previous one has its verdict. Then it closes the group.
    pub(crate) async fn gather(&self, turn: Turn, patience: Duration) -> Option<Group> {
        let previous = turn.previous.as_ref().map(|(fate, _)| Arc::clone(fate));
        drop(turn);
        if let Some(previous) = previous {
            let _ = timeout(patience, previous.decided.wait()).await;
        }
        let mut turn = self.0.lock().await;
        let group = turn.open.take()?;
        turn.previous = Some((Arc::clone(&group.fate), group.draft.written_keys()));
        let _ = group.fate.closed.set(());
        Some(group)
    }
}

impl Groups {
    /// Lets the next draft have the changes of the previous group. Returns whether that has got its verdict in time.
    pub(crate) async fn await_previous(&mut self, patience: Duration) -> bool {
        let Some((fate, _)) = self.previous.take() else { return true };
        timeout(patience, fate.decided.wait()).await.is_ok()
    }
}

impl Group {
    fn is_full(&self) -> bool {
        self.members >= MEMBERS || self.size.0 >= FULL.0 || self.size.1 >= FULL.1
    }
}

impl Fate {
    /// Keeps the group from committing. Returns whether that was in time.
    pub(crate) fn abandon(&self) -> bool {
        !self.is_sent.get_or_init(|| false)
    }

    pub(crate) async fn closed(&self) {
        self.closed.wait().await;
    }

    pub(crate) async fn outcome(&self) -> Outcome {
        self.outcome.wait().await.clone()
    }
}

impl Lead {
    /// Whether the commit may be sent. From then on, no member can abandon it.
    pub(crate) fn may_send(&self) -> bool {
        *self.0.is_sent.get_or_init(|| true)
    }

    /// Only the first outcome counts.
    pub(crate) fn tell(&self, outcome: Outcome) {
        let _ = (self.0.outcome.set(outcome), self.0.closed.set(()));
        self.note_verdict();
    }

    pub(crate) fn note_verdict(&self) {
        let _ = self.0.decided.set(());
    }
}

impl Drop for Lead {
    fn drop(&mut self) {
        self.tell(match self.0.abandon() {
            true => Outcome::Again(Arc::default()),
            false => Outcome::Unknown(
                SqlState::OUTCOME_UNKNOWN
                    .with("the program stops, and the change may have taken effect"),
            ),
        });
    }
}
