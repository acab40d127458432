//! A delta under rules 1: the list of texts and the list of facts (postcard), then each line behind its length.

use bytes::Bytes;
use cortado_protocol::limits::EVENTS_PER_BATCH;
use serde::{Deserialize, Serialize};

use crate::event::{Fact, Facts};

fn put(delta: &mut Vec<u8>, value: &impl Serialize) {
    postcard::to_extend(value, delta).expect("facts have no unserializable type");
}

fn take<'a, T: Deserialize<'a>>(rest: &mut &'a [u8]) -> Option<T> {
    let (value, after) = postcard::take_from_bytes(rest).ok()?;
    *rest = after;
    Some(value)
}

/// The delta of these facts and of the lines they were read from.
pub(super) fn encode<'l>(all: &Facts<'_>, lines: impl Iterator<Item = &'l [u8]> + Clone) -> Bytes {
    /// About the bytes of a fact with a UUID.
    const FACT_BYTES: usize = 80;
    let room = lines.clone().map(|line| line.len() + FACT_BYTES);
    let room = room.chain(all.texts.iter().map(|text| text.len() + 1)).sum();
    let mut delta = Vec::with_capacity(room);
    put(&mut delta, &(&all.texts, all.facts.len()));
    for Fact { id, at_ms, content, position, keys, paths, .. } in &all.facts {
        let numbers = (&all.numbers[keys.clone()], &all.numbers[paths.clone()]);
        put(&mut delta, &(id, at_ms, content, position, numbers));
    }
    for line in lines {
        delta.extend_from_slice(&(line.len() as u32).to_le_bytes());
        delta.extend_from_slice(line);
    }
    delta.into()
}

/// The facts of a delta, and the lines that follow them.
pub(super) fn split(mut rest: &[u8]) -> Option<(Facts<'_>, &[u8])> {
    let (texts, count): (Vec<&str>, usize) = take(&mut rest)?;
    let room = count.min(EVENTS_PER_BATCH);
    let (mut facts, mut numbers) = (Vec::with_capacity(room), Vec::with_capacity(8 * room));
    for _ in 0..count {
        let (id, at_ms, content, position) = take(&mut rest)?;
        let mut list = || {
            let first = numbers.len();
            for _ in 0..take::<usize>(&mut rest)? {
                numbers.push(take::<u32>(&mut rest).filter(|text| (*text as usize) < texts.len())?);
            }
            Some(first..numbers.len())
        };
        let (keys, paths) = (list()?, list()?);
        facts.push(Fact { keys, paths, ..Fact::new(id, at_ms, content, position) });
    }
    Some((Facts { texts, facts, numbers }, rest))
}

/// Takes the next one of these lines.
pub(super) fn next_line<'l>(lines: &mut &'l [u8]) -> Option<&'l [u8]> {
    let (len, rest) = lines.split_first_chunk()?;
    let line;
    (line, *lines) = rest.split_at_checked(u32::from_le_bytes(*len) as usize)?;
    Some(line)
}
