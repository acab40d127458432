//! Parts with dead letters, byte for byte as they were sent.

use bytes::Bytes;
use cortado_protocol::frame::{self, FrameError};
use cortado_protocol::stream::{LetterFilter, Place};
use serde::{Deserialize, Serialize};

use super::directory::{Holds, NewPart, PartInfo};
use crate::compressed::Compressed;

/// Bytes of letters after which a part ends. A reader of one letter decompresses them all.
const PART_BYTES: usize = 2 << 20;

/// A dead letter in a part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptLetter {
    /// Where it was sent.
    pub place: Place,
    /// It ages from this time, in milliseconds since the Unix epoch.
    pub(super) until_ms: i64,
    /// Why it is not counted.
    pub reason: String,
    /// Where in the event that reason is.
    pub path: String,
    /// The line.
    pub raw: Bytes,
}

/// Whether a filter names the letter with this place and line.
pub(super) fn names(filter: &LetterFilter, place: Place, line: &[u8]) -> bool {
    filter.ids.contains(&place) || filter.text.as_deref().is_some_and(|text| contains(line, text))
}

/// Whether some bytes have a text, as it is or within a string of their JSON.
pub(super) fn contains(json: &[u8], text: &str) -> bool {
    fn has(value: &serde_json::Value, text: &str) -> bool {
        match value {
            serde_json::Value::String(own) => own.contains(text),
            serde_json::Value::Array(all) => all.iter().any(|value| has(value, text)),
            serde_json::Value::Object(all) => {
                all.iter().any(|(key, value)| key.contains(text) || has(value, text))
            }
            _ => false,
        }
    }
    memchr::memmem::find(json, text.as_bytes()).is_some()
        || json.contains(&b'\\')
            && serde_json::from_slice(json).is_ok_and(|value| has(&value, text))
}

/// The letters of a part.
pub struct Letters(pub Vec<KeptLetter>);

impl Letters {
    /// Reads the meta slot of a part.
    ///
    /// # Errors
    /// If it has no letters.
    pub fn decode(delta: &[u8]) -> Result<Self, FrameError> {
        frame::from_postcard::<Compressed>(delta)?.value().map(Self)
    }

    pub(super) fn parts_of(mut all: Vec<KeptLetter>) -> Vec<NewPart> {
        all.sort_by_key(|letter| letter.place);
        let mut bytes = 0;
        let groups = all.split_inclusive(|letter| {
            bytes = bytes % PART_BYTES + letter.raw.len() + letter.reason.len();
            bytes >= PART_BYTES
        });
        groups.map(part_of).collect()
    }
}

fn part_of(letters: &[KeptLetter]) -> NewPart {
    let generations = letters.iter().filter_map(|letter| letter.place.edge.generation());
    let batches = letters.iter().map(|letter| letter.place.batch);
    let holds = Holds::Letters {
        letters: letters.len() as u64,
        generations: generations.clone().min().unwrap_or(0)..=generations.max().unwrap_or(0),
        batches: batches.clone().min().unwrap_or(0)..=batches.max().unwrap_or(0),
    };
    let until_ms = letters.iter().map(|letter| letter.until_ms).fold(i64::MIN, i64::max);
    let bytes = letters.iter().map(|letter| letter.raw.len() as u64 + 1).sum();
    NewPart::of_meta(PartInfo { until_ms, bytes, holds }, &letters)
}
