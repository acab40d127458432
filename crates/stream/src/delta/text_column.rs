//! A list of texts that are alike, in few bytes. Like stands beside like here, so the fastest level of zstd gets more than the
//! slowest gets of rows. A random UUID takes its 16 bytes, without a rule that knows UUIDs.

use bytes::Bytes;
use cortado_protocol::frame;
use hashbrown::HashMap;
use serde::{Deserialize, Serialize};

use super::zipped::Zipped;

/// The codes of a text that is new, and of one that the row before has. Other codes count the earlier texts from here on.
const NEW: u16 = 0;
const SAME: u16 = 1;
const KNOWN: u16 = 2;
/// With a larger alphabet, rows are tried, too: such texts may have words, which planes tear apart.
const SMALL_ALPHABET: usize = 24;
/// Most texts without a byte.
const EMPTY_TEXTS: usize = 1 << 16;

#[derive(Serialize, Deserialize)]
pub(super) struct TextColumn {
    /// All texts; with codes, the different ones.
    texts: Stems,
    /// The low and the high byte of each row's code.
    codes: Option<[Zipped; 2]>,
}

/// Texts without the beginning and the end that all of them share.
#[derive(Serialize, Deserialize)]
struct Stems {
    count: u32,
    shared: [Bytes; 2],
    lens: Lens,
    /// With it, the n-th *plane* of the bytes has the n-th last byte of each text.
    has_planes: bool,
    bytes: Zipped,
}

#[derive(Serialize, Deserialize)]
enum Lens {
    Equal(u32),
    Own(Zipped),
}

impl TextColumn {
    pub(super) fn of(texts: &[&[u8]]) -> Self {
        match coded(texts) {
            Some((different, codes)) if different.len() > 1 => {
                let half = |at| Bytes::from_iter(codes.iter().map(|code| code.to_le_bytes()[at]));
                Self {
                    texts: Stems::of(&different),
                    codes: Some([0, 1].map(half).map(Zipped::new)),
                }
            }
            _ => Self { texts: Stems::of(texts), codes: None },
        }
    }

    /// The texts, one behind the other; `None` if they have more than so many bytes.
    pub(super) fn restore(&self, most: usize) -> Option<Vec<u8>> {
        let (all, lens) = self.texts.restore(most)?;
        let Some([low, high]) = &self.codes else { return Some(all) };
        let (mut rest, mut lens, mut known) = (&all[..], lens.into_iter(), Vec::new());
        let (mut rows, mut text) = (Vec::new(), &[][..]);
        for (low, high) in low.plain()?.iter().zip(high.plain()?.iter()) {
            match u16::from_le_bytes([*low, *high]) {
                NEW => {
                    text = rest.split_off(..lens.next()? as usize)?;
                    known.push(text);
                }
                SAME => {}
                code => text = known.get(usize::from(code - KNOWN))?,
            }
            (rows.len() + text.len() <= most).then(|| rows.extend_from_slice(text))?;
        }
        Some(rows)
    }
}

/// The different texts and the code of each row, unless most rows have their own text.
fn coded<'t>(texts: &[&'t [u8]]) -> Option<(Vec<&'t [u8]>, Vec<u16>)> {
    let (mut different, mut numbers, mut last) = (Vec::new(), HashMap::new(), None);
    let code = |(row, text): (usize, &&'t [u8])| {
        if last.replace(*text) == Some(*text) {
            return Some(SAME);
        }
        let next = u16::try_from(different.len()).ok()?.checked_add(KNOWN)?;
        match *numbers.entry(*text).or_insert(next) {
            known if known < next => Some(known),
            // The search ends early if nothing repeats.
            _ if different.len() > (texts.len() / 2).min(128 + row - row / 16) => None,
            _ => {
                different.push(*text);
                Some(NEW)
            }
        }
    };
    let codes = texts.iter().enumerate().map(code).collect::<Option<_>>()?;
    Some((different, codes))
}

