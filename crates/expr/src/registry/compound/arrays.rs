//! The functions of arrays.

use cortado_types::array;

use crate::kernels::arrays;
use crate::kernels::rowwise::{or_null, value};
use crate::registry::entry::{Entry, rowwise};
use crate::signature::Param::{Array, Item, Zone};
use crate::signature::{BOOL, INT, INTS, TEXT, TEXTS};

pub(super) static ENTRIES: &[Entry] = &[
    rowwise("cardinality", &[Array], INT, |r| value(r.items(0).count())),
    rowwise("array_length array_upper", &[Array, INT], INT, |r| or_null(arrays::length(r)))
        .optional(1),
    rowwise("array_lower array_ndims", &[Array, INT], INT, |r| {
        or_null(arrays::length(r).map(|_| 1_i64))
    })
    .optional(1),
    rowwise("array_append", &[Array, Item], Array, |r| {
        value([r.bytes(0), &array::of([r.cell(1)])].concat())
    })
    .nulls_from(0),
    rowwise("array_prepend", &[Item, Array], Array, |r| {
        value([&array::of([r.cell(0)]), r.bytes(1)].concat())
    })
    .nulls_from(0),
    rowwise("array_cat", &[Array, Array], Array, |r| {
        or_null(r.cell(0).or(r.cell(1)).map(|_| [r.bytes(0), r.bytes(1)].concat()))
    })
    .nulls_from(0),
    rowwise("array_position", &[Array, Item, INT], INT, |r| or_null(arrays::places(r).next()))
        .optional(1)
        .nulls_from(1),
    rowwise("array_positions", &[Array, Item], INTS, |r| {
        value(array::of(arrays::places(r).map(Some)))
    })
    .nulls_from(1),
    rowwise("array_remove", &[Array, Item], Array, arrays::remove).nulls_from(1),
    rowwise("array_replace", &[Array, Item, Item], Array, arrays::replace).nulls_from(1).fallible(),
    rowwise("array_to_string", &[Zone, Array, TEXT, TEXT], TEXT, arrays::to_text)
        .optional(1)
        .nulls_from(3)
        .fallible(),
    rowwise("string_to_array", &[TEXT, TEXT, TEXT], TEXTS, arrays::of_text)
        .optional(1)
        .nulls_from(1)
        .fallible(),
    rowwise("parse_ident", &[TEXT], TEXTS, |r| {
        value(array::of(arrays::identifiers(r.text(0))?.into_iter().map(Some)))
    })
    .fallible(),
];

pub(super) static INTERNAL: &[Entry] = &[
    rowwise("array_of", &[Item], Array, |r| value(array::of(r.cells(0)))).variadic().nulls_from(0),
    rowwise("array_item", &[Array, INT], Item, |r| {
        or_null(usize::try_from(r.number(1) - 1).ok().and_then(|at| r.items(0).nth(at)?))
    }),
    rowwise("array_slice", &[Array, INT, INT], Array, arrays::slice),
    rowwise("array_places", &[Array, INT], INTS, |r| {
        value(array::of((1..=arrays::length(r).unwrap_or(0)).map(Some)))
    }),
    rowwise("vector_places", &[Array, INT], INTS, |r| {
        value(array::of((0..arrays::length(r).unwrap_or(0)).map(Some)))
    }),
    rowwise("array_any", &[Array, Item, INT], BOOL, arrays::any).nulls_from(1),
    rowwise("array_has_all", &[Array, Array], BOOL, |r| value(!arrays::shared(r).contains(&false))),
    rowwise("array_has_any", &[Array, Array], BOOL, |r| value(arrays::shared(r).contains(&true))),
    rowwise("row_key", &[Item], TEXT, |r| value(array::of(r.cells(0)))).variadic().nulls_from(0),
    rowwise("comparison_key", &[Item], TEXT, |r| value(r.types()[0].key(r.cell(0)?))),
];
