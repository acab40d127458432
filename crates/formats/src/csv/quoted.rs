//! Finds delimiters and line breaks in a text with quoted fields, a block of bytes at a time.
//!
//! Whether a byte stands within quotes is the parity of the quotes before it; the parities of a block are
//! found at once (Langdale and Lemire, "Parsing Gigabytes of JSON per Second", VLDB Journal 2019). That holds only
//! while each quote opens a field, closes one, or is doubled. Of a text with any other quote nothing is found,
//! and it is scanned byte by byte.

use memchr::memchr;

use super::Dialect;
use super::separators::{BLOCK, Masks, mask};

/// The separators of a text outside quotes.
pub(crate) struct Quoted {
    /// Like those of [`super::separators`].
    pub(crate) places: Vec<u32>,
    /// Whether there may be doubled quotes.
    pub(crate) doubled: bool,
}

impl Quoted {
    /// `None` if the text has to be scanned byte by byte. It must have less than 2 GiB.
    pub(crate) fn find(text: &[u8], dialect: &Dialect) -> Option<Self> {
        let mut quotes = Quotes::of(dialect)?;
        let mut places = Vec::with_capacity(text.len() / 8 + BLOCK);
        quotes.walk(text, |masks, base| masks.append_to(&mut places, base as u32))?;
        (quotes.inside == 0).then_some(Self { places, doubled: quotes.doubled })
    }

    /// The content of a field whose text has such a quote first and last; a doubled quote in it becomes one in
    /// `side`, whose first byte has the position `base`.
    pub(crate) fn content(
        &self,
        text: &[u8],
        (start, end): (u32, u32),
        (base, side): (usize, &mut Vec<u8>),
    ) -> (u32, u32) {
        let inner = &text[start as usize + 1..end as usize - 1];
        let quote = text[start as usize];
        if !self.doubled || memchr(quote, inner).is_none() {
            return (start + 1, end - 1);
        }
        let from = base + side.len();
        let mut rest = inner;
        while let Some(at) = memchr(quote, rest) {
            side.extend_from_slice(&rest[..=at]);
            rest = rest.get(at + 2..).unwrap_or_default();
        }
        side.extend_from_slice(rest);
        (from as u32, (base + side.len()) as u32)
    }
}

/// The end of the last record that is whole in the first bytes of a text, and whether these end within quotes.
/// `None` if they have to be scanned byte by byte.
pub(super) fn whole_records(text: &[u8], dialect: &Dialect) -> Option<(usize, bool)> {
    let mut quotes = Quotes::of(dialect)?;
    let mut end = 0;
    quotes.walk(text, |masks, base| {
        if masks.breaks != 0 {
            end = base + BLOCK - masks.breaks.leading_zeros() as usize;
        }
    })?;
    Some((end, quotes.inside != 0))
}

/// What is known of the quotes before a block. All but `doubled` are masks: of all bits, or of the first one.
struct Quotes {
    delimiter: u8,
    quote: u8,
    /// The block begins within quotes.
    inside: u64,
    /// A quote at its first byte opens a field.
    opens: u64,
    /// Its first byte follows a closing quote.
    closed: u64,
    /// Its first byte follows a closing quote and a carriage return.
    returned: u64,
    doubled: bool,
}

impl Quotes {
    /// `None` if other bytes than separators and quotes have a meaning in the dialect.
    fn of(dialect: &Dialect) -> Option<Self> {
        let Dialect { delimiter, quote, escape, comment, trim, .. } = *dialect;
        let quote = quote.filter(|_| escape.is_none() && comment.is_none() && !trim)?;
        let (inside, opens, closed, returned) = (0, 1, 0, 0);
        Some(Self { delimiter, quote, inside, opens, closed, returned, doubled: false })
    }

    /// Visits the separators of each block, and where it starts; `None` if a quote is an unusual one.
    fn walk(&mut self, text: &[u8], mut visit: impl FnMut(Masks, usize)) -> Option<()> {
        let (blocks, rest) = text.as_chunks::<BLOCK>();
        let mut base = 0;
        for block in blocks {
            visit(self.block(block, u64::MAX)?, base);
            base += BLOCK;
        }
        if !rest.is_empty() {
            let mut block = [0; BLOCK];
            block[..rest.len()].copy_from_slice(rest);
            visit(self.block(&block, (1 << rest.len()) - 1)?, base);
        }
        Some(())
    }

