//! Statements on a stream and its view, each as SQL and as plain loops.
//!
//! An event's id decides its time, so a retry keeps that. The view has a row for each event, also once it is retired.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use cortado_stream::time_text;

use super::answer::{Answer, Row};

/// The names of the streams.
pub(super) const STREAMS: [&str; 2] = ["usage", "refunds"];
/// Events take so many customers in turn.
pub(super) const CUSTOMERS: i64 = 3;
/// A short retention spans so many ids.
pub(super) const KEPT: i64 = 24;
/// The time of the id 0, and the minutes from one id to the next.
const FIRST_MS: i64 = 1_680_000_000_000;
const STEP_MINUTES: i64 = 10;

/// The statements that create a stream and its view. They may run again.
pub(super) fn definitions(stream: &str, retires: bool) -> [String; 2] {
    let horizon = if stream == STREAMS[0] { "" } else { ", horizon = '30m'" };
    let retention = match retires {
        true => format!(", retention = '{}m'{horizon}", KEPT * STEP_MINUTES),
        false => String::new(),
    };
    [
        format!(
            "CREATE STREAM IF NOT EXISTS {stream} (id bigint PRIMARY KEY, time timestamptz, k bigint, cost bigint) \
             WITH (time = 'time', idle = '100ms'{retention})"
        ),
        format!(
            "CREATE MATERIALIZED VIEW IF NOT EXISTS {stream}_totals AS \
             SELECT id, sum(cost) AS cost FROM {stream} GROUP BY id"
        ),
    ]
}

/// The head of an `INSERT` of events, each an id and a cost.
pub(super) fn insert(stream: &str, events: &[Row]) -> String {
    let event = |(id, cost): &Row| {
        let time = time_text(FIRST_MS + id * STEP_MINUTES * 60_000);
        format!("({id}, '{time}', {}, {cost})", id % CUSTOMERS)
    };
    let events = Vec::from_iter(events.iter().map(event));
    format!("INSERT INTO {stream} VALUES {}", events.join(", "))
}

/// A post with the id of an event, a later time in its pane, and another cost.
pub(super) fn retry((id, cost): &Row) -> String {
    let time = time_text(FIRST_MS + id * STEP_MINUTES * 60_000 + 1);
    format!(r#"{{"id":{id},"time":"{time}","k":{},"cost":{}}}"#, id % CUSTOMERS, cost + 1)
}

/// The costs by their ids; `None` for a deleted event.
pub(super) type Events = BTreeMap<i64, Option<i64>>;

/// What a statement does with its stream. New events are sorted, and have different ids.
#[derive(Clone, Debug)]
pub(super) enum OnEvents {
    /// It fails for an id that the stream has, and brings deleted events back.
    Insert(Vec<Row>),
    /// It skips the ids that the stream has or had, and returns the others.
    InsertFresh(Vec<Row>),
    /// It sets the costs, and brings deleted events back.
    Upsert(Vec<Row>),
    Add(RangeInclusive<i64>, i64),
    Delete(i64),
    Select,
    SelectView,
    /// The row of an id in the view.
    LookUp(i64),
}

impl OnEvents {
    pub(super) const fn is_change(&self) -> bool {
        !matches!(self, Self::Select | Self::SelectView | Self::LookUp(_))
    }

    pub(super) fn sql(&self, stream: &str) -> String {
        match self {
            Self::Insert(new) => insert(stream, new),
            Self::InsertFresh(new) => {
                insert(stream, new) + " ON CONFLICT DO NOTHING RETURNING id, cost"
            }
            Self::Upsert(new) => {
                insert(stream, new) + " ON CONFLICT (id) DO UPDATE SET cost = excluded.cost"
            }
            Self::Add(ids, amount) => {
                let which = match (ids.start(), ids.end()) {
                    (first, last) if first == last => format!("= {first}"),
                    (first, last) => format!("BETWEEN {first} AND {last}"),
                };
                format!("UPDATE {stream} SET cost = cost + {amount} WHERE id {which}")
            }
            Self::Delete(id) => format!("DELETE FROM {stream} WHERE id = {id}"),
            Self::Select => format!("SELECT id, cost FROM {stream}"),
            Self::SelectView => format!("SELECT id, cost FROM {stream}_totals"),
            Self::LookUp(id) => format!("SELECT id, cost FROM {stream}_totals WHERE id = {id}"),
        }
    }

    /// The ids before `kept_from` are retired.
    pub(super) fn apply(&self, events: &mut Events, kept_from: i64) -> Answer {
        let rows = |from| events.range(from..).filter_map(|(id, cost)| Some((*id, (*cost)?)));
        let changed = match self {
            Self::Select => return Answer::Rows(rows(kept_from).collect()),
            Self::SelectView => return Answer::Rows(rows(0).collect()),
            Self::LookUp(id) => {
                return Answer::Rows(rows(*id).take_while(|(own, _)| own == id).collect());
            }
            Self::Insert(new) | Self::InsertFresh(new) | Self::Upsert(new) => {
                if new.iter().any(|(id, _)| *id < kept_from) {
                    return Answer::Retired;
                }
                let is_taken = |(id, _): &Row| events.get(id).is_some_and(Option::is_some);
                if matches!(self, Self::Insert(_)) && new.iter().any(is_taken) {
                    return Answer::KeyTaken;
                }
                let mut counted = new.clone();
                counted.retain(|(id, _)| {
                    !matches!(self, Self::InsertFresh(_)) || !events.contains_key(id)
                });
                events.extend(counted.iter().map(|(id, cost)| (*id, Some(*cost))));
                if let Self::InsertFresh(_) = self {
                    return Answer::Rows(counted);
                }
                new.len()
            }
            Self::Add(ids, amount) => {
                let found = Vec::from_iter(rows(kept_from).filter(|(id, _)| ids.contains(id)));
                events.extend(found.iter().map(|(id, cost)| (*id, Some(cost + amount))));
                found.len()
            }
            Self::Delete(id) => {
                let found = events.get_mut(id).filter(|_| *id >= kept_from);
                found.and_then(Option::take).is_some().into()
            }
        };
        Answer::Changed(changed as u64)
    }
}
