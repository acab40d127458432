//! Groups the rows of a batch. Keys are compared in place; nothing is encoded per row. Mapping
//! calls it.

use cortado_protocol::content_hash;
use cortado_types::batch::{Column, Texts, VALUE, Values, gather};
use hashbrown::HashTable;
use hashbrown::hash_table::Entry;

/// Combinations of keys that are grouped without hashing, for each row.
const PLACES: i64 = 8;
/// The last byte of a null among short texts, where these have their lengths.
const NO_TEXT: u64 = 0xff << 56;
/// So many rows tell whether a search for runs pays.
const SAMPLE: usize = 128;
/// Runs of so many rows are found sooner than the groups of short keys.
const LONG_RUN: usize = 8;
/// The size of a table of spans. The spans of a dictionary below 255 bytes never collide in it.
const SPANS: usize = 512;
/// Marks a place without a group.
const NONE: u32 = u32::MAX;

/// The groups of some rows.
pub struct Groups {
    /// The group of each row, in the order of `rows`.
    pub of_row: Vec<u32>,
    /// The first row of each group.
    pub first_row: Vec<u32>,
}

/// Groups `rows` by the key columns, in the order of first appearance.
pub fn group_rows(rows: &[u32], keys: &[&Column], texts: Texts<'_>) -> Groups {
    if keys.is_empty() {
        return Groups {
            of_row: vec![0; rows.len()],
            first_row: rows.iter().take(1).copied().collect(),
        };
    }
    let numbers: Option<Vec<_>> = keys.iter().map(|key| plain_numbers(key, rows)).collect();
    if let Some(groups) = numbers.as_ref().and_then(|numbers| by_place(rows, numbers)) {
        return groups;
    }
    let by_runs = |rows_per_run| {
        let runs = runs(rows, keys, rows_per_run)?;
        Some(runs.merged(|rows| group_rows(rows, keys, texts)))
    };
    if let Some(groups) = by_runs(LONG_RUN) {
        return groups;
    }
    let by_values = |rows: &[u32]| {
        let equal = |a, b| keys.iter().all(|key| equal_values(key, a, b, texts));
        by_hash(rows, &hash_rows(rows, keys, texts), equal)
    };
    if let Some(groups) = by_few_codes(rows, keys) {
        return groups.merged(by_values);
    }
    let widths: Option<Vec<_>> = keys.iter().map(|key| words_of(key, rows)).collect();
    let widths = widths.unwrap_or_default();
    match widths.iter().sum::<usize>() {
        1 => return by_words::<1>(rows, keys, &widths, texts),
        2 => return by_words::<2>(rows, keys, &widths, texts),
        _ => {}
    }
    if let Some(groups) = by_runs(2) {
        return groups;
    }
    if let Some(numbers) = numbers {
        return by_hash(rows, &hash_rows(rows, keys, texts), |a, b| {
            numbers.iter().all(|values| values[a as usize] == values[b as usize])
        });
    }
    match by_codes(rows, keys) {
        Some(groups) => groups.merged(by_values),
        None => by_values(rows),
    }
}

impl Groups {
    /// Puts those groups together whose first rows `group` puts together.
    fn merged(self, group: impl FnOnce(&[u32]) -> Self) -> Self {
        let Self { of_row, first_row } = group(&self.first_row);
        Self { of_row: gather(&of_row, &self.of_row), first_row }
    }
}

/// Where the text of a row lies. A row without one gets a span of its state, which ends before its start.
#[inline]
fn span_or_state(key: &Column, spans: &[(u32, u32)], row: usize) -> (u32, u32) {
    match key.state(row) {
        VALUE => spans[row],
        state => (u32::MAX - u32::from(state), 0),
    }
}

