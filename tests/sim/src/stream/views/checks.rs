//! Compares all that the analyst was told with the model.

use std::collections::{BTreeMap, BTreeSet};

use cortado_engine::view::FirstKey;
use cortado_protocol::Edge;
use cortado_protocol::stream::{EventCounts, Place, Row, StreamStatus};
use cortado_protocol::view::FailedEvents;
use cortado_stream::{Cut, key_of_view};
use cortado_views::Baseline;
use serde_json::Value;

use super::analyst::{Analyst, Answer, Followed, Reading};
use super::definitions::{AS_THE_STREAM_MS, SECONDS};
use super::journal::Checkpoints;
use super::model::{Fate, Model, Retirements, published_table, table};
use super::rows::{self, Group, MARKED, Published};
use crate::checked::Checked;
use crate::stream::feed::key_of;
use crate::stream::owner::StreamOwner;
use crate::stream::plans::PANE_MS;
use crate::stream::webhook::Webhook;

struct Checker<'a> {
    analyst: &'a Analyst,
    model: Model,
    checkpoints: Checkpoints,
    retirements: Retirements,
    checked: Checked,
}

impl Analyst {
    /// Checks a stream that has ended.
    pub(crate) fn compare(
        &self,
        owner: &StreamOwner,
        webhook: &Webhook,
    ) -> Result<Checked, String> {
        let end = owner.end.as_ref().ok_or("the stream has not ended")?;
        let model =
            Model::of(&owner.published.borrow().generations, owner.has_horizon, |at, batch| {
                owner.counts(at, batch)
            });
        let checkpoints = self
            .journal
            .checkpoints(end.retired.map_or(i64::MIN, |retired| retired.before_ms + PANE_MS));
        let retirements = checkpoints.retirements(PANE_MS);
        let mut checker =
            Checker { analyst: self, model, checkpoints, retirements, checked: Checked::default() };
        for reading in &self.readings {
            checker.reading(reading).map_err(|wrong| {
                format!(
                    "the snapshot asked for at {:?}: {wrong}; {:?}, {:?}",
                    reading.asked_at, reading.cut, reading.snapshot
                )
            })?;
        }
        for answer in self.readings.last().into_iter().flat_map(|last| &last.answers) {
            new_follower(&self.views[answer.view], answer)?;
        }
        checker.counts(owner, end)?;
        for view in &self.views {
            let name = view.definition.name;
            checker
                .published(view)
                .map_err(|wrong| format!("view {name}: {wrong}; {:?}", view.status))?;
            if view.definition.has_webhook {
                check_delivery(&view.rows, webhook)?;
            }
        }
        Ok(checker.checked)
    }
}

/// Checks that a follower that began after the stream's end has got each row of the last query.
fn new_follower(view: &Followed, answer: &Answer) -> Result<(), String> {
    let rows = view.rows[view.read_again_from..].iter().map(|row| Published::parse(&row.json));
    let rows: Vec<_> = rows.collect::<Result<_, _>>()?;
    let winners = rows::winners(&rows);
    let got = answer
        .rows
        .keys()
        .filter_map(|group| Some((group.clone(), winners.get(group)?.values.clone()?)));
    // Pages have the values of marked rows.
    let got =
        got.map(|(group, values)| match answer.rows.get(&group).filter(|_| values == MARKED) {
            Some(values) => (group, values.clone()),
            None => (group, values),
        });
    rows::compare(&answer.rows, &got.collect())
        .map_err(|wrong| format!("a new follower of {}: {wrong}", view.definition.name))
}

