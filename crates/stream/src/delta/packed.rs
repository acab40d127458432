//! A delta under rules 2: the facts and the lines, each compressed with zstd.
//!
//! Deduplication reads only the facts. The id is usually the part of an event that compresses worst, so it is stored
//! once: in the facts, with a hole in the line.

use bytes::Bytes;
use cortado_protocol::limits::{BATCH_BYTES, EVENTS_PER_BATCH};
use cortado_protocol::{content_hash, frame};
use serde::{Deserialize, Serialize};

use super::section::Section;
use super::zipped::Zipped;
use crate::compressed::Density;
use crate::event::{Fact, Facts};

/// The first byte. A delta of rules 1 begins with the number of its texts, and has at least one.
pub(crate) const MARK: u8 = 0;
/// Stands in a line for the longest part of the id. JSON has no such byte.
const HOLE: u8 = 0;
/// A shorter part stays in the line.
const HOLE_BYTES: usize = 6;

/// What follows the mark (postcard).
#[derive(Serialize, Deserialize)]
pub(crate) struct Packed {
    /// The ids, one behind the other. Few characters make them up, so they compress best alone.
    ids: Section,
    /// [`FactColumns`].
    facts: Zipped,
    /// The hash of each event's content, in eight bytes.
    contents: Bytes,
    /// Each line, with a line feed.
    lines: Section,
}

/// The other facts, column by column.
#[derive(Default, Serialize, Deserialize)]
struct FactColumns<'f> {
    #[serde(borrow)]
    texts: Vec<&'f str>,
    id_lens: Vec<u32>,
    /// These two have the difference to the event before.
    times: Vec<i64>,
    positions: Vec<u32>,
    /// For each event the count of its keys, their numbers, and the same of its paths.
    numbers: Vec<u32>,
}

/// The sections that have the facts, decompressed.
pub(super) struct Unpacked {
    ids: Bytes,
    facts: Bytes,
    contents: Bytes,
}

impl Packed {
    /// Compresses facts and the lines that they were read from. Also returns [`Packed::identity`].
    pub(crate) fn new<'l>(
        all: &Facts<'_>,
        lines: impl Iterator<Item = &'l [u8]> + Clone,
        density: Density,
    ) -> (Self, u64) {
        let mut columns = FactColumns { texts: all.texts.clone(), ..FactColumns::default() };
        let mut ids = Vec::with_capacity(all.facts.iter().map(|fact| fact.id.len()).sum());
        let mut contents = Vec::with_capacity(8 * all.facts.len());
        let mut text = Vec::with_capacity(lines.clone().map(|line| line.len() + 1).sum());
        let (mut at_ms, mut position) = (0, 0);
        for (fact, line) in all.facts.iter().zip(lines) {
            ids.extend_from_slice(fact.id.as_bytes());
            contents.extend_from_slice(&fact.content.to_le_bytes());
            columns.id_lens.push(fact.id.len() as u32);
            columns.times.push(fact.at_ms.wrapping_sub(at_ms));
            columns.positions.push(fact.position - position);
            (at_ms, position) = (fact.at_ms, fact.position);
            for list in [&fact.keys, &fact.paths] {
                columns.numbers.push(list.len() as u32);
                columns.numbers.extend_from_slice(&all.numbers[list.clone()]);
            }
            push_line(&mut text, line, fact.id);
        }
        let facts = frame::to_postcard(&columns);
        let identity = identity_of([&ids, &facts, &contents, &text]);
        // The dense form is for lines that fit a batch.
        let fits = ids.len() + facts.len() + contents.len() + text.len() <= BATCH_BYTES;
        let (ids, lines) = match density {
            Density::Dense if fits => {
                (Section::of_ids(ids.into(), &columns.id_lens), Section::of_lines(text.into()))
            }
            _ => (Section::of_rows(ids.into()), Section::of_rows(text.into())),
        };
        (Self { ids, facts: Zipped::new(facts), contents: contents.into(), lines }, identity)
    }

    /// Its bytes before compression.
    pub(super) fn plain_bytes(&self) -> usize {
        self.ids.len() + self.facts.len + self.contents.len() + self.lines.len()
    }

    /// A hash of the content before compression: a compressor does not promise equal bytes across versions.
    pub(super) fn identity(&self) -> Option<u64> {
        let Unpacked { ids, facts, contents } = self.unpack()?;
        Some(identity_of([&ids, &facts, &contents, &self.lines()?]))
    }

    pub(super) fn unpack(&self) -> Option<Unpacked> {
        let (ids, facts) = (self.ids.plain()?, self.facts.plain()?);
        Some(Unpacked { ids, facts, contents: self.contents.clone() })
    }

    /// The lines, for [`next_line`].
    pub(super) fn lines(&self) -> Option<Bytes> {
        self.lines.plain()
    }
}

