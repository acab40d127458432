//! The texts by which events are counted: those by which windows group them, and those for which
//! roll-ups count them. Most events share these texts with another one, so each set of texts is made
//! once for a batch.

use std::fmt::Write;

use cortado_json::{Node, Plain};
use hashbrown::HashMap;
use serde_json::Value;

use crate::defect::Defect;
use crate::event::SEPARATOR;
use crate::plan::StreamPlan;
use crate::texts::Texts;

/// Longest text by which a window groups, in bytes.
const KEY_BYTES: usize = 1_024;

/// The texts by which the events of a batch are counted.
pub struct Counting<'p> {
    plan: &'p StreamPlan,
    texts: Texts,
    /// The relevant fields of an event, each with a separator behind it, and the place in `all`.
    found: HashMap<String, u32>,
    /// The numbers of the texts that [`counted_by`] gives.
    all: Vec<(Vec<u32>, Vec<u32>)>,
    /// Buffer for an event's fields, kept for the next one.
    fields: String,
}

impl<'p> Counting<'p> {
    /// Without any event.
    #[must_use]
    pub fn new(plan: &'p StreamPlan) -> Self {
        let (texts, found) = (Texts::default(), HashMap::new());
        Self { plan, texts, found, all: Vec::new(), fields: String::new() }
    }

    /// The number of the texts by which an event is counted.
    ///
    /// # Errors
    /// If the event lacks one of them.
    pub fn of(&mut self, event: Node<'_>) -> Result<u32, Defect> {
        self.fields.clear();
        let is_whole = add_fields(&mut self.fields, self.plan, event).is_some();
        if let Some(found) = self.found.get(&self.fields).filter(|_| is_whole) {
            return Ok(*found);
        }
        let (keys, paths) = texts_of(self.plan, |path| plain_at(event, path))?;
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

    /// The texts that have these numbers.
    pub(crate) fn texts(&self) -> &Texts {
        &self.texts
    }
}

fn plain_at<'e>(event: Node<'e>, path: &[String]) -> Option<Plain<'e>> {
    path.iter().try_fold(event, |value, field| value.get(field))?.plain()
}

/// Adds all texts on which [`counted_by`] depends.
fn add_fields(to: &mut String, plan: &StreamPlan, event: Node<'_>) -> Option<()> {
    let add = |to: &mut String, path: &[String]| {
        let start = to.len();
        add_text(to, plain_at(event, path)?)?;
        to.push(SEPARATOR);
        Some(start..to.len() - 1)
    };
    for path in plan.windows().iter().flat_map(|window| &window.group_by) {
        add(to, path)?;
    }
    for rollup in plan.rollups() {
        for field in &rollup.per {
            add(to, field)?;
        }
        let by = add(to, &rollup.by)?;
        for metric in rollup.metrics.get(&to[by]).into_iter().flatten() {
            add(to, &metric.path)?;
        }
    }
    Some(())
}

/// The texts by which an event is counted: for each field by which a window groups, window by window;
/// and the paths of what it adds one to in roll-ups. A path has the number of the roll-up, the texts
/// of its rows and of the part, and for a metric its name and text.
pub(crate) fn counted_by(
    plan: &StreamPlan,
    event: &Value,
) -> Result<(Vec<String>, Vec<String>), Defect> {
    texts_of(plan, |path| Plain::of(path.iter().try_fold(event, |value, field| value.get(field))?))
}

/// [`counted_by`] for an event in any form: `at` returns its value at a path.
fn texts_of<'e>(
    plan: &StreamPlan,
    at: impl Fn(&[String]) -> Option<Plain<'e>>,
) -> Result<(Vec<String>, Vec<String>), Defect> {
    let add = |to: &mut String, path: &[String]| add_wanted(to, at(path), path);
    let mut keys = Vec::new();
    for path in plan.windows().iter().flat_map(|window| &window.group_by) {
        let mut key = String::new();
        add(&mut key, path)?;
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
            add(&mut path, &metric.path)?;
            if !metric.is_rate || &path[text..] == "true" {
                paths.push(path.clone());
            }
            path.truncate(part);
        }
        paths.push(path);
    }
    Ok((keys, paths))
}

/// Adds the text of the value at a path that the plan counts by.
fn add_wanted(to: &mut String, value: Option<Plain<'_>>, path: &[String]) -> Result<(), Defect> {
    let added = value.and_then(|value| add_text(to, value));
    added.ok_or_else(|| Defect::Field { path: path.to_vec(), limit: KEY_BYTES })
}

/// Adds a value to a text; `None` if events can't be counted by it.
fn add_text(to: &mut String, value: Plain<'_>) -> Option<()> {
    let start = to.len();
    match value {
        Plain::Text(text) => to.push_str(text),
        Plain::Number(number) => write!(to, "{number}").ok()?,
        Plain::Bool(bool) => write!(to, "{bool}").ok()?,
    }
    let text = &to[start..];
    (text.len() <= KEY_BYTES && text.bytes().all(|byte| byte != SEPARATOR as u8)).then_some(())
}

#[cfg(test)]
mod tests {
    use cortado_json::Document;

    use super::*;

    #[test]
    fn events_that_say_the_same_share_their_texts_and_others_do_not() {
        let plan = StreamPlan::parse(crate::EVENTS).unwrap();
        let mut counting = Counting::new(&plan);
        let mut of = |event: &Value| {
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
            assert_eq!(of(&event).unwrap(), number, "{event}");
            texts.push((number, counted_by(&plan, &event).unwrap()));
        }
        let lacks = serde_json::json!({ "region": "norte" });
        let path = vec!["source".to_owned()];
        assert_eq!(of(&lacks), Err(Defect::Field { path, limit: KEY_BYTES }));
        assert!(of(&lacks).is_err());
        for (number, (keys, paths)) in texts {
            let (of_keys, of_paths) = counting.numbers(number);
            let texts =
                |all: &[u32]| all.iter().map(|of| counting.texts().value(*of)).collect::<Vec<_>>();
            assert_eq!(
                (texts(of_keys), texts(of_paths)),
                (keys.iter().map(|x| &**x).collect(), paths.iter().map(|x| &**x).collect())
            );
        }
    }
}
