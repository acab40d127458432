//! Makes batches that can be made again, on a thread of its own.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::stream::{Digest, Publisher, Seal};
use cortado_protocol::{JobId, Rules, content_hash};
use cortado_sdk::publisher::{Events, Framer, Line, Stamp, Watermark, now_ms};
use cortado_sdk::upload::Read;
use cortado_stream::{SchemaSet, StreamPlan};
use tokio::sync::mpsc;

use super::options::{Options, Source, Synthetic};
use super::text::Text;
use crate::Error;
use crate::dataset::{Batch, Known};

/// Most events of a synthetic batch, and of one of a file.
const BATCH_EVENTS: u64 = 1_000;
/// Batches in a second, if that makes at least one event each.
const BATCHES_PER_SECOND: f64 = 5.0;
/// Bytes after which a batch of a file ends.
const FILE_BATCH_BYTES: usize = 256 << 10;

/// Makes the batches of one generation, and compares them with those that have arrived.
pub(super) struct Maker {
    pub(super) job: JobId,
    pub(super) publisher: Publisher,
    /// The seals of the earlier generations, each with the number that the next batch would have in it.
    pub(super) before: Vec<(Seal, u64)>,
    /// Batches that have arrived.
    pub(super) known: Known,
    /// All batches below it have arrived, and are retired or compacted.
    pub(super) floor: u64,
    /// The compacted ones, and those of them that were made again so far.
    pub(super) compacted: Digest,
    pub(super) remade: Digest,
    /// The last batch that has arrived.
    pub(super) newest: Option<u64>,
    /// The newest schema set.
    pub(super) set: Arc<AtomicU32>,
    /// The schemas by which events must be valid to move the watermark; none under rules 1.
    pub(super) schemas: Option<Arc<SchemaSet>>,
    pub(super) again: Again,
    pub(super) sender: mpsc::Sender<Read>,
    /// The number of the next batch.
    pub(super) number: u64,
    /// Batches that were made of the source, those of earlier generations included.
    pub(super) made: u64,
}

/// Batches that can be made again name the schema set of their generation. Otherwise a batch that is there in part
/// could differ when it is sent again. Once a newer set is in force, the generation is left.
#[derive(Clone, Default)]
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

/// Cuts lines into batches, always at the same places.
#[derive(Default)]
struct Cutter {
    full: Vec<Events>,
    open: Events,
}

impl Cutter {
    fn push(&mut self, line: Line<'_>) {
        self.open.push(line);
        if self.open.len() as u64 >= BATCH_EVENTS || self.open.payload().len() >= FILE_BATCH_BYTES {
            self.cut();
        }
    }

