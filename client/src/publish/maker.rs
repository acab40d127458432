//! Makes the batches of a publisher, on a thread of its own.

use std::borrow::Cow;
use std::fmt;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::limits::{EVENT_BYTES, EVENTS_BATCH_BYTES};
use cortado_protocol::stream::{Publisher, Seal};
use cortado_protocol::{JobId, content_hash};
use cortado_stream::{StreamPlan, parse_time};
use serde::de::{DeserializeSeed, IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use tokio::sync::mpsc;

use super::batch::{batch, now_ms};
use super::options::{Options, Source, Synthetic};
use crate::Error;
use crate::dataset::Known;
use crate::upload::Read;

/// Most events of a synthetic batch, and of one of a file.
const BATCH_EVENTS: u64 = 1_000;
/// Batches in a second, if that makes at least one event each.
const BATCHES_PER_SECOND: f64 = 5.0;
/// Bytes after which a batch of a file ends.
const FILE_BATCH_BYTES: usize = 256 << 10;

/// See the module's description.
pub(super) struct Maker {
    pub(super) job: JobId,
    pub(super) publisher: Publisher,
    /// The seals of the earlier generations, each with the number that the next batch would have in it.
    pub(super) before: Vec<(Seal, u64)>,
    /// Batches that have arrived.
    pub(super) known: Known,
    /// All batches below it have arrived and are retired.
    pub(super) floor: u64,
    /// The last batch that has arrived.
    pub(super) newest: Option<u64>,
    /// The newest schema set.
    pub(super) set: Arc<AtomicU32>,
    /// For batches that can be made again.
    pub(super) again: Option<Again>,
    pub(super) sender: mpsc::Sender<Read>,
    /// The number of the next batch.
    pub(super) number: u64,
    /// Batches that were made of the source, those of earlier generations included.
    pub(super) made: u64,
}

/// Batches that can be made again name the schema set of their generation. Otherwise a batch that is there in part
/// could differ when it is sent again. Once a newer set is in force, the generation is left.
#[derive(Clone)]
pub(super) struct Again {
    /// Batches below this number may be there in part, and are sent in this generation.
    pub(super) from: u64,
    /// The number of batches that were made of the source when the generation was left.
    pub(super) left: Arc<OnceLock<u64>>,
}

/// Why the maker stops before the end.
enum Stop {
    /// The receiver needs no more batches.
    Unwanted,
    /// The next generation goes on.
    Left,
    /// An error.
    Failed(Error),
}

impl Maker {
    /// The maker for a publisher of which nothing has arrived.
    pub(super) fn new(job: JobId, publisher: Publisher, sender: mpsc::Sender<Read>) -> Self {
        Self {
            job,
            publisher,
            before: Vec::new(),
            known: Known::new(),
            floor: 0,
            newest: None,
            set: Arc::default(),
            again: None,
            sender,
            number: 0,
            made: 0,
        }
    }

    /// Makes all batches, and sends them through the channel until they are not needed any more.
    pub(super) fn run(mut self, options: &Options, plan: &StreamPlan) {
        let done = match &options.source {
            Source::Synthetic(synthetic) => self.synthetic(synthetic, options.disorder_ms),
            Source::File(path) => match File::open(path) {
                Ok(file) => self.lines(BufReader::new(file), options.disorder_ms, plan, false),
                Err(error) => Err(Stop::Failed(Error::io("read", path, error))),
            },
            Source::Lines(lines) => {
                let lines = BufReader::new(&lines[..]);
                self.lines(lines, options.disorder_ms, plan, false)
            }
            Source::Stdin => {
                let stdin = BufReader::new(std::io::stdin());
                self.lines(stdin, options.disorder_ms, plan, true)
            }
        };
        if let Err(Stop::Failed(error)) = done {
            // Fails only if the receiver is gone.
            let _ = self.sender.blocking_send(Read::Failed(error));
        }
    }

    fn synthetic(&mut self, synthetic: &Synthetic, disorder_ms: i64) -> Result<(), Stop> {
        let Synthetic { rate, count, .. } = *synthetic;
        let Publisher { name, opened_ms, .. } = &self.publisher;
        let options = synthetic.events(name, *opened_ms, disorder_ms);
        let per_batch = ((rate / BATCHES_PER_SECOND) as u64).clamp(1, BATCH_EVENTS);
        let end = count.unwrap_or(u64::MAX);
        let (mut next, mut room) = (0, 0);
        while next < end {
            let from = next;
            next = end.min(next.saturating_add(per_batch));
            let due_ms = options.due_ms(next);
            if self.counts_already() {
                self.hand_over(Read::Known { bytes: 0 })?;
                continue;
            }
            if self.is_settled() {
                self.number += 1;
                self.hand_over(Read::Known { bytes: 0 })?;
                continue;
            }
            if let Ok(wait) = u64::try_from(due_ms - now_ms()) {
                std::thread::sleep(Duration::from_millis(wait));
            }
            let mut payload = String::with_capacity(room);
            for n in from..next {
                payload.push_str(&options.event(n).line);
                payload.push('\n');
            }
            room = payload.len() + payload.len() / 16;
            let low = options.low_watermark_ms(next);
            self.send(payload.into(), low, due_ms, false)?;
        }
        self.last(options.due_ms(end))
    }

    /// Whether the next batch counts already, because an earlier generation has sent it.
    fn counts_already(&mut self) -> bool {
        self.made += 1;
        if self.made <= self.publisher.skip {
            return true;
        }
        self.before.iter_mut().any(|(seal, number)| {
            *number += 1;
            seal.counts(*number - 1)
        })
    }

    /// Whether the next batch has arrived and need not be compared: comparing the first and the
    /// last one is enough.
    fn is_settled(&self) -> bool {
        let is_end = self.number == 0 || self.newest == Some(self.number);
        !is_end && (self.number < self.floor || self.known.contains_key(&self.number))
    }

    fn lines(
        &mut self,
        mut from: BufReader<impl std::io::Read>,
        disorder_ms: i64,
        plan: &StreamPlan,
        live: bool,
    ) -> Result<(), Stop> {
        let mut newest_ms = i64::MIN;
        let (mut payload, mut lines) = (Vec::new(), 0);
        loop {
            let before = payload.len();
            let read = match read_line(&mut from, &mut payload) {
                Ok(read) => read,
                Err(error) => {
                    return Err(Stop::Failed(Error::io("read", "the events".as_ref(), error)));
                }
            };
            if let Some(at) = time_of(&payload[before..], plan) {
                newest_ms = newest_ms.max(at);
            }
            lines += u64::from(read);
            let full = lines >= BATCH_EVENTS || payload.len() >= FILE_BATCH_BYTES;
            if (full || !read || (live && from.buffer().is_empty())) && lines > 0 {
                let low = newest_ms.saturating_sub(disorder_ms);
                let sent_at = if live { now_ms() } else { self.publisher.opened_ms };
                let payload = std::mem::take(&mut payload);
                lines = 0;
                if self.counts_already() {
                    self.hand_over(Read::Known { bytes: payload.len() as u64 })?;
                } else {
                    self.send(payload.into(), low, sent_at, false)?;
                }
            }
            if !read {
                return self.last(self.publisher.opened_ms);
            }
        }
    }

    /// Ends the publisher, unless a batch behind its end has arrived, which shows that it had more
    /// events before.
    fn last(&mut self, sent_at_ms: i64) -> Result<(), Stop> {
        if let Some(number) = self.newest.filter(|newest| *newest > self.number) {
            let (name, batches) = (&self.publisher.name, self.number + 1);
            let message = format!(
                "publisher '{name}' has sent batch {number} before, and now it has only {batches}: use the \
                 same options as before, or another name"
            );
            return Err(Stop::Failed(Error::BadInput(message)));
        }
        self.send(Bytes::new(), i64::MAX, sent_at_ms, true)
    }

    fn send(
        &mut self,
        payload: Bytes,
        low_watermark_ms: i64,
        sent_at_ms: i64,
        last: bool,
    ) -> Result<(), Stop> {
        let newest_set = self.set.load(Ordering::Relaxed);
        let set = self.again.as_ref().map_or(newest_set, |_| self.publisher.schema_set);
        if let Some(again) = self.again.as_ref().filter(|again| self.number >= again.from && !last)
            && newest_set > set
        {
            // This batch will be made again.
            let _ = again.left.set(self.made - 1);
            return Err(Stop::Left);
        }
        let (number, content) = (self.number, content_hash(&payload));
        self.number += 1;
        let read = match self.known.get(&number) {
            Some(known) if *known == content => Read::Known { bytes: payload.len() as u64 },
            Some(_) => {
                let message = format!(
                    "publisher '{}' has sent other events before: use the same options as before, or another \
                     name",
                    self.publisher.name
                );
                return Err(Stop::Failed(Error::BadInput(message)));
            }
            None if number < self.floor => Read::Known { bytes: payload.len() as u64 },
            None => {
                let of = (self.job, &self.publisher, number);
                Read::Batch(batch(of, payload, low_watermark_ms, sent_at_ms, (set, last)))
            }
        };
        self.hand_over(read)
    }

    fn hand_over(&self, read: Read) -> Result<(), Stop> {
        self.sender.blocking_send(read).map_err(|_| Stop::Unwanted)
    }
}

/// Appends a line with its line break; returns whether there was one. A line that is longer than
/// any event is cut; the rest is no event either.
fn read_line(from: &mut impl BufRead, to: &mut Vec<u8>) -> std::io::Result<bool> {
    let before = to.len();
    loop {
        let buffer = from.fill_buf()?;
        if buffer.is_empty() {
            if to.len() > before {
                to.push(b'\n');
                return Ok(true);
            }
            return Ok(false);
        }
        let end = memchr::memchr(b'\n', buffer);
        let taken = end.map_or(buffer.len(), |end| end + 1);
        let room = (EVENT_BYTES + 1).saturating_sub(to.len() - before);
        to.extend_from_slice(&buffer[..taken.min(room)]);
        from.consume(taken);
        if end.is_some() {
            if to.last() != Some(&b'\n') {
                to.push(b'\n');
            }
            debug_assert!(to.len() <= EVENTS_BATCH_BYTES);
            return Ok(true);
        }
    }
}

/// The time of an event, if it can be read.
fn time_of(line: &[u8], plan: &StreamPlan) -> Option<i64> {
    let mut json = serde_json::Deserializer::from_slice(line);
    let time = FieldOf(plan.time()).deserialize(&mut json).ok()?;
    json.end().ok()?;
    parse_time(time?.as_str()?)
}

/// The name of a field, which is copied only if it has escapes.
#[derive(Deserialize)]
struct Name<'l>(#[serde(borrow)] Cow<'l, str>);

