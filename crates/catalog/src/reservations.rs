//! The keys that sessions have reserved, and the queue for them. No other session writes what a holder has read.
//!
//! Reservations only give turns. Every commit is validated, so one that is lost or taken away does no harm.

use cortado_protocol::catalog::{Footprint, Keys};
use serde::{Deserialize, Serialize};

/// A reservation outlasts one whole period, in which its session renews it.
const PERIODS: u8 = 2;
/// Most sessions, and most keys of all of them.
const SESSIONS: usize = 1_024;
const KEYS: usize = 64 << 10;

/// In the order of their arrival.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Reservations(Vec<Reserver>);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Reserver {
    session: u64,
    held: Footprint,
    /// It gets these all at once.
    wanted: Footprint,
    periods_left: u8,
}

impl Reservations {
    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn is_waiting(&self, session: u64) -> bool {
        self.place(session).is_some_and(|at| !self.0[at].wanted.is_empty())
    }

    /// What the other sessions hold.
    pub(crate) fn of_others(&self, session: u64) -> impl Iterator<Item = &Footprint> {
        self.0.iter().filter(move |other| other.session != session).map(|other| &other.held)
    }

    pub(crate) fn has_room(&self, session: u64, wanted: &Footprint) -> bool {
        let all =
            self.0.iter().flat_map(|reserver| [&reserver.held, &reserver.wanted]).chain([wanted]);
        let keys =
            all.flat_map(Footprint::values).flat_map(|access| [&access.read, &access.written]);
        let count = |keys: &Keys| if let Keys::Some(hashes) = keys { 1 + hashes.len() } else { 1 };
        self.of_others(session).count() < SESSIONS && keys.map(count).sum::<usize>() <= KEYS
    }

    /// A session that would close a circle of waiting ones gives up its keys, and queues again for all of them.
    pub(crate) fn reserve(&mut self, session: u64, wanted: &Footprint) {
        let at = self.place(session).unwrap_or_else(|| {
            self.0.push(Reserver { session, ..Reserver::default() });
            self.0.len() - 1
        });
        add(&mut self.0[at].wanted, wanted);
        if self.is_deadlocked(at) {
            let mut victim = self.0.remove(at);
            add(&mut victim.wanted, &std::mem::take(&mut victim.held));
            self.0.push(victim);
        }
        self.renew(session);
        self.grant();
    }

    pub(crate) fn renew(&mut self, session: u64) {
        if let Some(at) = self.place(session) {
            self.0[at].periods_left = PERIODS;
        }
    }

    pub(crate) fn free(&mut self, session: u64) {
        if let Some(at) = self.place(session) {
            self.0.remove(at);
            self.grant();
        }
    }

    pub(crate) fn begin_period(&mut self) {
        self.0.retain_mut(|reserver| {
            reserver.periods_left = reserver.periods_left.saturating_sub(1);
            reserver.periods_left > 0
        });
        self.grant();
    }

    fn place(&self, session: u64) -> Option<usize> {
        self.0.iter().position(|reserver| reserver.session == session)
    }

    /// The sessions that hold what another one wants.
    fn holders(&self, at: usize) -> impl Iterator<Item = usize> {
        (0..self.0.len())
            .filter(move |other| *other != at && collide(&self.0[at].wanted, &self.0[*other].held))
    }

    fn is_deadlocked(&self, at: usize) -> bool {
        let (mut open, mut is_awaited) = (vec![at], vec![false; self.0.len()]);
        while let Some(waiter) = open.pop() {
            open.extend(
                self.holders(waiter)
                    .filter(|holder| !std::mem::replace(&mut is_awaited[*holder], true)),
            );
        }
        is_awaited[at]
    }

    /// A holder passes those that only wait, since they may be waiting for it.
    fn grant(&mut self) {
        for at in 0..self.0.len() {
            let Reserver { held, wanted, .. } = &self.0[at];
            let is_behind = || {
                held.is_empty()
                    && self.0[..at].iter().any(|earlier| collide(wanted, &earlier.wanted))
            };
            if !wanted.is_empty() && self.holders(at).next().is_none() && !is_behind() {
                let Reserver { held, wanted, .. } = &mut self.0[at];
                add(held, &std::mem::take(wanted));
            }
        }
    }
}

/// Whether the commit of one transaction would make another one stale.
pub(crate) fn invalidates(writer: &Footprint, reader: &Footprint) -> bool {
    writer.iter().any(|(id, access)| {
        reader.get(id).is_some_and(|other| access.written.overlaps(&other.read))
    })
}

fn collide(a: &Footprint, b: &Footprint) -> bool {
    invalidates(a, b) || invalidates(b, a)
}

fn add(to: &mut Footprint, more: &Footprint) {
    more.iter().for_each(|(id, access)| to.entry(*id).or_default().add(access));
}

#[cfg(test)]
mod tests {
    use cortado_protocol::JobId;
    use cortado_protocol::catalog::Access;

    use super::*;

    fn after(requests: &[(u64, &[u64])]) -> Reservations {
        let mut all = Reservations::default();
        for (session, keys) in requests {
            all.reserve(
                *session,
                &[(JobId(1), Access::exclusive(keys.iter().copied().collect()))].into(),
            );
        }
        all
    }

    fn waiting(all: &Reservations) -> Vec<u64> {
        (0..9).filter(|session| all.is_waiting(*session)).collect()
    }

    #[test]
    fn sessions_get_a_key_in_turn_and_hold_up_no_other_key() {
        let mut all = after(&[(1, &[7]), (2, &[7, 8]), (3, &[8]), (4, &[9]), (2, &[7, 8])]);
        assert_eq!(waiting(&all), [2, 3]);
        all.free(1);
        assert_eq!(waiting(&all), [3]);
    }

    #[test]
    fn no_sessions_wait_for_each_other() {
        assert_eq!(waiting(&after(&[(1, &[7]), (2, &[7, 8]), (1, &[8])])), [2]);
        assert_eq!(waiting(&after(&[(1, &[7]), (2, &[8]), (1, &[8]), (2, &[7])])), [2]);
    }

    #[test]
    fn a_silent_holder_loses_its_keys() {
        let mut all = after(&[(1, &[7]), (2, &[7]), (3, &[7])]);
        for left in [&[2, 3][..], &[3]] {
            [2, 3].into_iter().for_each(|session| all.renew(session));
            all.begin_period();
            assert_eq!(waiting(&all), left);
        }
    }
}
