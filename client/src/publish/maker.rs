//! Makes batches that can be made again, on a thread of its own.

use std::sync::Arc;

use bytes::Bytes;
use cortado_protocol::Rules;
use cortado_protocol::stream::Publisher;
use cortado_sdk::publisher::{Events, Framer, Line, Watermark};
use cortado_sdk::repeatable::Numbering;
use cortado_sdk::upload::Read;
use cortado_stream::{SchemaSet, StreamPlan};
use tokio::sync::mpsc;

use super::options::{Options, Source};
use super::text::Text;
use crate::Error;

/// The lines and the bytes after which a batch of a file ends. Each of 64 slots gets enough events to compress them, and the
/// longest line still fits.
const BULK_BATCH: (usize, usize) = (4_000, 896 << 10);
/// The same for a stream with windows, and for a publisher that has begun before release 0.3.0.
const SMALL_BATCH: (usize, usize) = (1_000, 256 << 10);

/// Makes the batches of one generation.
pub(super) struct Maker {
    pub(super) numbering: Numbering,
    /// The schemas by which events must be valid to move the watermark; none under rules 1.
    pub(super) schemas: Option<Arc<SchemaSet>>,
    pub(super) sender: mpsc::Sender<Read>,
}

/// Why the maker stops before the end.
pub(super) enum Stop {
    /// The receiver needs no more batches.
    Unwanted,
    /// The next generation goes on.
    Left,
    /// An error.
    Failed(Error),
}

/// Cuts lines into batches, always at the same places.
struct Cutter {
    /// The lines and the bytes after which a batch ends.
    limits: (usize, usize),
    full: Vec<Events>,
    open: Events,
}

impl Cutter {
    fn of(publisher: &Publisher) -> Self {
        let limits = if publisher.is_bulk() { BULK_BATCH } else { SMALL_BATCH };
        Self { limits, full: Vec::new(), open: Events::default() }
    }

    fn push(&mut self, line: Line<'_>) {
        self.open.push(line);
        if self.open.len() >= self.limits.0 || self.open.payload().len() >= self.limits.1 {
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
        self.end(done);
        checked
    }

    /// Tells the receiver of a failure.
    pub(super) fn end(self, done: Result<(), Stop>) {
        if let Err(Stop::Failed(error)) = done {
            // Fails only if the receiver is gone.
            let _ = self.sender.blocking_send(Read::Failed(error));
        }
    }

    fn lines<'l>(
        &mut self,
        lines: impl Iterator<Item = Line<'l>>,
        watermark: &mut Watermark,
    ) -> Result<(), Stop> {
        let mut cutter = Cutter::of(self.numbering.publisher());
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
        let mut cutter = Cutter::of(self.numbering.publisher());
        while text.frame(framer, &mut |_, line| cutter.push(line)).map_err(Stop::Failed)? > 0 {
            self.send_full(&mut cutter, watermark)?;
        }
        self.send_rest(cutter, watermark)
    }

    fn send_full(&mut self, cutter: &mut Cutter, watermark: &mut Watermark) -> Result<(), Stop> {
        let sent_at_ms = self.numbering.publisher().opened_ms;
        for events in cutter.full.drain(..) {
            let low_ms = watermark.after(&events, sent_at_ms, self.schemas.as_deref());
            if self.numbering.counts_already() {
                self.hand_over(Read::Known { bytes: events.payload().len() as u64 })?;
            } else {
                self.send(events.into_payload().into(), low_ms, sent_at_ms)?;
            }
        }
        Ok(())
    }

    fn send_rest(&mut self, mut cutter: Cutter, watermark: &mut Watermark) -> Result<(), Stop> {
        cutter.cut();
        self.send_full(&mut cutter, watermark)?;
        self.last(self.numbering.publisher().opened_ms)
    }

    pub(super) fn last(&mut self, sent_at_ms: i64) -> Result<(), Stop> {
        let read = self.numbering.last(sent_at_ms);
        self.hand_over(read.map_err(Stop::Failed)?)
    }

    pub(super) fn send(
        &mut self,
        payload: Bytes,
        low_ms: i64,
        sent_at_ms: i64,
    ) -> Result<(), Stop> {
        let read = self.numbering.batch(payload, low_ms, sent_at_ms);
        self.hand_over(read.map_err(Stop::Failed)?.ok_or(Stop::Left)?)
    }

    pub(super) fn hand_over(&self, read: Read) -> Result<(), Stop> {
        self.sender.blocking_send(read).map_err(|_| Stop::Unwanted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dataset::Batch;

    /// What a maker hands over for these lines.
    fn reads(lines: &str, schemas: Option<Arc<SchemaSet>>) -> Vec<Read> {
        let (sender, mut reads) = mpsc::channel(64);
        let source = Source::Lines(Bytes::from(lines.to_owned()));
        let options = Options { publisher: "p".into(), backfill: false, disorder_ms: 0, source };
        let maker = Maker { numbering: Numbering::default(), schemas, sender };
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
    fn lines_are_cut_into_thousands_and_an_empty_batch_ends_them() {
        let batches = reads(&"{}\n".repeat(1_500), None).into_iter().filter_map(batch);
        let sent = Vec::from_iter(batches.map(|batch| (batch.header.number, batch.lines)));
        assert_eq!(sent, [(0, 1_000), (1, 500), (2, 0)]);
    }

    #[test]
    fn a_bulk_batch_keeps_the_limits_with_the_shortest_and_the_longest_lines() {
        use cortado_protocol::limits::{EVENT_BYTES, EVENTS_BATCH_BYTES};
        for (len, lines) in [(0, 4_000), (EVENT_BYTES + 1, 14)] {
            let (mut cutter, text) = (Cutter::of(&Publisher::default().bulk()), vec![b'x'; len]);
            (0..=lines).for_each(|_| cutter.push(Line { text: &text, claimed: None }));
            assert_eq!(Vec::from_iter(cutter.full.iter().map(Events::len)), [lines]);
        }
        const { assert!(BULK_BATCH.1 + EVENT_BYTES + 2 <= EVENTS_BATCH_BYTES) };
    }

    #[test]
    fn a_dead_letter_moves_the_watermark_only_under_rules_1() {
        let lines =
            "{\"i\":\"a\",\"t\":\"1970-01-01T00:00:01Z\"}\n{\"t\":\"1970-01-01T00:00:09Z\"}";
        let low_ms = |schemas| {
            let first = reads(lines, schemas).remove(0);
            batch(first).unwrap().header.stream.unwrap().low_watermark_ms
        };
        let schemas = SchemaSet::compile(&plan(), &[], Rules::V2).unwrap();
        assert_eq!((low_ms(None), low_ms(Some(Arc::new(schemas)))), (9_000, 1_000));
    }
}