    /// The separators of a block outside quotes. Bytes that are not `valid` are behind the end of the text.
    #[inline]
    fn block(&mut self, block: &[u8; BLOCK], valid: u64) -> Option<Masks> {
        let Masks { separators, breaks } = Masks::new(block, self.delimiter);
        let quotes = mask(block, self.quote);
        let inside = parities(quotes) ^ self.inside;
        self.inside = if inside >> (BLOCK - 1) == 1 { u64::MAX } else { 0 };
        let (opening, closing) = (quotes & inside, quotes & !inside);
        let outside = separators & !inside;
        let opens = after(outside | closing, &mut self.opens);
        let closed = after(closing, &mut self.closed);
        let returned = after(closed & mask(block, b'\r'), &mut self.returned);
        let ends = separators | quotes | mask(block, b'\r');
        let unusual = (opening & !opens) | (closed & !ends) | (returned & !breaks);
        self.doubled |= closed & quotes != 0;
        (unusual & valid == 0).then_some(Masks { separators: outside, breaks: breaks & !inside })
    }
}

/// For each bit, whether there is an odd number of ones up to it.
fn parities(mut bits: u64) -> u64 {
    for shift in [1, 2, 4, 8, 16, 32] {
        bits ^= bits << shift;
    }
    bits
}

/// The bits behind those of a mask, with the one that the block before has left.
fn after(mask: u64, left: &mut u64) -> u64 {
    let shifted = mask << 1 | *left;
    *left = mask >> (BLOCK - 1);
    shifted
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::csv::{Scan, scan_record};

    /// Texts of fields that are mostly written as they should be, in lines of a few fields.
    fn texts() -> impl Strategy<Value = Vec<u8>> {
        let field = prop_oneof![
            6 => "[ab]{0,9}",
            6 => "\"([ab,\n\r]|\"\"){0,9}\"",
            1 => "[ab\",\r]{0,4}",
        ];
        let end = prop_oneof![6 => Just(","), 2 => Just("\n"), 1 => Just("\r\n"), 1 => Just("\r")];
        let parts = prop::collection::vec((field, end), 0..40);
        parts.prop_map(|parts| {
            parts.into_iter().flat_map(|(field, end)| (field + end).into_bytes()).collect()
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 3_000, ..ProptestConfig::default() })]

        #[test]
        fn what_is_found_is_what_a_scan_finds(text in texts(), cut in 0_usize..200) {
            let text = &text[..text.len() - cut.min(text.len())];
            let dialect = Dialect::default();
            let (mut contents, mut ends, mut at, mut open) = (Vec::new(), vec![0], 0, false);
            while at < text.len() {
                let mut side = Vec::new();
                let scan = scan_record(text, at, &dialect, |field| {
                    side.clear();
                    match field.plain() {
                        Some((start, end)) => side.extend_from_slice(&text[start..end]),
                        None => field.unescape(text, &dialect, &mut side),
                    }
                    contents.push(side.clone());
                });
                match scan {
                    Scan::Record(next) => (ends.push(next), at = next).1,
                    Scan::TextEnd => at = text.len(),
                    Scan::Open => (open = true, at = text.len()).1,
                    Scan::Malformed(_) => {
                        prop_assert!(whole_records(text, &dialect).is_none() && Quoted::find(text, &dialect).is_none());
                        return Ok(());
                    }
                }
            }
            if let Some(found) = whole_records(text, &dialect) {
                prop_assert_eq!(found, (ends[ends.len() - 1], open));
            }
            if let Some(quoted) = Quoted::find(text, &dialect) {
                prop_assert!(!open);
                let (mut found, mut start, mut side) = (Vec::new(), 0, Vec::new());
                let last = (text.last().is_some_and(|byte| *byte != b'\n')).then_some(text.len() as u32 | 1 << 31);
                for place in quoted.places.iter().copied().chain(last) {
                    let (mut end, breaks) = (place & !(1 << 31), place >> 31 == 1);
                    if breaks && end > start && text[end as usize - 1] == b'\r' {
                        end -= 1;
                    }
                    let is_quoted = end > start && text[start as usize] == b'"';
                    let span = match is_quoted {
                        true => quoted.content(text, (start, end), (text.len(), &mut side)),
                        false => (start, end),
                    };
                    let all = [text, &side].concat();
                    found.push(all[span.0 as usize..span.1 as usize].to_vec());
                    start = (place & !(1 << 31)) + 1;
                }
                prop_assert_eq!(found, contents);
            }
        }
    }

    #[test]
    fn texts_of_quoted_fields_are_not_scanned_byte_by_byte() {
        let line = "\"a,b\",\"say \"\"hi\"\"\",\"\",c\r\n";
        let quoted = Quoted::find(line.repeat(50).as_bytes(), &Dialect::default()).unwrap();
        assert_eq!((quoted.places.len(), quoted.doubled), (200, true));
        for unusual in ["a\"b,c\n", "\"a\"b,c\n", "\"a\"\rb\n", "\"a"] {
            assert!(Quoted::find(unusual.as_bytes(), &Dialect::default()).is_none(), "{unusual}");
        }
    }
}
