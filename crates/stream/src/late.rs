//! Events that came too late: their window was retired without them. They do not count, and each has a
//! row among the dead letters.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_protocol::stream::{Place, StoredEvent};
use cortado_protocol::{Edge, META_SLOT, Slot};

use crate::compaction::Contents;
use crate::cut::Cut;
use crate::delta::events_of_part;
use crate::letter_rows::{dead_row, shortened};
use crate::letters::TOO_LATE;
use crate::mismatch::Mismatch;
use crate::outputs::OutputRow;
use crate::plan::{DEAD_VALIDATION, StreamPlan};
use crate::retirement::LateBatch;
use crate::time::time_text;

/// Batches of a publisher, or a part, with events that came too late.
#[derive(Clone, Debug)]
pub struct LateEvents {
    /// The publisher's edge.
    pub edge: Edge,
    /// Its name.
    pub publisher: String,
    /// The batches.
    pub batches: Vec<LateBatch>,
    /// How many such events they have, if that is known.
    pub events: Option<u64>,
    /// For a part: the cuts of the last revisions of its windows, by their starts. Their events came in time.
    pub included: BTreeMap<i64, Cut>,
}

/// Makes the rows of events that came too late, from the slots' parts of their batches.
///
/// # Errors
/// If the slots have another number of such events than the summaries of the batches.
pub fn late_rows(
    plan: &StreamPlan,
    cut: &Cut,
    late: &LateEvents,
    parts: &[(Slot, Bytes)],
) -> Result<Vec<OutputRow>, Mismatch> {
    let (mut events, mut names) = (Vec::new(), Contents::default().publishers);
    for (slot, bytes) in parts {
        let by_edge = match (*slot == META_SLOT, late.edge.is_part()) {
            (false, false) => {
                [(late.edge, StoredEvent::decode_all(bytes).map_err(|_| Mismatch::Part)?)].into()
            }
            (false, true) => events_of_part(bytes).map_err(|_| Mismatch::Part)?,
            (true, false) => continue,
            (true, true) => {
                names = Contents::decode(bytes).map_err(|_| Mismatch::Part)?.publishers;
                continue;
            }
        };
        for (edge, all) in by_edge {
            events.extend(all.into_iter().map(|event| (edge, event)));
        }
    }
    events.retain(|(edge, event)| {
        let window = plan.window_start(event.at_ms);
        let late_batch =
            late.batches.iter().find(|batch| late.edge.is_part() || batch.number == event.batch);
        !event.raw.is_empty()
            && late_batch.is_some_and(|batch| batch.windows.contains(&window))
            && !late.included.get(&window).is_some_and(|cut| cut.has(*edge, event.batch))
    });
    let found = events.len() as u64;
    if let Some(valid) = late.events.filter(|events| *events != found) {
        return Err(Mismatch::Events { found, valid });
    }
    events.sort_unstable_by_key(|(edge, event)| (*edge, event.batch, event.position));
    let row = |(edge, event): (Edge, StoredEvent)| {
        let publisher = names.get(&edge).map_or(&late.publisher, |(name, _)| name);
        let StoredEvent { batch, position, id, at_ms, raw, .. } = event;
        let mut row = dead_row(cut, Place { edge, batch, position }, TOO_LATE);
        row.insert("path".into(), "".into());
        row.insert("publisher".into(), publisher.as_str().into());
        row.insert("generation".into(), edge.generation().into());
        row.insert("event_id".into(), id.into());
        row.insert("time".into(), time_text(at_ms).into());
        row.insert("raw".into(), shortened(&raw).into());
        row.insert("raw_bytes".into(), raw.len().into());
        OutputRow::new(DEAD_VALIDATION, row)
    };
    Ok(events.into_iter().map(row).collect())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use cortado_protocol::frame;
    use serde_json::Value;

    use super::*;

    #[test]
    fn each_event_of_a_retired_window_has_a_row_and_no_other_has() {
        let text = "name = 's'\n[stream]\nid = 'i'\ntime = 't'\n\
                    [[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['g']\n";
        let plan = StreamPlan::parse(text).unwrap();
        let event = |batch, position, at_ms| StoredEvent {
            batch,
            position,
            at_ms,
            id: format!("e{position}"),
            content: 0,
            raw: Bytes::from_static(b"{}"),
            terms: Default::default(),
        };
        let part =
            |slot, events: &[StoredEvent]| (Slot(slot), frame::to_postcard(&events.to_vec()));
        let counts = (META_SLOT, frame::to_postcard(&vec![(3_u64, 3_u32)]));
        let parts = [
            part(0, &[event(4, 0, 2_500), event(3, 7, 1_999)]),
            part(1, &[event(3, 1, 1_000), event(3, 2, 2_000), event(4, 3, 1_500)]),
            counts,
        ];
        let batch = |number, start| LateBatch { number, windows: BTreeSet::from([start]) };
        let (edge, publisher) = (Edge::publisher("p", 2), "p".to_owned());
        let batches = vec![batch(3, 1_000), batch(4, 2_000)];
        let late =
            LateEvents { edge, publisher, batches, events: Some(3), included: BTreeMap::new() };
        let rows = late_rows(&plan, &Cut::default(), &late, &parts).unwrap();
        let rows = rows.iter().map(|row| serde_json::from_str::<Value>(&row.json).unwrap());
        let places: Vec<_> =
            rows.map(|row| (row["batch"].clone(), row["event_id"].clone())).collect();
        let expected = [(3, "e1"), (3, "e7"), (4, "e0")];
        assert_eq!(places, expected.map(|(batch, id)| (batch.into(), id.into())));
        let late = LateEvents { events: Some(4), ..late };
        let wrong = late_rows(&plan, &Cut::default(), &late, &parts);
        assert_eq!(wrong, Err(Mismatch::Events { found: 3, valid: 4 }));
    }
}
