//! Group commit. The small transactions of one caller that reach a process together take turns on one draft, each after
//! the changes of the earlier ones. So they never conflict with each other, and share a part, a sync and a commit. No
//! member has an answer before the catalog has validated all that the group has read.
//!
//! The first member leads. It closes the group once the one before has its verdict. So one group runs while another one
//! commits, and a transaction that needs the changes of that one waits for the next draft.
//!
//! While transactions meet on their keys, groups can't overlap, and only their size decides the rate. They are then *serial*:
//! each begins after the verdict of the one before, and its leader waits a moment for the callers of that one to come back.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cortado_engine::sql::{Diagnostic, SqlState};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Access, Footprint, Keys};
use tokio::sync::{Mutex, OwnedMutexGuard, SetOnce, watch};
use tokio::time::timeout;

use super::draft::Draft;

/// Most members of a group.
const MEMBERS: usize = 64;
/// A group takes no further member once its draft has so many rows, or bytes.
const FULL: (u64, usize) = (128, 256 << 10);
/// So many groups are serial after a transaction has had to wait for the next draft.
const SERIAL_GROUPS: u8 = 64;
/// How long the leader of a serial group waits for members.
const GATHERING: Duration = Duration::from_millis(5);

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
pub(crate) struct Queue {
    groups: Arc<Mutex<Groups>>,
    crowd: Arc<Crowd>,
}

/// The transactions that wait for a turn or for an outcome.
#[derive(Default)]
struct Crowd {
    present: AtomicUsize,
    /// The most at a time, since the last group has closed.
    peak: AtomicUsize,
}

/// Counts a transaction in a crowd while it lives.
pub(crate) struct Present(Arc<Crowd>);

impl Drop for Present {
    fn drop(&mut self) {
        self.0.present.fetch_sub(1, Ordering::Relaxed);
    }
}

pub(crate) type Turn = OwnedMutexGuard<Groups>;

#[derive(Default)]
pub(crate) struct Groups {
    pub(crate) open: Option<Group>,
    /// The group whose changes the open draft may lack, with the keys that it writes.
    pub(crate) previous: Option<(Arc<Fate>, BTreeMap<JobId, Keys>)>,
    /// How many further groups are serial.
    serial: u8,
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
    /// Its members; [`MEMBERS`] once it is full.
    joined: watch::Sender<usize>,
    closed: SetOnce<()>,
    /// The verdict comes before events that are not inline are in their streams.
    decided: SetOnce<()>,
    outcome: SetOnce<Outcome>,
}

/// Only the first two may have stored anything.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Outcome {
    Committed,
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
    pub(crate) fn enter(&self) -> Present {
        let present = self.crowd.present.fetch_add(1, Ordering::Relaxed) + 1;
        self.crowd.peak.fetch_max(present, Ordering::Relaxed);
        Present(Arc::clone(&self.crowd))
    }

    /// Waits until the caller may join a group, or begin one.
    pub(crate) async fn turn(&self) -> Turn {
        loop {
            let mut turn = Arc::clone(&self.groups).lock_owned().await;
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

    /// Lets others join the leader's group until the previous one has its verdict, or until a serial one has the whole crowd.
    /// Then it closes the group.
    pub(crate) async fn gather(&self, turn: Turn, patience: Duration) -> Option<Group> {
        let previous = turn.previous.as_ref().map(|(fate, _)| Arc::clone(fate));
        let serial = turn.open.as_ref().filter(|_| turn.is_serial());
        let joined = serial.map(|group| group.fate.joined.subscribe());
        drop(turn);
        if let Some(previous) = previous {
            let _ = timeout(patience, previous.decided.wait()).await;
        } else if let Some(mut joined) = joined {
            let expected = self.crowd.peak.load(Ordering::Relaxed).min(MEMBERS);
            let _ = timeout(GATHERING, joined.wait_for(|members| *members >= expected)).await;
        }
        let mut turn = self.groups.lock().await;
        self.crowd.peak.store(self.crowd.present.load(Ordering::Relaxed), Ordering::Relaxed);
        turn.serial = turn.serial.saturating_sub(1);
        let group = turn.open.take()?;
        turn.previous = Some((Arc::clone(&group.fate), group.draft.written_keys()));
        let _ = group.fate.closed.set(());
        Some(group)
    }
}

impl Groups {
    /// Whether the open group, or the next one, is serial.
    pub(crate) const fn is_serial(&self) -> bool {
        self.serial > 0 && (self.open.is_none() || self.previous.is_none())
    }

    /// A transaction has to wait for the next draft.
    pub(crate) const fn note_contention(&mut self) {
        self.serial = SERIAL_GROUPS;
    }

    /// Whether the previous group writes some of these keys.
    pub(crate) fn is_writing(&self, keys: &Footprint) -> bool {
        let mut written = self.previous.iter().flat_map(|(_, written)| written);
        written.any(|(table, own)| keys.get(table).is_some_and(|other| other.read.overlaps(own)))
    }

    /// Lets the next draft have the changes of the previous group. Returns whether that has got its verdict in time.
    pub(crate) async fn await_previous(&mut self, patience: Duration) -> bool {
        let Some((fate, _)) = self.previous.take() else { return true };
        timeout(patience, fate.decided.wait()).await.is_ok()
    }
}

impl Group {
    /// Tells its leader of a new member.
    pub(crate) fn announce(&self) {
        self.fate.joined.send_replace(if self.is_full() { MEMBERS } else { self.members });
    }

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

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt;

    use super::*;
    use crate::shared::draft::Saved;

    const PATIENCE: Duration = Duration::from_secs(1);

    fn join(turn: &mut Turn) {
        let (members, fate) =
            turn.open.take().map(|own| (own.members, own.fate)).unwrap_or_default();
        let saved = Saved(Default::default(), Default::default(), BTreeMap::new());
        let draft = Draft { saved, assumed: Vec::new() };
        turn.open.insert(Group { draft, size: (0, 0), members: members + 1, fate }).announce();
    }

    /// Two transactions have met in it, and the first one has begun a group.
    async fn after_a_crowd(is_contended: bool) -> (Queue, Turn) {
        let queue = Queue::default();
        drop([queue.enter(), queue.enter()]);
        let mut turn = queue.turn().await;
        if is_contended {
            turn.note_contention();
        }
        join(&mut turn);
        (queue, turn)
    }

    #[tokio::test]
    async fn only_the_leader_of_a_serial_group_waits_for_the_crowd() {
        let (queue, turn) = after_a_crowd(false).await;
        assert_eq!(queue.gather(turn, PATIENCE).now_or_never().flatten().unwrap().members, 1);

        let (queue, turn) = after_a_crowd(true).await;
        let mut gathered = pin!(queue.gather(turn, PATIENCE));
        assert!(gathered.as_mut().now_or_never().is_none());
        join(&mut queue.turn().await);
        assert_eq!(gathered.now_or_never().flatten().unwrap().members, 2);
    }

    #[tokio::test]
    async fn a_crowd_that_stays_away_holds_up_one_group() {
        let (queue, turn) = after_a_crowd(true).await;
        Lead(queue.gather(turn, PATIENCE).await.unwrap().fate).note_verdict();
        let mut turn = queue.turn().await;
        assert!(turn.is_serial());
        join(&mut turn);
        assert_eq!(queue.gather(turn, PATIENCE).now_or_never().flatten().unwrap().members, 1);
    }
}
