//! Lets concurrent statements share one read. A round takes no statement once it has begun to ask, so its answer includes
//! all that was acknowledged before each of them.

use std::sync::{Arc, Mutex};

use tokio::sync::SetOnce;

use crate::lock::lock;

/// The rounds of one read. One is under way while the next one gathers statements.
pub(crate) struct Rounds<T> {
    /// The round that a statement joins.
    open: Mutex<Arc<SetOnce<T>>>,
    /// The statement that asks has it.
    turn: tokio::sync::Mutex<()>,
    closes_late: bool,
}

impl<T> Default for Rounds<T> {
    fn default() -> Self {
        Self { open: Mutex::default(), turn: tokio::sync::Mutex::default(), closes_late: false }
    }
}

impl<T: Clone> Rounds<T> {
    /// Rounds with a bug that the simulator has to find: they take statements until their answers come.
    pub(super) fn closing_late() -> Self {
        Self { closes_late: true, ..Self::default() }
    }

    /// The answer to a read that begins after this call. `ask` runs unless another statement reads first. Once `patience`
    /// ends, it does not wait for the others any more.
    ///
    /// # Errors
    /// That of its own `ask`.
    pub(crate) async fn join<E>(
        &self,
        patience: impl Future<Output = ()>,
        ask: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let round = Arc::clone(&lock(&self.open));
        let _turn = tokio::select! {
        biased;
        answer = round.wait() => return Ok(answer.clone()),
        turn = self.turn.lock() => Some(turn),
        () = patience => None,
        };
        if let Some(answer) = round.get() {
            return Ok(answer.clone());
        }
        if !self.closes_late {
            self.close(&round);
        }
        let answer = ask.await?;
        self.close(&round);
        // An impatient statement may have been faster.
        let _ = round.set(answer.clone());
        Ok(answer)
    }

    fn close(&self, round: &Arc<SetOnce<T>>) {
        let mut open = lock(&self.open);
        if Arc::ptr_eq(&open, round) {
            *open = Arc::default();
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
