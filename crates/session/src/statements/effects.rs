//! Performs the [calls](Effects) of a statement that no plan can have.

use std::collections::BTreeMap;

use cortado_engine::sql::{
    Assigned, Change, Effect, Effects, Lifetime, Privileges, Query, ROW_COLUMN, Reach, SqlState,
    Statement, may_have_effects, quoted, quoted_text, relation_named,
};
use cortado_protocol::catalog::Keys;
use cortado_protocol::{JobId, content_hash};
use cortado_sdk::Error;

use super::names::target_table;
use super::sequences::numbers::{NEXT, advance, numbered};
use super::sequences::sequence_named;
use super::tables::update::count_rows;
use crate::context::work::work_of;
use crate::runner::effects::Asked;
use crate::{Run, StatementContext};

/// The statement with the values of its calls; `None` if it has none. If it is only described, these are nulls.
pub(super) async fn perform(
    run: &mut Run<'_>,
    only_describes: bool,
) -> Result<Option<Statement>, Error> {
    let Some(written) = run.cx.statement() else { return Ok(None) };
    let mut statement = written.clone();
    let texts =
        statement.texts_mut().into_iter().enumerate().filter(|(_, text)| may_have_effects(text));
    let (places, texts): (Vec<_>, Vec<_>) = texts.map(|(at, text)| (at, text.clone())).unzip();
    let is_statement = matches!(written, Statement::Query(_)) && run.cx.with.is_none();
    let all: Result<Vec<_>, _> = texts.iter().map(|text| Effects::of(text, is_statement)).collect();
    let all = all.map_err(|error| run.cx.script.mistake(&error))?;
    if all.iter().all(|text| text.calls.is_empty()) {
        return Ok(None);
    }
    check_constant(&all)?;
    for (at, mut text) in places.into_iter().zip(all) {
        if !only_describes {
            run.txn.check_alone()?;
            let cx = StatementContext { performed: Some(&statement), ..run.cx };
            perform_all(&mut run.with(cx), &mut text).await?;
        }
        *statement.texts_mut()[at] = text.text();
    }
    Ok(Some(statement))
}

async fn perform_all(run: &mut Run<'_>, all: &mut Effects<'_>) -> Result<(), Error> {
    for at in 0..all.calls.len() {
        if all.calls[at].value.is_some() {
            continue;
        }
        let Some(arguments) = arguments(run, all, at).await? else { continue };
        let (effect, name) = (all.calls[at].effect, all.calls[at].name);
        let wrong = || {
            Error::coded(
                SqlState::UNDEFINED_FUNCTION,
                format!("'{name}' does not take these arguments; see docs/reference/functions.md"),
            )
        };
        let number = |text: &str| text.parse::<i64>().map_err(|_| wrong());
        let truth = |text: &str| text.parse::<bool>().map_err(|_| wrong());
        all.calls[at].value = Some(match (effect, &arguments[..]) {
            (Effect::NextValue, [name]) => next_values(run, all, at, name).await?,
            (Effect::CurrentValue, [name]) => {
                let sequence = sequence(run, name, NEXT | Privileges::SELECT).await?;
                check_no_default(run, sequence).await?;
                current_value(run, Asked::Current(sequence), Some(sequence)).await?
            }
            (Effect::LastValue, []) => {
                current_value(run, Asked::Last, run.runner.effects.last).await?
            }
            (Effect::SetValue, [name, last, rest @ ..]) if rest.len() < 2 => {
                let is_called = rest.first().map_or(Ok(true), |text| truth(text))?;
                check_writes(run)?;
                let asked = Asked::Set(
                    sequence(run, name, Privileges::UPDATE).await?,
                    number(last)?,
                    is_called,
                );
                advance(run, asked).await?.0.to_string()
            }
            (Effect::SetConfig, [name, value, is_local]) => {
                set_config(run, name, value, truth(is_local)?)?
            }
            (Effect::UnlockAll, []) => lock(run, effect, None).await?,
            (Effect::Lock | Effect::TryLock | Effect::Unlock, [_] | [_, _]) => {
                let key =
                    arguments.iter().map(|part| number(part)).collect::<Result<Vec<_>, _>>()?;
                lock(run, effect, Some(content_hash(format!("{key:?}").as_bytes()))).await?
            }
            _ => return Err(wrong()),
        });
    }
    Ok(())
}

