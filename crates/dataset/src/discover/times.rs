//! Recognises dates and timestamps, and how they are written.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use cortado_engine::{TimeReader, Type, parse_date};

/// Spellings of days besides ISO 8601. With hyphens, three short numbers may be a bank code.
const DAYS: [&str; 20] = [
    "%d/%m/%Y",
    "%m/%d/%Y",
    "%d.%m.%Y",
    "%m.%d.%Y",
    "%d-%m-%Y",
    "%m-%d-%Y",
    "%Y-%m-%d",
    "%Y/%m/%d",
    "%d %b %Y",
    "%d-%b-%Y",
    "%d/%b/%Y",
    "%d %b %y",
    "%d-%b-%y",
    "%d/%b/%y",
    "%b %d, %Y",
    "%b %d %Y",
    "%d/%m/%y",
    "%m/%d/%y",
    "%y/%m/%d",
    SHORT_WITH_POINTS,
];
/// It must have two digits in each part, or versions would be days.
pub(super) const SHORT_WITH_POINTS: &str = "%d.%m.%y";
/// What may follow a day.
const CLOCKS: [&str; 7] =
    ["", " %H:%M", " %H:%M:%S", " %H:%M:%S.%f", " %H:%M:%S %z", " %I:%M %p", " %I:%M:%S %p"];
/// With the two of ISO 8601.
pub(super) const SPELLING_COUNT: usize = 2 + DAYS.len() * CLOCKS.len();
/// The length of `1/2/24`.
const SHORTEST: usize = 6;

/// A way to write dates or timestamps.
pub(super) struct Spelling {
    pub(super) ty: Type,
    /// The format for the plan; `None` for ISO 8601.
    pub(super) format: Option<String>,
    reader: TimeReader,
}

impl Spelling {
    /// How it writes the day, such as `%d/%m/%Y`.
    pub(super) fn day(&self) -> Option<&'static str> {
        DAYS.into_iter().find(|day| self.format.as_ref().is_some_and(|own| own.starts_with(day)))
    }

    fn reads(&self, value: &[u8]) -> bool {
        match (self.ty, &self.format) {
            (Type::Date, None) => parse_date(value).is_some(),
            (_, Some(format))
                if format.starts_with(SHORT_WITH_POINTS)
                    && !matches!(value.trim_ascii(), [_, _, b'.', _, _, b'.', ..]) =>
            {
                false
            }
            _ => value.len() >= SHORTEST && self.reader.unix_ms(value).is_some(),
        }
    }
}

/// The most usual first.
static SPELLINGS: LazyLock<Vec<Spelling>> = LazyLock::new(|| {
    let with_clocks = |day: &'static str| {
        let ty = |clock: &str| if clock.is_empty() { Type::Date } else { Type::Timestamp };
        CLOCKS.map(|clock| (ty(clock), Some(format!("{day}{clock}"))))
    };
    let all = [(Type::Date, None), (Type::Timestamp, None)].into_iter();
    let spelling = |(ty, format): (Type, Option<String>)| {
        Some(Spelling { ty, reader: TimeReader::new(format.as_deref(), None).ok()?, format })
    };
    all.chain(DAYS.into_iter().flat_map(with_clocks)).filter_map(spelling).collect()
});

/// Whether the spelling with this number reads a value.
pub(super) fn has_spelling(value: &[u8], number: usize) -> bool {
    SPELLINGS.get(number).is_some_and(|spelling| spelling.reads(value))
}

/// The spellings of values that have several, if no value can mean two times. Each is the only one for some value.
pub(super) fn find_mixed<'v>(
    mut values: impl Iterator<Item = &'v [u8]> + Clone,
) -> Option<Vec<&'static Spelling>> {
    let mut needed: Vec<&Spelling> = Vec::new();
    for value in values.clone() {
        if let [only] = find(std::iter::once(value))[..]
            && !needed.iter().any(|spelling| std::ptr::eq(*spelling, only))
        {
            needed.push(only);
        }
    }
    let has_first = |part| {
        needed
            .iter()
            .filter_map(|spelling| spelling.format.as_ref())
            .any(|format| format.starts_with(part) && format.contains("%m"))
    };
    let has_one_order = ["%d", "%m", "%y"].into_iter().filter(|part| has_first(*part)).count() <= 1;
    (has_one_order && values.all(|value| needed.iter().any(|spelling| spelling.reads(value))))
        .then_some(needed)
}

/// How the columns that leave no doubt about it write days.
pub(super) fn evident_days<'v, V: Iterator<Item = &'v [u8]> + Clone>(
    columns: impl Iterator<Item = V>,
) -> BTreeSet<&'static str> {
    let only = |values| match find(values)[..] {
        [only] => only.day(),
        _ => None,
    };
    columns.filter_map(only).collect()
}

/// The one of two spellings that other columns have.
pub(super) fn shown(
    both: [&'static Spelling; 2],
    days: &BTreeSet<&str>,
) -> Option<&'static Spelling> {
    let is_shown = |spelling: &&Spelling| spelling.day().is_some_and(|day| days.contains(day));
    match Vec::from_iter(both.into_iter().filter(is_shown))[..] {
        [shown] => Some(shown),
        _ => None,
    }
}

/// Whether a time says in which zone it is.
pub(super) fn has_offset(value: &[u8]) -> bool {
    let begins_clock = |pair: &[u8]| matches!(pair, [b'0'..=b'9', b':' | b'T']);
    let clock = value.windows(2).position(begins_clock).map_or(&[][..], |at| &value[at..]);
    let clock = clock.trim_ascii_end();
    clock.iter().any(|byte| b"+-Zz".contains(byte))
        || clock.ends_with(b"UTC")
        || clock.ends_with(b"GMT")
}

/// Whether a value is a date or a timestamp in any spelling.
pub(super) fn is_time(value: &[u8]) -> bool {
    SPELLINGS.iter().any(|spelling| spelling.reads(value))
}

/// The spellings that read all values: none, one, or two that differ in the order of their parts.
pub(super) fn find<'v>(values: impl Iterator<Item = &'v [u8]> + Clone) -> Vec<&'static Spelling> {
    let mut fitting =
        SPELLINGS.iter().filter(|spelling| values.clone().all(|value| spelling.reads(value)));
    match fitting.next() {
        Some(iso) if iso.format.is_none() => vec![iso],
        first => first.into_iter().chain(fitting.next()).collect(),
    }
}
