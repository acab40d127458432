//! Lets concurrent statements share one read. A round takes no statement once it has begun to ask, so its answer includes
//! all that was acknowledged before each of them.

use std::sync::{Arc, Mutex};

use cortado_protocol::view::LOOK_UPS;
use tokio::sync::SetOnce;

use crate::lock::lock;

/// The rounds of one read. One is under way while the next one gathers statements, each with a *wish* for what it reads.
pub(crate) struct Rounds<T, W = ()> {
    /// The round that a statement joins.
    open: Mutex<Arc<Round<T, W>>>,
    /// The statement that asks has it.
    turn: tokio::sync::Mutex<()>,
    closes_late: bool,
}

struct Round<T, W> {
    wishes: Mutex<Vec<W>>,
    answer: SetOnce<T>,
}

impl<T, W> Round<T, W> {
    fn new() -> Arc<Self> {
        Arc::new(Self { wishes: Mutex::default(), answer: SetOnce::new() })
    }
}

impl<T, W> Default for Rounds<T, W> {
    fn default() -> Self {
        Self {
            open: Mutex::new(Round::new()),
            turn: tokio::sync::Mutex::default(),
            closes_late: false,
        }
    }
}

impl<T: Clone> Rounds<T> {
    /// Rounds with a bug that the simulator has to find: they take statements until their answers come.
    pub(super) fn closing_late() -> Self {
        Self { closes_late: true, ..Self::default() }
    }

    /// Like [`Rounds::join_with`], for statements that all read the same.
    pub(crate) async fn join<E>(
        &self,
        patience: impl Future<Output = ()>,
        ask: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        Ok(self.join_with(&(), patience, |_| ask).await?.0)
    }
}

impl<T: Clone, W: Clone> Rounds<T, W> {
    /// The answer to a read that begins after this call, and the place of the wish among those that were asked for. `ask` runs
    /// unless another statement reads first. Once `patience` ends, it asks for itself alone.
    ///
    /// # Errors
    /// That of its own `ask`.
    pub(crate) async fn join_with<E, F: Future<Output = Result<T, E>>>(
        &self,
        wish: &W,
        patience: impl Future<Output = ()>,
        ask: impl FnOnce(Vec<W>) -> F,
    ) -> Result<(T, usize), E> {
        let (round, place) = self.enter(wish.clone());
        let turn = tokio::select! {
            biased;
            answer = round.answer.wait() => return Ok((answer.clone(), place)),
            turn = self.turn.lock() => Some(turn),
            () = patience => None,
        };
        if let Some(answer) = round.answer.get() {
            return Ok((answer.clone(), place));
        }
        if turn.is_some() && !self.closes_late {
            self.close(&round);
        }
        let wishes = if turn.is_some() { lock(&round.wishes).clone() } else { vec![wish.clone()] };
        let answer = ask(wishes).await?;
        if turn.is_none() {
            return Ok((answer, 0));
        }
        self.close(&round);
        // Only the statement with the turn sets it.
        let _ = round.answer.set(answer.clone());
        Ok((answer, place))
    }

    /// Adds a wish to the open round. A full round takes no more.
    fn enter(&self, wish: W) -> (Arc<Round<T, W>>, usize) {
        let mut open = lock(&self.open);
        let round = Arc::clone(&open);
        let mut wishes = lock(&round.wishes);
        let place = wishes.len();
        wishes.push(wish);
        drop(wishes);
        if place + 1 == LOOK_UPS {
            *open = Round::new();
        }
        (round, place)
    }

    fn close(&self, round: &Arc<Round<T, W>>) {
        let mut open = lock(&self.open);
        if Arc::ptr_eq(&open, round) {
            *open = Round::new();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures_util::FutureExt;
    use tokio::sync::oneshot;

    use super::*;

    #[test]
    fn statements_that_come_during_a_read_share_the_next_one() {
        let (rounds, (answer, answered)) = (Rounds::default(), oneshot::channel());
        let mut first = Box::pin(rounds.join(pending(), answered));
        let mut later =
            [2, 3].map(|value| Box::pin(rounds.join(pending(), ready(Ok::<_, ()>(value)))));
        assert!((&mut first).now_or_never().is_none());
        assert!(later.iter_mut().all(|read| read.now_or_never().is_none()));

        answer.send(1).unwrap();
        assert_eq!(first.now_or_never(), Some(Ok(1)));
        assert_eq!(later.map(FutureExt::now_or_never), [Some(Ok(2)), Some(Ok(2))]);
    }

    #[test]
    fn a_round_asks_once_for_the_wishes_of_its_statements() {
        let (rounds, (answer, answered)) = (Rounds::default(), oneshot::channel());
        let wishes = Vec::from_iter(0..=LOOK_UPS);
        let mut first = Box::pin(rounds.join_with(&0, pending(), |_| answered));
        let echo =
            |wish| Box::pin(rounds.join_with(wish, pending(), |all| ready(Ok::<_, ()>(all))));
        let mut later = Vec::from_iter(wishes.iter().map(echo));
        assert!((&mut first).now_or_never().is_none());
        assert!(later.iter_mut().all(|read| read.now_or_never().is_none()));
        let impatient = rounds.join_with(&7, ready(()), |all| ready(Ok::<_, ()>(all)));
        assert_eq!(impatient.now_or_never(), Some(Ok((vec![7], 0))));

        answer.send(Vec::new()).unwrap();
        assert!(first.now_or_never().is_some());
        for (wish, read) in later.into_iter().enumerate() {
            let (all, place) = read.now_or_never().unwrap().unwrap();
            assert_eq!((all[place], all.len()), (wish, if wish < LOOK_UPS { LOOK_UPS } else { 2 }));
        }
    }

    #[test]
    fn a_read_that_fails_or_stalls_stops_no_other_statement() {
        let rounds = Rounds::default();
        let mut stalled = Box::pin(rounds.join(pending(), pending::<Result<u8, ()>>()));
        assert!((&mut stalled).now_or_never().is_none());
        assert_eq!(
            rounds.join(ready(()), ready(Err::<u8, _>("refused"))).now_or_never(),
            Some(Err("refused"))
        );
        assert_eq!(rounds.join(ready(()), ready(Ok::<_, ()>(4))).now_or_never(), Some(Ok(4)));
    }
}