/// `None` if the call is not made, or has a null.
async fn arguments(
    run: &mut Run<'_>,
    all: &Effects<'_>,
    at: usize,
) -> Result<Option<Vec<String>>, Error> {
    let call = &all.calls[at];
    let Some(query) = all.arguments(call).filter(|_| call.literal.is_none()) else {
        return Ok(Some(call.literal.iter().cloned().collect()));
    };
    let mut rows = rows_of(run, query).await.map_err(|error| match error.code() {
        SqlState::UNDEFINED_COLUMN => Error::coded(
            SqlState::UNDEFINED_COLUMN,
            format!(
                "in the arguments of '{}', which see no rows of a subquery: {error}",
                call.name
            ),
        ),
        _ => error,
    })?;
    if rows.len() > 1 {
        let message =
            format!("'{}' would be called for several rows; send a statement for each", call.name);
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    }
    Ok(rows.pop().and_then(|row| row.into_iter().collect()))
}

/// The first two rows.
async fn rows_of(run: &mut Run<'_>, query: Query) -> Result<Vec<Vec<Option<String>>>, Error> {
    run.aside().rows_aside(Query::generated(query.text + "\nLIMIT 2")).await?.values(2)
}

async fn sequence(run: &mut Run<'_>, text: &str, any: Privileges) -> Result<JobId, Error> {
    let name = relation_named(text).map_err(|error| run.cx.script.mistake(&error))?;
    Ok(sequence_named(run, &name, any).await?.id)
}

fn check_writes(run: &Run<'_>) -> Result<(), Error> {
    run.txn.check_writer()?;
    match run.cx.env.variables.is_read_only() {
        true => Err(Error::coded(SqlState::READ_ONLY, "this transaction is READ ONLY")),
        false => Ok(()),
    }
}

/// The value of a call of `nextval`. The like calls behind it get theirs in the same commit.
async fn next_values(
    run: &mut Run<'_>,
    all: &mut Effects<'_>,
    at: usize,
    name: &str,
) -> Result<String, Error> {
    check_writes(run)?;
    let (sequence, call) = (sequence(run, name, NEXT).await?, &all.calls[at]);
    let (count, window) = match (
        all.reach(call).map_err(|error| run.cx.script.mistake(&error))?,
        run.cx.statement(),
    ) {
        (Reach::Rows(count, order), _) => {
            let count = rows_of(run, count).await?.concat().pop().flatten();
            (count.and_then(|count| count.parse().ok()).ok_or_else(Error::unexpected)?, order)
        }
        (
            Reach::Outside,
            Some(Statement::Change(change @ Change { others: None, condition, .. })),
        ) if run.cx.with.is_none()
            && condition.iter().all(|text| !text.to_lowercase().contains("nextval")) =>
        {
            let table = target_table(run, &change.name, &Keys::NONE).await?;
            let order = format!("ORDER BY {}.{}", quoted(&change.alias), quoted(ROW_COLUMN));
            (count_rows(run, &table, change).await?, order)
        }
        (Reach::Outside, _) => {
            let message = "in UPDATE, 'nextval' stands in SET, without FROM or WITH; write the rows' numbers with INSERT … SELECT first";
            return Err(Error::coded(SqlState::UNSUPPORTED, message));
        }
        (Reach::Once(subquery), _) => {
            check_uncorrelated(run, subquery).await?;
            let later = (at + 1..all.calls.len()).take_while(|at| {
                all.calls[*at].effect == Effect::NextValue && all.calls[*at].literal.is_some()
            });
            let later =
                BTreeMap::from_iter(later.filter(|at| call.is_like(&all.calls[*at])).zip(1..));
            let (first, step) = advance(run, Asked::Next(sequence, 1 + later.len() as u64)).await?;
            for (at, place) in later {
                all.calls[at].value =
                    Some((i128::from(first) + place * i128::from(step)).to_string());
            }
            return Ok(first.to_string());
        }
    };
    numbered(run, sequence, count, &window).await
}

