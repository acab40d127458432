//! Takes the numbers of sequences.
//!
//! A statement takes its numbers in a commit of their own, so writers never conflict over them, and a failure leaves a gap.
//! A statement that runs again gets the same numbers.

use cortado_engine::sql::{Numbering, Privileges, SqlState};
use cortado_protocol::JobId;
use cortado_protocol::catalog::Keys;
use cortado_sdk::Error;

use crate::runner::effects::{Asked, Given};
use crate::tables::position::{Position, numbering};
use crate::transaction::attempts::Attempts;
use crate::{Run, Transaction};

/// Each of these lets a caller take numbers.
pub(crate) const NEXT: Privileges = Privileges::USAGE.with(Privileges::UPDATE);

/// Takes the next numbers. Returns an expression that gives them to so many rows of a window.
pub(crate) async fn numbered(
    run: &mut Run<'_>,
    sequence: JobId,
    count: u64,
    window: &str,
) -> Result<String, Error> {
    if count == 0 {
        return Ok("0".to_owned());
    }
    let ((first, step), place) = (
        advance(run, Asked::Next(sequence, count)).await?,
        format!("row_number() OVER ({window})"),
    );
    Ok(match count {
        1 => format!("({first})"),
        _ => format!("CASE WHEN {place} <= {count} THEN {first} + ({place} - 1) * ({step}) END"),
    })
}

/// Takes numbers, or sets the position. Returns the first number.
pub(crate) async fn advance(run: &mut Run<'_>, asked: Asked) -> Result<Given, Error> {
    let (Asked::Next(id, _) | Asked::Set(id, ..)) = asked else { return Err(Error::unexpected()) };
    if run.txn.linked_table(id).await?.is_none() {
        return Err(Error::coded(
            SqlState::UNDEFINED_TABLE,
            "the sequence of a column is gone; drop its default",
        ));
    }
    let (given, now) = if !run.txn.is_committed(id).await? {
        run.txn.check_alone()?;
        move_on(run.txn, id, asked).await?
    } else if let Some(given) = run.runner.performed.again(asked) {
        return Ok(given);
    } else {
        let (given, now) = commit_move(run.txn, id, asked).await?;
        (run.runner.performed.note(asked, given), now)
    };
    let effects = &mut run.runner.effects;
    effects.current.extend(now.is_called.then_some((id, now.last)));
    effects.last = matches!(asked, Asked::Next(..)).then_some(id).or(effects.last);
    Ok(given)
}

async fn commit_move(
    txn: &mut Transaction,
    id: JobId,
    asked: Asked,
) -> Result<(Given, Position), Error> {
    txn.check_alone()?;
    let (turn, mut own) = (txn.shared().turn_of(id), txn.sibling());
    let (_turn, mut attempts) = (turn.lock().await, Attempts::new(true));
    loop {
        own.begin_statement();
        // The statement begins again, and finds out.
        if own.catalog().await?.object(id).is_none() {
            return Err(Error::stale());
        }
        let committed = async {
            let moved = move_on(&mut own, id, asked).await?;
            own.commit().await.map(|_| moved)
        };
        let moved = committed.await;
        if !attempts.again(&mut own, moved.as_ref().err()).await? {
            return moved.map_err(|error| match error.code() {
                SqlState::OUTCOME_UNKNOWN => Error::unreachable(
                    "the catalog has not confirmed the next numbers, so nothing was stored. It is safe to try again",
                ),
                _ => error,
            });
        }
    }
}

async fn move_on(
    txn: &mut Transaction,
    id: JobId,
    asked: Asked,
) -> Result<(Given, Position), Error> {
    let mut sequence = txn.table(id, &Keys::All).await?;
    let (Numbering { increment, .. }, old) = (numbering(&sequence)?, Position::of(&sequence));
    let (first, now) = match asked {
        Asked::Set(_, last, is_called) => (last, Position { last, is_called }.checked(&sequence)?),
        Asked::Next(_, count) => {
            let number = |at: u64| {
                let last = i128::from(old.last)
                    + i128::from(at + u64::from(old.is_called)) * i128::from(increment);
                Position { last: last.try_into().ok()?, is_called: true }.checked(&sequence).ok()
            };
            let message =
                format!("the sequence '{}' has no numbers left; see ALTER SEQUENCE", sequence.name);
            let (first, now) = number(0)
                .zip(number(count - 1))
                .ok_or_else(|| Error::coded(SqlState::SEQUENCE_LIMIT, message))?;
            (first.last, now)
        }
        _ => return Err(Error::unexpected()),
    };
    now.store(&mut sequence);
    txn.catalog().await?.write(&sequence, &Keys::All);
    Ok(((first, increment), now))
}