/// Groups by texts that lie at few places, as those of a small dictionary do. Equal texts may still be in several groups. `None` unless
/// all keys are such texts.
fn by_few_codes(rows: &[u32], keys: &[&Column]) -> Option<Groups> {
    if rows.len() < SPANS || keys.iter().any(|key| !matches!(key.values, Values::Texts(_))) {
        return None;
    }
    let (mut places, mut possible) = (vec![0; rows.len()], 1);
    for key in keys {
        let Values::Texts(spans) = &key.values else { return None };
        // The span and the code at each place. No text ends before its start.
        let (mut known, mut count) = ([((1, 0), 0); SPANS], 0);
        for (place, row) in places.iter_mut().zip(rows.iter().map(|row| *row as usize)) {
            let span = span_or_state(key, spans, row);
            let (own, code) = &mut known[span.0.wrapping_add(span.1) as usize % SPANS];
            if *own != span {
                if *own != (1, 0) || (count + 1) * possible > rows.len() / 4 {
                    return None;
                }
                (*own, *code) = (span, (count * possible) as u32);
                count += 1;
            }
            *place += *code;
        }
        possible *= count;
    }
    Some(of_places(rows, places, possible))
}

/// Groups by the places of texts, which stand for their codes in a dictionary or their rows in a join. Equal texts may still be
/// in several groups. `None` unless all keys are numbers without nulls, or texts whose places seem to repeat.
fn by_codes(rows: &[u32], keys: &[&Column]) -> Option<Groups> {
    let sample = &rows[..rows.len().min(SAMPLE)];
    let has_codes = |key: &&Column| match &key.values {
        // Texts that were stored one by one ascend.
        Values::Texts(spans) => {
            sample.windows(2).any(|pair| spans[pair[1] as usize].0 < spans[pair[0] as usize].1)
        }
        _ => plain_numbers(key, rows).is_some(),
    };
    if !keys.iter().all(has_codes) {
        return None;
    }
    let codes = |key: &&Column| {
        let rows = rows.iter().map(|row| *row as usize);
        let codes = match &key.values {
            Values::Texts(spans) => Vec::from_iter(rows.map(|row| {
                let (start, end) = span_or_state(key, spans, row);
                (u64::from(start) << 32 | u64::from(end)).cast_signed()
            })),
            Values::Numbers(values) => rows.map(|row| values[row]).collect(),
            Values::Wide(_) => unreachable!("they have no codes"),
        };
        Column { values: Values::Numbers(codes), states: Vec::new() }
    };
    let (codes, places) =
        (Vec::from_iter(keys.iter().map(codes)), Vec::from_iter(0..rows.len() as u32));
    let Groups { of_row, first_row } =
        group_rows(&places, &Vec::from_iter(&codes), Texts { payload: &[], side: &[] });
    Some(Groups { of_row, first_row: gather(rows, &first_row) })
}

/// The runs of rows that have the same numbers and the same places of texts, as behind a join or in a view; `None` unless
/// they have so many rows on average.
fn runs(rows: &[u32], keys: &[&Column], rows_per_run: usize) -> Option<Groups> {
    fn mark<T: PartialEq>(values: &[T], rows: &[u32], begins: &mut [u32]) {
        for ((begins, before), row) in begins[1..].iter_mut().zip(rows).zip(&rows[1..]) {
            *begins |= u32::from(values[*before as usize] != values[*row as usize]);
        }
    }
    let beginnings = |rows: &[u32]| {
        let mut begins = vec![0; rows.len()];
        *begins.first_mut()? = 1;
        for key in keys {
            match &key.values {
                Values::Numbers(values) => mark(values, rows, &mut begins),
                Values::Wide(values) => mark(values, rows, &mut begins),
                Values::Texts(spans) => mark(spans, rows, &mut begins),
            }
            if !key.states.is_empty() {
                mark(&key.states, rows, &mut begins);
            }
        }
        (begins.iter().sum::<u32>() as usize <= rows.len() / rows_per_run).then_some(begins)
    };
    beginnings(&rows[..rows.len().min(SAMPLE)])?;
    let (mut of_row, mut first_row) = (beginnings(rows)?, Vec::new());
    for (run, row) in of_row.iter_mut().zip(rows) {
        first_row.extend((*run == 1).then_some(row));
        *run = first_row.len() as u32 - 1;
    }
    Some(Groups { of_row, first_row })
}

/// The numbers of a key column, if it has one in each of these rows.
fn plain_numbers<'a>(key: &'a Column, rows: &[u32]) -> Option<&'a [i64]> {
    let Values::Numbers(values) = &key.values else { return None };
    let plain = key.states.is_empty() || rows.iter().all(|row| key.state(*row as usize) == VALUE);
    plain.then_some(values)
}