async fn check_uncorrelated(run: &mut Run<'_>, subquery: Option<Query>) -> Result<(), Error> {
    let Some(subquery) = subquery else { return Ok(()) };
    run.aside().describe_work(&work_of(&subquery)).await.map(drop).map_err(|error| {
        match error.code() {
            SqlState::UNDEFINED_COLUMN | SqlState::UNDEFINED_TABLE => {
                let message = format!(
                    "a subquery with 'nextval' can't name the columns of another query: {}",
                    error.diagnostic().message
                );
                Error::coded(SqlState::UNSUPPORTED, message)
            }
            _ => error,
        }
    })
}

/// Fails if `currval` or `lastval` would differ between the rows of a statement.
fn check_constant(all: &[Effects<'_>]) -> Result<(), Error> {
    let calls = || all.iter().flat_map(|text| text.calls.iter().map(move |call| (text, call)));
    if calls().any(|(_, call)| matches!(call.effect, Effect::CurrentValue | Effect::LastValue))
        && calls().any(|(text, call)| {
            call.effect == Effect::NextValue
                && matches!(text.reach(call), Ok(Reach::Rows(..) | Reach::Outside))
        })
    {
        let message =
            "'currval' can't stand beside a 'nextval' for each row; take the numbers in a subquery";
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    }
    Ok(())
}

/// Fails if the defaults of the statement's rows take the numbers of a sequence, which they do after all calls.
async fn check_no_default(run: &mut Run<'_>, sequence: JobId) -> Result<(), Error> {
    let Some(Statement::Insert(insert)) = run.cx.statement() else { return Ok(()) };
    let Some(table) = run.txn.resolve(&insert.name).await?.filter(|table| table.exists) else {
        return Ok(());
    };
    if run.txn.extras(table.id).await?.identities.iter().any(|own| own.sequence == sequence) {
        let message = "'currval' can't read the sequence of the table that gets the rows; select the number first";
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    }
    Ok(())
}

async fn current_value(
    run: &mut Run<'_>,
    asked: Asked,
    sequence: Option<JobId>,
) -> Result<String, Error> {
    let now = sequence.and_then(|id| run.runner.effects.current.get(&id).copied());
    let message = "this session has taken no such number yet; call nextval first";
    let (id, now) =
        sequence.zip(now).ok_or_else(|| Error::coded(SqlState::WRONG_STATE, message))?;
    // A transaction that has changed a sequence takes its numbers anew when it runs again.
    if !run.txn.is_committed(id).await? {
        return Ok(now.to_string());
    }
    let performed = &mut run.runner.performed;
    Ok(performed.again(asked).unwrap_or_else(|| performed.note(asked, (now, 0))).0.to_string())
}

fn set_config(run: &mut Run<'_>, name: &str, value: &str, is_local: bool) -> Result<String, Error> {
    let assigned = Assigned::new(name, Some(value))
        .map_err(|why| Error::coded(SqlState::INVALID_ARGUMENT, why.message))?;
    let shown = quoted_text(assigned.value().unwrap_or_default());
    run.runner
        .effects
        .assigned
        .push((assigned, if is_local { Lifetime::Transaction } else { Lifetime::Session }));
    Ok(shown)
}

async fn lock(run: &mut Run<'_>, effect: Effect, key: Option<u64>) -> Result<String, Error> {
    let locked = key.filter(|_| effect != Effect::Unlock);
    let asked = locked.map_or(Asked::Unlock(key), Asked::Lock);
    let has_worked = match (run.runner.performed.again(asked), locked) {
        (Some((has_worked, _)), _) => return Ok(answer_of(effect, has_worked > 0)),
        (None, None) => run.runner.effects.locks.unlock(key).await,
        (None, Some(key)) => {
            run.txn.check_writer()?;
            let (catalog, port) =
                (run.txn.cluster().map(|remote| remote.sibling().catalog), run.txn.port());
            if let Some(port) = &port {
                port.step_aside().await?;
            }
            let (locks, waits) = (&mut run.runner.effects.locks, effect == Effect::Lock);
            let has_it = locks.lock(key, &run.txn.me(), catalog, waits).await?;
            run.txn.enter_slow_queue().await.map(|()| has_it)?
        }
    };
    run.runner.performed.note(asked, (has_worked.into(), 0));
    Ok(answer_of(effect, has_worked))
}

fn answer_of(effect: Effect, has_worked: bool) -> String {
    if matches!(effect, Effect::Lock | Effect::UnlockAll) {
        "''".to_owned()
    } else {
        has_worked.to_string()
    }
}
