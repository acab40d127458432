//! The texts by which events are counted: those by which windows group them, and those for which
//! roll-ups count them. Most events share these texts with another one, so each set of texts is made
//! once for a batch.

use std::fmt::Write;

use cortado_json::{Node, Plain};
use cortado_protocol::{Rules, wide_hash};
use hashbrown::HashMap;

use crate::defect::Defect;
use crate::event::SEPARATOR;
use crate::plan::{Field, Json, StreamPlan};
use crate::texts::Texts;

/// Longest text by which a window groups, in bytes.
const KEY_BYTES: usize = 1_024;

/// The texts by which the events of a batch are counted.
pub struct Counting<'p> {
    plan: &'p StreamPlan,
    rules: Rules,
    pub(crate) texts: Texts,
    /// The relevant fields of an event, each with a separator behind it, and the place in `all`.
    found: HashMap<String, u32>,
    /// The numbers of the texts that [`counted_by`] gives.
    all: Vec<(Vec<u32>, Vec<u32>)>,
    /// Buffer for an event's fields, kept for the next one.
    fields: String,
}

impl<'p> Counting<'p> {
    /// For a batch with these rules, without any event.
    #[must_use]
    pub fn new(plan: &'p StreamPlan, rules: Rules) -> Self {
        let (texts, found) = (Texts::default(), HashMap::new());
        Self { plan, rules, texts, found, all: Vec::new(), fields: String::new() }
    }

    /// The number of the texts by which an event is counted.
    ///
    /// # Errors
    /// If the event lacks one of them.
    pub fn of(&mut self, event: Node<'_>) -> Result<u32, Defect> {
        self.fields.clear();
        add_fields(&mut self.fields, self.plan, event, self.rules)?;
        if let Some(found) = self.found.get(&self.fields) {
            return Ok(*found);
        }
        let (keys, paths) = counted_by(self.plan, event, self.rules)?;
        let mut numbers =
            |texts: &[String]| texts.iter().map(|text| self.texts.number(text)).collect();
        let number = self.all.len() as u32;
        self.all.push((numbers(&keys), numbers(&paths)));
        self.found.insert(self.fields.clone(), number);
        Ok(number)
    }

    /// The numbers of the texts that [`counted_by`] gives for the event with this number.
    pub(crate) fn numbers(&self, number: u32) -> (&[u32], &[u32]) {
        let (keys, paths) = &self.all[number as usize];
        (keys, paths)
    }
}

/// Adds all texts on which [`counted_by`] depends.
fn add_fields(
    to: &mut String,
    plan: &StreamPlan,
    event: Node<'_>,
    rules: Rules,
) -> Result<(), Defect> {
    let add = |to: &mut String, field: &Field| {
        let start = to.len();
        add_text(to, field, event, rules)?;
        to.push(SEPARATOR);
        Ok(start..to.len() - 1)
    };
    for field in plan.windows().iter().flat_map(|window| &window.group_by) {
        add(to, field)?;
    }
    for rollup in plan.rollups() {
        for field in &rollup.per {
            add(to, field)?;
        }
        let by = add(to, &rollup.by)?;
        for metric in rollup.metrics.get(&to[by]).into_iter().flatten() {
            add(to, &metric.field)?;
        }
    }
    Ok(())
}

/// The texts by which an event is counted: for each field by which a window groups, window by window;
/// and the paths of what it adds one to in roll-ups. A path has the number of the roll-up, the texts
/// of its rows and of the part, and for a metric its name and text.
///
/// An event that is valid by any rules has the same texts by the newest ones.
pub(crate) fn counted_by<'e>(
    plan: &StreamPlan,
    event: impl Json<'e>,
    rules: Rules,
) -> Result<(Vec<String>, Vec<String>), Defect> {
    let add = |to: &mut String, field: &Field| add_text(to, field, event, rules);
    let mut keys = Vec::new();
    for field in plan.windows().iter().flat_map(|window| &window.group_by) {
        let mut key = String::new();
        add(&mut key, field)?;
        keys.push(key);
    }
    let mut paths = Vec::new();
    for (number, rollup) in plan.rollups().iter().enumerate() {
        let mut path = String::with_capacity(128);
        path.push_str(&number.to_string());
        for field in rollup.per.iter().chain([&rollup.by]) {
            path.push(SEPARATOR);
            add(&mut path, field)?;
        }
        let by = path.rsplit(SEPARATOR).next().unwrap_or_default();
        for metric in rollup.metrics.get(by).into_iter().flatten() {
            let part = path.len();
            path.push(SEPARATOR);
            path.push_str(&metric.name);
            path.push(SEPARATOR);
            let text = path.len();
            add(&mut path, &metric.field)?;
            if !metric.is_rate || &path[text..] == "true" {
                paths.push(path.clone());
            }
            path.truncate(part);
        }
        paths.push(path);
    }
    Ok((keys, paths))
}