/// Groups by keys with few possible values, such as months and stores: an array has a place for
/// each combination of values. `None` if there are too many combinations.
fn by_place(rows: &[u32], keys: &[&[i64]]) -> Option<Groups> {
    let mut possible = 1;
    let mut ranges = Vec::with_capacity(keys.len());
    for values in keys {
        let of_rows = rows.iter().map(|row| (values[*row as usize], values[*row as usize]));
        let (least, most) = of_rows.reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)))?;
        let count = most.checked_sub(least)?.checked_add(1)?;
        possible = count
            .checked_mul(possible)
            .filter(|possible| *possible <= PLACES * rows.len() as i64)?;
        ranges.push((values, least, count as u32));
    }
    let mut places = vec![0u32; rows.len()];
    for (values, least, count) in ranges {
        for (place, row) in places.iter_mut().zip(rows) {
            *place = *place * count + (values[*row as usize] - least) as u32;
        }
    }
    Some(of_places(rows, places, possible as usize))
}

/// Groups by the place of each row among so many.
fn of_places(rows: &[u32], places: Vec<u32>, possible: usize) -> Groups {
    let mut of_place = vec![NONE; possible];
    let (mut first_row, mut groups) = (vec![0; rows.len()], 0);
    let mut of_row = places;
    for (place, row) in of_row.iter_mut().zip(rows) {
        // Every row is written and kept only if its group is new: a branch could not be predicted.
        let group = &mut of_place[*place as usize];
        let is_new = *group == NONE;
        first_row[groups as usize] = *row;
        *group = groups.min(*group);
        groups += u32::from(is_new);
        *place = *group;
    }
    first_row.truncate(groups as usize);
    Groups { of_row, first_row }
}

/// The number of words that hold each value of a key column in these rows; `None` if two are too few.
fn words_of(key: &Column, rows: &[u32]) -> Option<usize> {
    let Values::Texts(spans) = &key.values else { return plain_numbers(key, rows).map(|_| 1) };
    let lengths = rows.iter().map(|row| spans[*row as usize]).map(|(start, end)| end - start);
    Some(lengths.max()? as usize / 8 + 1).filter(|words| *words <= 2)
}

/// Groups by keys that fit `N` words together; `widths` has the words of each column.
#[inline(never)]
fn by_words<const N: usize>(
    rows: &[u32],
    keys: &[&Column],
    widths: &[usize],
    texts: Texts<'_>,
) -> Groups {
    // In a small dictionary, many texts are too near its end for one read of two words.
    let is_small = texts.payload.len() + texts.side.len() < rows.len();
    let padded = is_small.then(|| [texts.payload, texts.side, &[0; 16]].concat());
    let texts = padded.as_deref().map_or(texts, |payload| Texts { payload, side: &[] });
    let mut words = vec![[0; N]; rows.len()];
    let mut at = 0;
    for (key, width) in keys.iter().zip(widths) {
        let last = at + width - 1;
        let all = words.iter_mut().zip(rows.iter().map(|row| *row as usize));
        match &key.values {
            Values::Numbers(values) => all.for_each(|(words, row)| words[at] = values[row] as u64),
            Values::Texts(spans) => all.for_each(|(words, row)| {
                let (start, end) = spans[row];
                let [low, high] = match key.state(row) {
                    VALUE => first_bytes(texts.onwards((start, end)), (end - start) as usize),
                    state => [u64::from(state), NO_TEXT],
                };
                // A text of one word leaves its last byte free for the length.
                words[last] = high;
                words[at] = if at == last { low | high } else { low };
            }),
            Values::Wide(_) => unreachable!("they have no width"),
        }
        at += width;
    }
    by_probing(rows, &mut words)
}

/// Groups rows by the words of their keys, with linear probing in a table that is at most a third full.
#[inline(never)]
fn by_probing<const N: usize>(rows: &[u32], words: &mut [[u64; N]]) -> Groups {
    let mask = (3 * rows.len()).next_power_of_two() - 1;
    let mut table = vec![NONE; mask + 1];
    let mut of_row: Vec<_> = words.iter().map(|key| hash_words(key) as u32).collect();
    let mut first_row = Vec::with_capacity(rows.len());
    for (at, (group, row)) in of_row.iter_mut().zip(rows).enumerate() {
        let (key, mut place) = (words[at], *group as usize & mask);
        *group = loop {
            // The words of the groups replace those of rows that are done.
            match words.get(table[place] as usize) {
                Some(other) if *other == key => break table[place],
                Some(_) => place = (place + 1) & mask,
                None => {
                    (table[place], words[first_row.len()]) = (first_row.len() as u32, key);
                    first_row.push(*row);
                    break table[place];
                }
            }
        };
    }
    Groups { of_row, first_row }
}