impl Stems {
    fn of(texts: &[&[u8]]) -> Self {
        let first = texts.first().copied().unwrap_or_default();
        let start = texts.iter().fold(first, |start, text| match text.starts_with(start) {
            true => start,
            false => &start[..start.iter().zip(*text).take_while(|(a, b)| a == b).count()],
        });
        let rests = texts.iter().map(|text| &text[start.len()..]);
        let end = rests.clone().fold(&first[start.len()..], |end, text| {
            let pairs = end.iter().rev().zip(text.iter().rev());
            &end[end.len() - pairs.take_while(|(a, b)| a == b).count()..]
        });
        let (mut rows, mut lens) = (Vec::new(), Vec::with_capacity(texts.len()));
        for stem in rests.map(|text| &text[..text.len() - end.len()]) {
            rows.extend_from_slice(stem);
            lens.push(stem.len() as u32);
        }
        let (mut planes, mut occurs) = (vec![0; rows.len()], [false; 256]);
        for_each_byte(&lens, |in_rows, in_planes| planes[in_planes] = rows[in_rows]);
        rows.iter().for_each(|byte| occurs[usize::from(*byte)] = true);
        let planes = Zipped::new(planes.into());
        let may_have_words = occurs.iter().filter(|occurs| **occurs).count() > SMALL_ALPHABET;
        let rows = may_have_words.then(|| Zipped::new(rows.into()));
        let rows = rows.filter(|rows| rows.stored.len() < planes.stored.len());
        Self {
            count: texts.len() as u32,
            shared: [start, end].map(Bytes::copy_from_slice),
            lens: match lens.first() {
                Some(first) if lens.iter().all(|len| len == first) => Lens::Equal(*first),
                _ => Lens::Own(Zipped::new(frame::to_postcard(&lens))),
            },
            has_planes: rows.is_none(),
            bytes: rows.unwrap_or(planes),
        }
    }

    /// The whole texts and their lengths.
    fn restore(&self, most: usize) -> Option<(Vec<u8>, Vec<u32>)> {
        let (count, [start, end]) = (self.count as usize, &self.shared);
        let shared = start.len() + end.len();
        let bytes = count.checked_mul(shared)?.checked_add(self.bytes.len)?;
        (bytes <= most && count <= bytes + EMPTY_TEXTS).then_some(())?;
        let mut lens: Vec<u32> = match &self.lens {
            Lens::Equal(len) => vec![*len; count],
            Lens::Own(lens) => frame::from_postcard(&lens.plain()?).ok()?,
        };
        let (mut stems, sum) = (self.bytes.plain()?, lens.iter().map(|len| *len as usize).sum());
        ((lens.len(), stems.len()) == (count, sum)).then_some(())?;
        if self.has_planes {
            let mut rows = vec![0; stems.len()];
            for_each_byte(&lens, |in_rows, in_planes| rows[in_rows] = stems[in_planes]);
            stems = rows.into();
        }
        let (mut all, mut rest) = (Vec::with_capacity(bytes), &stems[..]);
        for len in &mut lens {
            all.extend_from_slice(start);
            all.extend_from_slice(rest.split_off(..*len as usize)?);
            all.extend_from_slice(end);
            *len += shared as u32;
        }
        Some((all, lens))
    }
}

/// Visits the two places of each byte of some texts.
fn for_each_byte(lens: &[u32], mut visit: impl FnMut(usize, usize)) {
    // First the number of texts with each length, and then the next place in each plane.
    let mut next = vec![0_u32; lens.iter().max().map_or(0, |most| *most as usize + 1)];
    lens.iter().for_each(|len| next[*len as usize] += 1);
    let (mut longer, mut start) = (lens.len() as u32, 0);
    for place in &mut next {
        longer -= std::mem::replace(place, start);
        start += longer;
    }
    let mut end = 0;
    for len in lens.iter().map(|len| *len as usize) {
        end += len;
        for (place, in_rows) in next.iter_mut().zip((end - len..end).rev()) {
            visit(in_rows, *place as usize);
            *place += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::wide_hash;

    use super::*;

    /// The bits that each of 2,000 texts takes, which are made of random numbers.
    fn bits(text: impl Fn(u128) -> String) -> usize {
        let texts = Vec::from_iter((0..2_000_u32).map(|row| text(wide_hash(&row.to_le_bytes()))));
        let column = TextColumn::of(&Vec::from_iter(texts.iter().map(String::as_bytes)));
        assert_eq!(column.restore(usize::MAX).unwrap(), texts.concat().as_bytes());
        8 * frame::to_postcard(&column).len() / texts.len()
    }

    #[test]
    fn random_texts_take_little_more_than_their_information() {
        let uuid = |random: u128| {
            let mut uuid = format!("{random:032x}");
            [20, 16, 12, 8].into_iter().for_each(|at| uuid.insert(at, '-'));
            format!("{}/{uuid}", ["eu", "gateway"][random as usize % 2])
        };
        let sizes = [
            bits(|_| "the same".to_owned()),
            bits(|random| ["tiny", "small", "medium", "large"][random as usize % 4].to_owned()),
            bits(|random| format!("\"tokens\":{},", random % 8_192)),
            bits(|random| uuid(wide_hash(&[(random % 64) as u8]))),
            bits(uuid),
        ];
        let most = [0, 3, 15, 11, 137];
        assert!(sizes.iter().zip(most).all(|(size, most)| *size <= most), "{sizes:?}");
    }
}
