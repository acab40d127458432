//! Functions of the characters of a text.

use hashbrown::HashMap;
use md5::{Digest, Md5};

use crate::case::{lower_char, upper_char};
use crate::kernels::rowwise::{Computed, Row, value};

pub(crate) fn initcap(text: &str) -> String {
    let mut in_word = false;
    let changed = |one: char| match std::mem::replace(&mut in_word, one.is_alphanumeric()) {
        true => lower_char(one),
        false => upper_char(one),
    };
    text.chars().map(changed).collect()
}

pub(crate) fn translate(text: &str, from: &str, to: &str) -> String {
    let (mut table, mut to) = (HashMap::new(), to.chars());
    for from in from.chars() {
        table.entry(from).or_insert(to.next());
    }
    text.chars().filter_map(|one| *table.get(&one).unwrap_or(&Some(one))).collect()
}

/// The arguments are a text, a part, its place, and maybe the number of characters that it replaces.
pub(crate) fn overlay<'a>(row: &Row<'a>) -> Computed<'a> {
    let (text, part, before) = (row.text(0).chars(), row.text(1).chars(), row.number(2) - 1);
    let length = row.cell(3).map_or_else(|| part.clone().count() as i128, |_| row.number(3));
    let rest = text.clone().skip(usize::try_from(before + length).unwrap_or(0));
    value(String::from_iter(text.take(usize::try_from(before).ok()?).chain(part).chain(rest)))
}

pub(crate) fn of_code(code: i64) -> Option<String> {
    u32::try_from(code).ok().filter(|code| *code != 0).and_then(char::from_u32).map(String::from)
}

pub(crate) fn md5(text: &[u8]) -> String {
    format!("{:032x}", u128::from_be_bytes(Md5::digest(text).into()))
}