/// The first `len` bytes, fewer than 16, as two words: the bytes, zeros, and `len` in the last byte.
#[inline(always)]
pub(crate) fn first_bytes(bytes: &[u8], len: usize) -> [u64; 2] {
    const MASKS: [u128; 16] = {
        let (mut masks, mut len) = ([0; 16], 0);
        while len < masks.len() {
            masks[len] = (1 << (8 * len)) - 1;
            len += 1;
        }
        masks
    };
    let words = match bytes.first_chunk() {
        Some(chunk) => u128::from_le_bytes(*chunk) & MASKS[len],
        None => bytes[..len].iter().rfold(0, |words, byte| words << 8 | u128::from(*byte)),
    };
    [words as u64, (words >> 64) as u64 | (len as u64) << 56]
}

/// A hash for tables in this process.
#[inline(always)]
pub(crate) fn hash_words(words: &[u64]) -> u64 {
    words.iter().fold(0, |hash, word| mix(hash ^ word))
}

/// Groups rows by the hashes of their keys and by `equal`, which tells whether two rows have equal
/// keys.
fn by_hash(rows: &[u32], hashes: &[u64], equal: impl Fn(u32, u32) -> bool) -> Groups {
    // Room for one group per row costs less than growing.
    let mut table: HashTable<u32> = HashTable::with_capacity(rows.len());
    let mut first_row: Vec<u32> = Vec::new();
    let mut first_hash: Vec<u64> = Vec::new();
    let mut of_row = Vec::with_capacity(rows.len());
    for (&row, &hash) in rows.iter().zip(hashes) {
        let same = |group: &u32| {
            let other = *group as usize;
            first_hash[other] == hash && equal(first_row[other], row)
        };
        let group = match table.entry(hash, same, |group| first_hash[*group as usize]) {
            Entry::Occupied(entry) => *entry.get(),
            Entry::Vacant(entry) => {
                let group = first_row.len() as u32;
                entry.insert(group);
                first_row.push(row);
                first_hash.push(hash);
                group
            }
        };
        of_row.push(group);
    }
    Groups { of_row, first_row }
}

#[inline(always)]
fn equal_values(key: &Column, a: u32, b: u32, texts: Texts<'_>) -> bool {
    let (a, b) = (a as usize, b as usize);
    if key.state(a) != key.state(b) {
        return false;
    }
    if key.state(a) != VALUE {
        return true;
    }
    match &key.values {
        Values::Numbers(values) => values[a] == values[b],
        Values::Wide(values) => values[a] == values[b],
        Values::Texts(spans) => spans[a] == spans[b] || texts.get(spans[a]) == texts.get(spans[b]),
    }
}

/// A hash of each row's keys, column by column. It is used for this batch only.
fn hash_rows(rows: &[u32], keys: &[&Column], texts: Texts<'_>) -> Vec<u64> {
    let mut hashes = vec![0; rows.len()];
    for key in keys {
        if let Some(values) = plain_numbers(key, rows) {
            for (hash, row) in hashes.iter_mut().zip(rows) {
                *hash = mix(*hash ^ values[*row as usize] as u64);
            }
            continue;
        }
        for (hash, &row) in hashes.iter_mut().zip(rows) {
            let row = row as usize;
            let value = match (&key.values, key.state(row)) {
                (_, state) if state != VALUE => u64::from(state) << 62 | 0x5bd1,
                (Values::Numbers(values), _) => values[row] as u64,
                (Values::Wide(values), _) => values[row] as u64 ^ (values[row] >> 64) as u64,
                (Values::Texts(spans), _) => match (spans[row].1 - spans[row].0) as usize {
                    len @ ..16 => hash_words(&first_bytes(texts.onwards(spans[row]), len)),
                    _ => content_hash(texts.get(spans[row])),
                },
            };
            *hash = mix(*hash ^ value);
        }
    }
    hashes
}