/// Reads one field of an object; the others are not kept. Of several fields with the name the last one
/// counts, as on the nodes.
struct FieldOf<'n>(&'n str);

impl<'de> DeserializeSeed<'de> for FieldOf<'_> {
    type Value = Option<Value>;

    fn deserialize<D: Deserializer<'de>>(self, object: D) -> Result<Self::Value, D::Error> {
        object.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for FieldOf<'_> {
    type Value = Option<Value>;

    fn expecting(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str("an event")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Self::Value, A::Error> {
        let mut found = None;
        while let Some(Name(name)) = fields.next_key()? {
            if name == self.0 {
                found = Some(fields.next_value()?);
            } else {
                fields.next_value::<IgnoredAny>()?;
            }
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dataset::Batch;

    #[test]
    fn a_publisher_with_fewer_events_than_before_does_not_end() {
        let (sender, mut reads) = mpsc::channel(4);
        let publisher = Publisher { name: "p".into(), ..Publisher::default() };
        // Batch 1 arrived, and batch 0 did not.
        let (known, newest) = (Known::from([(1, 7)]), Some(1));
        let maker = Maker { known, newest, ..Maker::new(JobId(1), publisher, sender) };
        let source = Source::Lines(Bytes::new());
        let options = Options { publisher: "p".into(), backfill: false, disorder_ms: 0, source };
        maker.run(&options, &StreamPlan::parse(cortado_stream::EVENTS).unwrap());
        let first = reads.blocking_recv();
        assert!(matches!(first, Some(Read::Failed(Error::BadInput(_)))), "it sends its end");
        assert!(reads.blocking_recv().is_none());
    }

    #[test]
    fn batches_that_can_be_made_again_name_the_set_of_their_generation_until_that_is_left() {
        let source = Source::Lines(Bytes::from("{}\n".repeat(6_500)));
        let options = Options { publisher: "p".into(), backfill: false, disorder_ms: 0, source };
        let plan = StreamPlan::parse(cortado_stream::EVENTS).unwrap();
        // Two of seven batches were delivered by an earlier generation. Set 3 is in force meanwhile.
        let run = |again: Option<Again>| {
            let (sender, mut reads) = mpsc::channel(16);
            let publisher = Publisher { schema_set: 1, skip: 2, ..Publisher::default() };
            let set = Arc::new(AtomicU32::new(3));
            Maker { set, again, ..Maker::new(JobId(1), publisher, sender) }.run(&options, &plan);
            let sent = std::iter::from_fn(|| reads.blocking_recv()).filter_map(|read| match read {
                Read::Batch(Batch { header, .. }) => {
                    Some((header.number, header.stream.unwrap().schema_set))
                }
                _ => None,
            });
            sent.collect::<Vec<_>>()
        };
        let left = Arc::default();
        let again = Again { from: 3, left: Arc::clone(&left) };
        assert_eq!(run(Some(again)), [(0, 1), (1, 1), (2, 1)]);
        assert_eq!(left.get(), Some(&5), "the next generation begins with the sixth one");
        // Events from a pipe are never sent again after a start.
        assert_eq!(run(None), [0, 1, 2, 3, 4, 5].map(|number| (number, 3)));
    }

    #[test]
    fn the_time_of_an_event_is_that_of_its_last_field_with_the_name() {
        let plan = StreamPlan::parse(cortado_stream::EVENTS).unwrap();
        let field = plan.time();
        for (line, time) in [
            (
                format!(r#"{{"a":[{{"{field}":1}}],"{field}":"1970-01-01T00:00:01Z","b":"c"}}"#),
                Some(1_000),
            ),
            (format!(r#"{{"{field}":1,"{field}":"1970-01-01T00:00:02Z"}}"#), Some(2_000)),
            (format!(r#"{{"{field}":"1970-01-01T00:00:01Z"}} x"#), None),
            (format!(r#"{{"{field}":"1970-01-01T00:00:01Z""#), None),
            (format!(r#"{{"{field}":1}}"#), None),
            ("[]".into(), None),
            ("{}".into(), None),
        ] {
            assert_eq!(time_of(line.as_bytes(), &plan), time, "{line}");
        }
    }

    #[test]
    fn long_lines_are_cut_and_the_last_one_needs_no_line_break() {
        let long = "x".repeat(3 * EVENT_BYTES);
        let text = format!("a\n{long}\nb");
        let (mut from, mut to) = (BufReader::new(text.as_bytes()), Vec::new());
        let mut lens = Vec::new();
        while read_line(&mut from, &mut to).unwrap() {
            lens.push(to.len());
            to.clear();
        }
        assert_eq!(lens, [2, EVENT_BYTES + 2, 2]);
    }
}