impl Unpacked {
    pub(super) fn facts(&self) -> Option<Facts<'_>> {
        let FactColumns { texts, id_lens, times, positions, numbers } =
            postcard::from_bytes(&self.facts).ok()?;
        let (mut ids, contents) =
            (std::str::from_utf8(&self.ids).ok()?, self.contents.as_chunks().0);
        let mut facts = Vec::with_capacity(id_lens.len().min(EVENTS_PER_BATCH));
        let (mut at_ms, mut position, mut next) = (0_i64, 0_u32, 0);
        let mut list = || {
            let list = next + 1..next + 1 + *numbers.get(next)? as usize;
            next = list.end;
            let is_text = |text: &u32| (*text as usize) < texts.len();
            numbers.get(list.clone())?.iter().all(is_text).then_some(list)
        };
        for (at, len) in id_lens.iter().enumerate() {
            let id;
            (id, ids) = ids.split_at_checked(*len as usize)?;
            at_ms = at_ms.wrapping_add(*times.get(at)?);
            position = position.checked_add(*positions.get(at)?)?;
            let content = u64::from_le_bytes(*contents.get(at)?);
            let (keys, paths) = (list()?, list()?);
            facts.push(Fact { keys, paths, ..Fact::new(id, at_ms, content, position) });
        }
        Some(Facts { texts, facts, numbers })
    }
}

fn identity_of(sections: [&[u8]; 4]) -> u64 {
    content_hash(sections.map(|section| content_hash(section).to_le_bytes()).as_flattened())
}

/// What a hole stands for. The parts of a compound id have slashes between them.
fn longest_part(id: &str) -> &[u8] {
    id.split('/').max_by_key(|part| part.len()).unwrap_or(id).as_bytes()
}

fn push_line(to: &mut Vec<u8>, line: &[u8], id: &str) {
    let part = longest_part(id);
    // An id is a whole string or number, so it is looked for only where one may begin.
    let mut starts = memchr::memchr3_iter(b'"', b':', b'/', line).map(|at| at + 1);
    let is_there = |at: &usize| line.get(*at) == part.first() && line[*at..].starts_with(part);
    match (part.len() >= HOLE_BYTES).then(|| starts.find(is_there)).flatten() {
        Some(at) => {
            to.extend_from_slice(&line[..at]);
            to.push(HOLE);
            to.extend_from_slice(&line[at + part.len()..]);
        }
        None => to.extend_from_slice(line),
    }
    to.push(b'\n');
}

/// Takes the next one of these lines, which is that of the event with this id.
pub(super) fn next_line<'l: 'b, 'b>(
    lines: &mut &'l [u8],
    id: &str,
    buffer: &'b mut Vec<u8>,
) -> Option<&'b [u8]> {
    let (line, rest) = lines.split_at(memchr::memchr(b'\n', lines)?);
    *lines = &rest[1..];
    let Some(hole) = memchr::memchr(HOLE, line) else { return Some(line) };
    buffer.clear();
    for piece in [&line[..hole], longest_part(id), &line[hole + 1..]] {
        buffer.extend_from_slice(piece);
    }
    Some(buffer)
}