/// Adds the text of a field that the plan counts by. From rules 2 on every value has one, so no output takes an
/// event from the others: a missing field is `null`, and a list or an object is its JSON.
fn add_text<'e>(
    to: &mut String,
    field: &Field,
    event: impl Json<'e>,
    rules: Rules,
) -> Result<(), Defect> {
    let (start, value) = (to.len(), field.find(event, rules));
    let plain = value.and_then(Json::as_plain);
    match plain {
        Some(Plain::Text(text)) => to.push_str(text),
        // Writing to memory does not fail.
        Some(Plain::Number(number)) => drop(write!(to, "{number}")),
        Some(Plain::Bool(bool)) => drop(write!(to, "{bool}")),
        None => to.push_str(value.map(Json::to_json).as_deref().unwrap_or("null")),
    }
    let text = &to[start..];
    let fits = text.len() <= KEY_BYTES && text.bytes().all(|byte| byte != SEPARATOR as u8);
    if rules == Rules::V1 && !(fits && plain.is_some()) {
        return Err(Defect::Field { path: field.path().to_vec(), limit: KEY_BYTES });
    }
    if !fits {
        let short = abbreviated(text);
        to.replace_range(start.., &short);
    }
    Ok(())
}

/// The beginning of a text that can't be a key, and a hash of all of it. So different texts stay different groups.
fn abbreviated(text: &str) -> String {
    let start = &text[..text.floor_char_boundary(KEY_BYTES / 2)];
    format!("{}…{:032x}", start.replace(SEPARATOR, " "), wide_hash(text.as_bytes()))
}

#[cfg(test)]
mod tests {
    use cortado_json::Document;
    use serde_json::Value;

    use super::*;

    #[test]
    fn events_that_say_the_same_share_their_texts_and_others_do_not() {
        let plan = StreamPlan::parse(crate::EVENTS).unwrap();
        let mut counting = Counting::new(&plan, Rules::V1);
        let mut count_event = |event: &Value| {
            let (text, mut document) = (event.to_string(), Document::default());
            counting.of(document.read(text.as_bytes()).unwrap())
        };
        let event = |region: &str, severity: &str, id: u32| {
            serde_json::json!({
                "region": region,
                "source": "security.incident",
                "event_id": id,
                "payload": { "severity": severity, "crime_type": "theft" },
            })
        };
        let mut texts = Vec::new();
        for (event, number) in [
            (event("norte", "low", 1), 0),
            (event("norte", "high", 2), 1),
            (event("sur", "low", 3), 2),
            (event("norte", "low", 4), 0),
        ] {
            assert_eq!(count_event(&event).unwrap(), number, "{event}");
            texts.push((number, counted_by(&plan, &event, Rules::V1).unwrap()));
        }
        let lacks = serde_json::json!({ "region": "norte" });
        let path = vec!["source".to_owned()];
        assert_eq!(count_event(&lacks), Err(Defect::Field { path, limit: KEY_BYTES }));
        assert!(count_event(&lacks).is_err());
        for (number, (keys, paths)) in texts {
            let (of_keys, of_paths) = counting.numbers(number);
            let texts = |all: &[u32]| {
                all.iter().map(|number| counting.texts.value(*number)).collect::<Vec<_>>()
            };
            assert_eq!(
                (texts(of_keys), texts(of_paths)),
                (keys.iter().map(|x| &**x).collect(), paths.iter().map(|x| &**x).collect())
            );
        }
    }
}