/// Folded multiplication: every bit of the product's halves depends on every bit of the value.
#[inline]
pub(crate) fn mix(value: u64) -> u64 {
    let product = u128::from(value ^ 0x9e37_79b9_7f4a_7c15) * 0xd6e8_feb8_6659_fd93_u128;
    (product as u64) ^ (product >> 64) as u64
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn assert_as_by_hash(columns: &[Column], count: usize, texts: Texts<'_>) {
        let keys: Vec<_> = columns.iter().collect();
        let rows: Vec<u32> = (0..count as u32).filter(|row| row % 7 != 3).collect();
        let equal = |a, b| keys.iter().all(|key| equal_values(key, a, b, texts));
        let expected = by_hash(&rows, &hash_rows(&rows, &keys, texts), equal);
        let found = group_rows(&rows, &keys, texts);
        assert_eq!((found.of_row, found.first_row), (expected.of_row, expected.first_row));
    }

    proptest! {
        /// The texts are mostly zeros, which also fill the rest of their words.
        #[test]
        fn short_texts_and_nulls_are_grouped_like_long_ones(
            bytes in proptest::collection::vec(prop_oneof![9 => Just(0u8), 1 => 1..17u8], 40),
            rows in proptest::collection::vec(any::<[(u8, u8); 2]>(), 1..200),
            longest in proptest::collection::vec(0..18u32, 1..3),
            repeats in 1..12_usize,
        ) {
            let rows = Vec::from_iter(rows.into_iter().flat_map(|row| std::iter::repeat_n(row, repeats)));
            let column = |(at, longest): (usize, &u32)| {
                let span = |(start, len): (u8, u8)| {
                    let start = u32::from(start % 23 + start / 128 * 40);
                    (start, start + u32::from(len) % (longest + 1))
                };
                let states = rows.iter().map(|row| u8::from(row[at].1 > 230)).collect();
                Column { values: Values::Texts(rows.iter().map(|row| span(row[at])).collect()), states }
            };
            let columns: Vec<_> = longest.iter().enumerate().map(column).collect();
            assert_as_by_hash(&columns, rows.len(), Texts { payload: &bytes, side: &bytes });
        }

        /// The dictionary has each text twice, and an empty one.
        #[test]
        fn wide_texts_are_grouped_by_their_codes_like_by_their_bytes(
            rows in proptest::collection::vec((0..7u32, 0..3i64, 0..9u8), 1..1_000),
        ) {
            let bytes = Vec::from_iter((0..120).map(|at| at / 20 % 3));
            let span = |code| if code < 6 { (20 * code, 20 * code + 20) } else { (0, 0) };
            let columns = [
                Column {
                    values: Values::Texts(rows.iter().map(|row| span(row.0)).collect()),
                    states: rows.iter().map(|row| u8::from(row.2 == 0)).collect(),
                },
                Column { values: Values::Numbers(rows.iter().map(|row| row.1).collect()), states: Vec::new() },
            ];
            let other = Values::Texts(rows.iter().map(|row| span(row.1 as u32 * 3)).collect());
            let texts = [columns[0].clone(), Column { values: other, states: Vec::new() }];
            for columns in [&columns[..1], &columns[..], &texts[..]] {
                assert_as_by_hash(columns, rows.len(), Texts { payload: &bytes, side: &bytes });
            }
        }

        #[test]
        fn all_ways_of_grouping_give_the_same_groups(
            keys in proptest::collection::vec((-3..4i64, 0..1_000_000_000i64), 1..200),
            near in any::<bool>(),
        ) {
            let second = |value: i64| if near { value % 5 } else { value };
            let column = |values| Column { values: Values::Numbers(values), states: Vec::new() };
            let columns = [
                column(keys.iter().map(|key| key.0).collect()),
                column(keys.iter().map(|key| second(key.1)).collect()),
                // Three numbers do not fit two words.
                column(keys.iter().map(|key| key.1 % 2 * i64::MAX).collect()),
            ];
            for columns in [&columns[..2], &columns[..]] {
                assert_as_by_hash(columns, keys.len(), Texts { payload: &[], side: &[] });
            }
        }
    }
}