    fn cut(&mut self) {
        if !self.open.is_empty() {
            self.full.push(std::mem::take(&mut self.open));
        }
    }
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
            compacted: Digest::default(),
            remade: Digest::default(),
            newest: None,
            set: Arc::default(),
            schemas: None,
            again: Again::default(),
            sender,
            number: 0,
            made: 0,
        }
    }

    /// Makes all batches, and sends them through the channel until they are not needed any more. `text` is the
    /// file if it is open already. Errors go through the channel, too. The result is an error for which the
    /// upload must not stop, and which the user gets after it.
    pub(super) fn run(
        mut self,
        options: &Options,
        plan: &StreamPlan,
        text: Option<Text>,
    ) -> Result<(), Error> {
        let mut watermark = Watermark::new(plan.clone(), options.disorder_ms);
        let rules = self.schemas.as_ref().map_or(Rules::V1, |schemas| schemas.rules());
        let mut checked = Ok(());
        let done = match &options.source {
            Source::Synthetic(synthetic) => self.synthetic(synthetic, options.disorder_ms),
            Source::Lines(lines) => {
                let lines = lines.split_inclusive(|byte| *byte == b'\n');
                let lines = lines.map(|line| line.strip_suffix(b"\n").unwrap_or(line));
                self.lines(lines.map(|line| Line::new(plan, rules, line)), &mut watermark)
            }
            source => {
                let open = || Text::open(&source.input().unwrap_or_default());
                text.map_or_else(open, Ok).map_err(Stop::Failed).and_then(|mut text| {
                    let mut framer = Framer::new(plan.clone(), rules);
                    self.file(&mut text, &mut framer, &mut watermark)?;
                    checked = text.check_overflow(&framer);
                    Ok(())
                })
            }
        };
        if let Err(Stop::Failed(error)) = done {
            // Fails only if the receiver is gone.
            let _ = self.sender.blocking_send(Read::Failed(error.into_sdk()));
        }
        checked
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
        let is_end = self.number == 0
            || self.newest == Some(self.number)
            || self.number + 1 == self.compacted.batches.end;
        !is_end && (self.number < self.floor || self.known.contains_key(&self.number))
    }

    fn lines<'l>(
        &mut self,
        lines: impl Iterator<Item = Line<'l>>,
        watermark: &mut Watermark,
    ) -> Result<(), Stop> {
        let mut cutter = Cutter::default();
        for line in lines {
            cutter.push(line);
            self.send_full(&mut cutter, watermark)?;
        }
        self.send_rest(cutter, watermark)
    }

    fn file(
        &mut self,
        text: &mut Text,
        framer: &mut Framer,
        watermark: &mut Watermark,
    ) -> Result<(), Stop> {
        let mut cutter = Cutter::default();
        while text.frame(framer, &mut |_, line| cutter.push(line)).map_err(Stop::Failed)? > 0 {
            self.send_full(&mut cutter, watermark)?;
        }
        self.send_rest(cutter, watermark)
    }

    fn send_full(&mut self, cutter: &mut Cutter, watermark: &mut Watermark) -> Result<(), Stop> {
        let sent_at_ms = self.publisher.opened_ms;
        for events in cutter.full.drain(..) {
            let low_ms = watermark.after(&events, sent_at_ms, self.schemas.as_deref());
            if self.counts_already() {
                self.hand_over(Read::Known { bytes: events.payload().len() as u64 })?;
            } else {
                self.send(events.into_payload().into(), low_ms, sent_at_ms, false)?;
            }
        }
        Ok(())
    }

    fn send_rest(&mut self, mut cutter: Cutter, watermark: &mut Watermark) -> Result<(), Stop> {
        cutter.cut();
        self.send_full(&mut cutter, watermark)?;
        self.last(self.publisher.opened_ms)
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
        let schema_set = self.publisher.schema_set;
        if self.number >= self.again.from && !last && self.set.load(Ordering::Relaxed) > schema_set
        {
            // This batch will be made again.
            let _ = self.again.left.set(self.made - 1);
            return Err(Stop::Left);
        }
        let (number, content) = (self.number, content_hash(&payload));
        self.number += 1;
        if self.compacted.batches.contains(&number) {
            self.remade.push(number, content);
        }
        let known = self.known.get(&number);
        if known.is_some_and(|known| *known != content)
            || self.number == self.compacted.batches.end && self.remade.contradicts(&self.compacted)
        {
            let message = format!(
                "publisher '{}' has sent other events before: use the same options as before, or another name",
                self.publisher.name
            );
            return Err(Stop::Failed(Error::BadInput(message)));
        }
        let read = if known.is_some() || number < self.floor {
            Read::Known { bytes: payload.len() as u64 }
        } else {
            let stamp = Stamp { number, schema_set, low_watermark_ms, sent_at_ms, last };
            let header = stamp.header(self.job, &self.publisher, &payload);
            let lines = memchr::memchr_iter(b'\n', &payload).count() as u64;
            Read::Batch(Batch { header, payload, lines })
        };
        self.hand_over(read)
    }

    fn hand_over(&self, read: Read) -> Result<(), Stop> {
        self.sender.blocking_send(read).map_err(|_| Stop::Unwanted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What a maker hands over for these lines.
    fn reads(lines: &str, prepare: impl FnOnce(Maker) -> Maker) -> Vec<Read> {
        let (sender, mut reads) = mpsc::channel(64);
        let source = Source::Lines(Bytes::from(lines.to_owned()));
        let options = Options { publisher: "p".into(), backfill: false, disorder_ms: 0, source };
        let maker = prepare(Maker::new(JobId(1), Publisher::default(), sender));
        maker.run(&options, &plan(), None).unwrap();
        std::iter::from_fn(|| reads.blocking_recv()).collect()
    }

    fn plan() -> StreamPlan {
        let text = "name = 's'\n[stream]\nid = 'i'\ntime = 't'\n\
                    [[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['g']";
        StreamPlan::parse(text).unwrap()
    }

    fn batch(read: Read) -> Option<Batch> {
        if let Read::Batch(batch) = read { Some(batch) } else { None }
    }

    #[test]
    fn a_publisher_with_fewer_events_than_before_does_not_end() {
        // Batch 1 arrived, and batch 0 did not.
        let (known, newest) = (Known::from([(1, 7)]), Some(1));
        let reads = reads("", |maker| Maker { known, newest, ..maker });
        assert!(
            matches!(reads[..], [Read::Failed(cortado_sdk::Error::BadInput(_))]),
            "it sends its end"
        );
    }

    #[test]
    fn batches_name_the_set_of_their_generation_until_that_is_left() {
        // Two of seven batches were delivered by an earlier generation. Set 3 is in force meanwhile.
        let publisher = Publisher { schema_set: 1, skip: 2, ..Publisher::default() };
        let (set, left) = (Arc::new(AtomicU32::new(3)), Arc::default());
        let again = Again { from: 3, left: Arc::clone(&left) };
        let reads = reads(&"{}\n".repeat(6_500), |maker| Maker { publisher, set, again, ..maker });
        let headers = reads.into_iter().filter_map(batch).map(|batch| batch.header);
        let sent: Vec<_> =
            headers.map(|header| (header.number, header.stream.unwrap().schema_set)).collect();
        assert_eq!(sent, [(0, 1), (1, 1), (2, 1)]);
        assert_eq!(left.get(), Some(&5), "the next generation begins with the sixth one");
    }

    #[test]
    fn a_generation_after_sealed_ones_sends_only_what_does_not_count() {
        // Of 7 batches, the first generation sent 0, 2 and 3 successfully. The second one sent 1, 4, 5 and 6
        // under the numbers 0 to 3, and the first two of them successfully.
        let seal = |end: u64, void: &[u64]| (Seal { end, void: void.iter().copied().collect() }, 0);
        let before = vec![seal(4, &[1]), seal(2, &[])];
        let reads = reads(&"{}\n".repeat(6_500), |maker| Maker { before, ..maker });
        let sent = reads
            .into_iter()
            .map(|read| batch(read).map(|batch| (batch.header.number, batch.lines)));
        let sent: Vec<_> = sent.collect();
        let last = [Some((0, 1_000)), Some((1, 500)), Some((2, 0))];
        assert_eq!((&sent[..5], &sent[5..]), (&[None; 5][..], &last[..]));
    }

    #[test]
    fn a_dead_letter_moves_the_watermark_only_under_rules_1() {
        let lines =
            "{\"i\":\"a\",\"t\":\"1970-01-01T00:00:01Z\"}\n{\"t\":\"1970-01-01T00:00:09Z\"}";
        let low_ms = |schemas| {
            let first = reads(lines, |maker| Maker { schemas, ..maker }).remove(0);
            batch(first).unwrap().header.stream.unwrap().low_watermark_ms
        };
        let schemas = SchemaSet::compile(&plan(), &[], Rules::V2).unwrap();
        assert_eq!((low_ms(None), low_ms(Some(Arc::new(schemas)))), (9_000, 1_000));
    }
}
