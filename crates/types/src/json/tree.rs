//! JSON as a tree, and its text.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use serde_json::value::RawValue;

use crate::item::{OBJECT_PARTS, PARTS};
use crate::numeric::Numeric;
use crate::steps;

/// Most arrays and objects within each other.
pub(super) const DEPTH: usize = 128;

#[derive(Clone, Debug)]
pub enum Json {
    Null,
    String(String),
    /// With the fractional digits that it shows at least.
    Number(Numeric, u8),
    Bool(bool),
    Array(Vec<Json>),
    Object(BTreeMap<Key, Json>),
}

/// The key of a member. As in PostgreSQL, shorter keys come first.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
pub struct Key(pub String);

impl Ord for Key {
    fn cmp(&self, other: &Self) -> Ordering {
        (self.0.len(), &self.0).cmp(&(other.0.len(), &other.0))
    }
}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Json {
    /// `None` if it is no JSON, is too deep or too large, or has a number that no numeric holds.
    pub fn parse(text: &[u8]) -> Option<Self> {
        (text.len() < PARTS / OBJECT_PARTS || parts_in(text) <= PARTS).then_some(())?;
        Self::of_raw(serde_json::from_slice(text).ok()?, DEPTH)
    }

    /// Only a raw value has the digits of a number.
    fn of_raw(raw: &RawValue, depth: usize) -> Option<Self> {
        let (text, below) = (raw.get(), |raw| Self::of_raw(raw, depth.checked_sub(1)?));
        // Each level reads the text of its children again.
        steps::take(text.len()).ok()?;
        Some(match text.as_bytes().first()? {
            b'n' => Self::Null,
            b't' | b'f' => Self::Bool(text == "true"),
            b'"' => Self::String(serde_json::from_str(text).ok()?),
            b'[' => Self::Array(
                serde_json::from_str::<Vec<_>>(text)
                    .ok()?
                    .into_iter()
                    .map(below)
                    .collect::<Option<_>>()?,
            ),
            b'{' => {
                let members = serde_json::from_str::<BTreeMap<_, _>>(text).ok()?.into_iter();
                Self::Object(
                    members.map(|(key, raw)| Some((key, below(raw)?))).collect::<Option<_>>()?,
                )
            }
            _ => {
                let (digits, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
                let fraction = digits.split_once('.').map_or(0, |(_, fraction)| fraction.len());
                let scale = (fraction as i64).saturating_sub(exponent.parse().ok()?);
                Self::Number(Numeric::parse(text.as_bytes()).ok()?, scale.clamp(0, 0x7f) as u8)
            }
        })
    }

    /// Appends its text on one line, or else on lines that are indented from this level on.
    pub fn write(&self, level: Option<usize>, out: &mut Vec<u8>) {
        match self {
            Self::Null => out.extend_from_slice(b"null"),
            Self::String(text) => write_string(text, out),
            Self::Number(number, scale) => number.write(*scale, out),
            Self::Bool(truth) => crate::bool_uuid::write_bool(*truth, out),
            Self::Array(items) => {
                write_all(b"[]", items.iter().map(|item| (None, item)), level, out)
            }
            Self::Object(members) => {
                write_all(b"{}", members.iter().map(|(key, item)| (Some(key), item)), level, out)
            }
        }
    }

    /// What `->>` gives: a string has no quotes, and `null` is null.
    pub fn into_text(self) -> Option<Vec<u8>> {
        let mut text = Vec::new();
        match self {
            Self::Null => return None,
            Self::String(own) => return Some(own.into_bytes()),
            other => other.write(None, &mut text),
        }
        Some(text)
    }

    pub fn is_scalar(&self) -> bool {
        !matches!(self, Self::Array(_) | Self::Object(_))
    }
}

/// About what [`Stored::parts`](super::Stored::parts) will give.
fn parts_in(text: &[u8]) -> usize {
    let (mut bytes, mut is_quoted, mut parts) = (text.iter(), false, 0);
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => drop(bytes.next()),
            b'"' => is_quoted = !is_quoted,
            b',' | b'[' if !is_quoted => parts += 1,
            b'{' if !is_quoted => parts += 1 + OBJECT_PARTS,
            _ => {}
        }
    }
    parts
}

fn write_string(text: &str, out: &mut Vec<u8>) {
    serde_json::to_writer(out, text).expect("a text serializes to memory");
}

fn write_all<'j>(
    [open, close]: &[u8; 2],
    children: impl Iterator<Item = (Option<&'j Key>, &'j Json)>,
    level: Option<usize>,
    out: &mut Vec<u8>,
) {
    let line = |level: Option<usize>| {
        level
            .into_iter()
            .flat_map(|level| std::iter::once(b'\n').chain(std::iter::repeat_n(b' ', 4 * level)))
    };
    let below = level.map(|level| level + 1);
    out.push(*open);
    for (at, (key, child)) in children.enumerate() {
        if at > 0 {
            out.extend_from_slice(if level.is_some() { b"," } else { b", " });
        }
        out.extend(line(below));
        if let Some(key) = key {
            write_string(&key.0, out);
            out.extend_from_slice(b": ");
        }
        child.write(below, out);
    }
    out.extend(line(level));
    out.push(*close);
}