impl Checker<'_> {
    /// Checks the read barrier, and the queries of a snapshot.
    fn reading(&mut self, reading: &Reading) -> Result<(), String> {
        let Reading { snapshot, cut, .. } = reading;
        let acknowledged = &self.analyst.journal.acknowledged[..reading.acknowledged];
        let counts = |edge: &Edge| !edge.is_statement() || acknowledged.contains(&(*edge, 0));
        if let Some(batch) =
            acknowledged.iter().find(|(edge, number)| counts(edge) && !cut.has(*edge, *number))
        {
            return Err(format!("it lacks the acknowledged batch {batch:?}"));
        }
        if (cut.hash_text(), cut.batches()) != (snapshot.cut.clone(), snapshot.batches) {
            return Err("it names another cut".to_owned());
        }
        let mut retirements = self.retirements.clone();
        let retired_ms = snapshot.from_ms.max(Some(snapshot.epochs.since_ms));
        retirements.retain(|before_ms, _| Some(*before_ms) <= retired_ms);
        let mut kept = self.model.counted(cut, &retirements, snapshot.from_ms);
        let is_left_out =
            |at_ms: &i64| reading.times.contains(at_ms) && !snapshot.times.contains(at_ms);
        if kept.iter().any(|event| is_left_out(&event.at_ms)) {
            return Err(format!("it lacks events of the times {:?}", reading.times));
        }
        kept.retain(|event| snapshot.times.contains(&event.at_ms));
        if kept.len() as u64 != snapshot.counted {
            return Err(format!("{} events count", kept.len()));
        }
        if let Some(scanned) = &reading.scanned {
            rows::compare(&table(&SECONDS, &kept), scanned)
                .map_err(|wrong| format!("the scan: {wrong}"))?;
            self.checked.scans += 1;
        }
        for answer in &reading.answers {
            let name = self.analyst.views[answer.view].definition.name;
            self.answer(reading, &retirements, answer)
                .map_err(|wrong| format!("pages of {name}: {wrong}"))?;
        }
        self.checked.snapshots += 1;
        self.checked.queries += reading.answers.len();
        Ok(())
    }

    fn answer(
        &self,
        reading: &Reading,
        retirements: &Retirements,
        answer: &Answer,
    ) -> Result<(), String> {
        let (view, snapshot) = (&self.analyst.views[answer.view].definition, &reading.snapshot);
        let status = snapshot
            .views
            .iter()
            .find(|listed| listed.name == view.name)
            .ok_or("it has no status")?;
        if status.from_ms.max(status.expired_ms) > snapshot.from_ms {
            return Err("the view lacks events that the stream has".to_owned());
        }
        let events = self.model.counted(&reading.cut, retirements, status.from_ms);
        let failed =
            Vec::from_iter(events.iter().filter(|event| view.accepts(event.content).is_none()));
        if failed.len() as u64 != status.failed {
            return Err(format!("it fails for {} events", failed.len()));
        }
        for event in failed {
            let key = key_of(event.content);
            let hash = FirstKey::Bytes.hash_of(&[&[1, key.len() as u8], key.as_bytes()].concat());
            let fails_its_rows = |FailedEvents { times, keys, .. }: &FailedEvents| {
                times.contains(&event.at_ms)
                    && keys.iter().all(|keys| hash.is_some_and(|hash| keys.contains(&hash)))
            };
            if !snapshot.failed.get(&status.id).into_iter().flatten().any(fails_its_rows) {
                return Err(format!(
                    "the rows of {key} lack an event of {}, and do not fail",
                    event.at_ms
                ));
            }
        }
        let expired_ms = status.expired_ms.filter(|_| view.retention_ms == Some(AS_THE_STREAM_MS));
        let is_kept = |group: &Group| {
            group
                .since_ms
                .zip(view.window_ms)
                .is_none_or(|(since, length)| Some(since + length) > expired_ms)
        };
        let mut expected = table(view, &events);
        expected.retain(|group, _| is_kept(group) && answer.filter.accepts(group));
        rows::compare(&expected, &answer.rows)
    }

    /// Checks each row as of its cut, and the rows that hold in the end.
    fn published(&mut self, view: &Followed) -> Result<(), String> {
        let (definition, journal) = (&view.definition, &self.analyst.journal);
        let from_ms = view.status.as_ref().and_then(|status| status.from_ms);
        let as_of = |cut: &_| {
            published_table(definition, &self.model.counted(cut, &self.retirements, from_ms))
        };
        let truth = as_of(&self.model.whole());
        let dropped = journal.dropped_rows(definition.name, &self.checkpoints);
        let all: BTreeMap<_, _> = dropped
            .iter()
            .chain(&view.rows)
            .map(|row| ((row.edge, row.batch, row.row), row))
            .collect();
        let (mut tables, mut published) = (BTreeMap::new(), Vec::new());
        for stored in all.into_values() {
            let row = Published::parse(&stored.json)?;
            let is_marked = row.values.as_deref() == Some(MARKED);
            let is_named = |cut: &&Cut| {
                if is_marked { row.cut.is_empty() } else { cut.hash_text() == row.cut }
            };
            let cuts = journal.cuts_of(stored).into_iter().filter(is_named);
            let cut = cuts.max_by_key(|cut| {
                let table = tables.entry(cut.hash_text()).or_insert_with(|| as_of(cut));
                table.get(&row.group) == row.values.as_ref()
            });
            let cut = cut.ok_or_else(|| format!("{row:?} names another cut than its entry"))?;
            let expected = tables[&cut.hash_text()].get(&row.group);
            if expected != row.values.as_ref() {
                return Err(format!("expected {expected:?} as of {cut:?}, got {stored:?}"));
            }
            if row.is_final && truth.get(&row.group) != expected {
                return Err(format!(
                    "a final row has changed to {:?}: {stored:?}",
                    truth.get(&row.group)
                ));
            }
            published.push(row);
        }
        self.checked.rows += published.len();
        self.checked.deletions += published.iter().filter(|row| row.values.is_none()).count();
        let winners = rows::winners(&published);
        let keys: BTreeSet<_> = winners.values().map(|row| &row.key).collect();
        if keys.len() != winners.len()
            || published.iter().any(|row| winners[&row.group].key != row.key)
        {
            return Err("keys do not identify groups".to_owned());
        }
        if !view.exists {
            return Ok(());
        }
        let last =
            winners.values().filter_map(|row| Some((row.group.clone(), row.values.clone()?)));
        rows::compare(&truth, &last.collect()).map_err(|wrong| format!("in the end: {wrong}"))?;
        match winners.values().find(|row| !row.is_final && row.values.is_some()) {
            Some(row) => Err(format!("a row is not final in the end: {row:?}")),
            None => Ok(()),
        }
    }

    /// Checks the counts of the stream, and that each event that neither counts nor is a duplicate has a dead letter.
    fn counts(&mut self, owner: &StreamOwner, end: &StreamStatus) -> Result<(), String> {
        let fates = self.model.fates(&self.model.whole(), &self.retirements);
        let with = |wanted| {
            fates.iter().filter(move |(_, fate)| *fate == wanted).map(|(event, _)| event.place)
        };
        let dead = || with(Fate::Conflict).chain(self.model.invalid.iter().copied());
        let expected = EventCounts {
            received: (fates.len() + self.model.invalid.len()) as u64,
            counted: with(Fate::Counted).count() as u64,
            duplicates: with(Fate::Duplicate).count() as u64,
            dead: dead().count() as u64,
            open: 0,
            retired: with(Fate::TooLate).count() as u64,
        };
        if end.events != expected {
            return Err(format!("expected {expected:?} in the end, got {:?}", end.events));
        }
        let late = with(Fate::TooLate).collect();
        [self.checked.successes, self.checked.refusals] = owner.check_answers(Some(&late))?;
        self.checked.too_late = expected.retired;
        self.checked.parts = self.checkpoints.parts();
        let dropped = self.analyst.journal.dropped_rows("deadletter.validation", &self.checkpoints);
        let dropped: Vec<Value> =
            dropped.iter().flat_map(|row| serde_json::from_str(&row.json)).collect();
        let place = |row: &Value| Place::from_text(row["dead_id"].as_str()?);
        let letters: BTreeSet<_> =
            owner.rows[1].values().chain(&dropped).filter_map(place).collect();
        let wrong = dead().chain(with(Fate::TooLate)).find(|place| !letters.contains(place));
        wrong.map_or(Ok(()), |place| Err(format!("the event at {place:?} has no dead letter")))
    }
}

/// A follower behind a cut may see the last batch of a deposed coordinator, which does not count. The webhook must then get
/// each of its keys from another coordinator, with at least that revision.
fn check_delivery(rows: &[Row], webhook: &Webhook) -> Result<(), String> {
    let check = |row: &Row| webhook.check(key_of_view(&row.json), &format!("{row:?}"));
    let field = |row: &Row, name: &str| {
        serde_json::from_str::<Value>(&row.json).unwrap_or_default()[name].take()
    };
    let is_replaced = |row: &Row| {
        rows.iter().all(|other| other.edge != row.edge || other.batch <= row.batch)
            && rows.iter().any(|other| {
                other.edge != row.edge
                    && field(other, "key") == field(row, "key")
                    && field(other, "revision").as_u64() >= field(row, "revision").as_u64()
                    && check(other).is_ok()
            })
    };
    rows.iter()
        .filter(|row| row.edge != Baseline::EDGE && check(row).is_err() && !is_replaced(row))
        .try_for_each(check)
}
