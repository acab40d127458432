//! An aggregate has one argument. So several values of a row are packed into one, which its state takes apart again.

use cortado_types::array;

use crate::kernels::rowwise::{Computed, Row, value};

/// Most bytes of the entries of a group. Whether they have more does not depend on their order.
pub const LIST_BYTES: usize = 16 << 20;
/// Ends the keys of an entry, which have no such byte.
const END: u8 = 0;

/// An entry of a list: a text that sorts by some keys, and then by its item. The arguments are the item, and for each key
/// its value, whether it descends, and whether its nulls come first.
pub(crate) fn entry<'a>(row: &Row<'a>) -> Computed<'a> {
    let (mut keys, mut bytes) = (String::new(), Vec::new());
    for at in (1..row.types().len()).step_by(3) {
        // No list takes such an entry.
        if keys.len() > LIST_BYTES {
            break;
        }
        let (key, descends, nulls_first) =
            (row.cell(at), row.number(at + 1) != 0, row.number(at + 2) != 0);
        keys.push(if key.is_none() == nulls_first { '0' } else { '1' });
        // No item of an array begins with another one, so inverted bytes give the opposite order. UTF-8 has no byte
        // 255, and as characters the bytes keep their order.
        array::push(key, &mut bytes);
        let code = |byte: u8| if descends { !byte } else { byte.saturating_add(1) };
        keys.extend(bytes.drain(..).map(code).map(char::from));
    }
    let mut entry = keys.into_bytes();
    entry.push(END);
    array::push(row.cell(0), &mut entry);
    value(entry)
}

/// The bytes that an entry adds to an array.
pub fn item_of(entry: &[u8]) -> &[u8] {
    memchr::memchr(END, entry).map_or(&[], |end| &entry[end + 1..])
}

/// The two floats of a pair.
pub fn floats_of(pair: i128) -> [i64; 2] {
    [(pair >> 64) as i64, pair as i64]
}

/// Two floats in 128 bits.
pub(crate) fn pair(row: &Row<'_>) -> i128 {
    (row.number(0) << 64) | i128::from(row.narrow(1).cast_unsigned())
}
