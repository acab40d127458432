//! The functions of JSON.

use cortado_types::json::Json;
use cortado_types::{Element, Type, array};

use crate::kernels::json::{self, Edit, at_path, found, found_text};
use crate::kernels::rowwise::value;
use crate::registry::entry::{Entry, rowwise};
use crate::signature::Param::{self, AsJson, Item, Of, Zone};
use crate::signature::{BOOL, INT, TEXT, TEXTS};

const JSON: Param = Of(Type::Json);
const JSONS: Param = Of(Type::Array(Element::Json));

pub(super) static ENTRIES: &[Entry] = &[
    rowwise("to_jsonb to_json array_to_json row_to_json", &[Zone, Item], JSON, |r| {
        value(json::of(r.types()[1], r.cell(1), r.zone(0))?.encode()?)
    })
    .fallible(),
    rowwise("jsonb_build_array json_build_array", &[AsJson], JSON, |r| {
        value(Json::Array(json::arguments(r, 0, 1)?).encode()?)
    })
    .variadic()
    .nulls_from(0)
    .fallible(),
    rowwise("jsonb_build_object json_build_object", &[AsJson], JSON, |r| {
        json::object(json::arguments(r, 0, 2)?, json::arguments(r, 1, 2)?)
    })
    .variadic()
    .nulls_from(0)
    .fallible(),
    rowwise("jsonb_typeof json_typeof", &[JSON], TEXT, |r| value(r.stored(0)?.kind())),
    rowwise("jsonb_array_length json_array_length", &[JSON], INT, |r| {
        value(json::items(r, 0)?.len())
    })
    .fallible(),
    rowwise("jsonb_extract_path json_extract_path", &[JSON, TEXT], JSON, |r| {
        found(at_path(r.stored(0)?, r.cells(1)))
    })
    .variadic(),
    rowwise("jsonb_extract_path_text json_extract_path_text", &[JSON, TEXT], TEXT, |r| {
        found_text(at_path(r.stored(0)?, r.cells(1)))
    })
    .variadic(),
    rowwise("jsonb_set", &[JSON, TEXTS, JSON, BOOL], JSON, |r| {
        let creates = r.cell(3).is_none() || r.number(3) != 0;
        json::edited(r, Edit::Set { new: r.json(2)?, creates })
    })
    .optional(1)
    .fallible(),
    rowwise("jsonb_insert", &[JSON, TEXTS, JSON, BOOL], JSON, |r| {
        json::edited(r, Edit::Insert { new: r.json(2)?, is_after: r.number(3) != 0 })
    })
    .optional(1)
    .fallible(),
    rowwise("jsonb_strip_nulls json_strip_nulls", &[JSON], JSON, |r| {
        value(json::without_nulls(r.json(0)?).encode()?)
    }),
    rowwise("jsonb_pretty", &[JSON], TEXT, json::pretty).fallible(),
    rowwise("jsonb_exists", &[JSON, TEXT], BOOL, |r| {
        value(json::names(r.json(0)?).contains(&r.bytes(1).into()))
    }),
    rowwise("jsonb_exists_any", &[JSON, TEXTS], BOOL, |r| {
        value(!json::names(r.json(0)?).is_disjoint(&r.items(1).flatten().collect()))
    }),
    rowwise("jsonb_exists_all", &[JSON, TEXTS], BOOL, |r| {
        value(json::names(r.json(0)?).is_superset(&r.items(1).flatten().collect()))
    }),
];

pub(super) static INTERNAL: &[Entry] = &[
    // Operators.
    rowwise("jsonb_object_field", &[JSON, TEXT], JSON, |r| found(r.stored(0)?.member(r.bytes(1)))),
    rowwise("jsonb_object_field_text", &[JSON, TEXT], TEXT, |r| {
        found_text(r.stored(0)?.member(r.bytes(1)))
    }),
    rowwise("jsonb_array_element", &[JSON, INT], JSON, |r| {
        found(json::item(r.stored(0)?, r.number(1)))
    }),
    rowwise("jsonb_array_element_text", &[JSON, INT], TEXT, |r| {
        found_text(json::item(r.stored(0)?, r.number(1)))
    }),
    rowwise("jsonb_at_path", &[JSON, TEXTS], JSON, |r| found(at_path(r.stored(0)?, r.items(1)))),
    rowwise("jsonb_at_path_text", &[JSON, TEXTS], TEXT, |r| {
        found_text(at_path(r.stored(0)?, r.items(1)))
    }),
    rowwise("jsonb_contains", &[JSON, JSON], BOOL, |r| {
        value(json::contains(&r.json(0)?, r.json(1)?)?)
    })
    .fallible(),
    rowwise("jsonb_concat", &[JSON, JSON], JSON, |r| {
        value(json::concatenated(r.json(0)?, r.json(1)?).encode()?)
    })
    .fallible(),
    rowwise("jsonb_delete", &[JSON, TEXT], JSON, |r| {
        json::without(r.json(0)?, [r.bytes(1).into()])
    })
    .fallible(),
    rowwise("jsonb_delete_all", &[JSON, TEXTS], JSON, |r| {
        json::without(r.json(0)?, r.items(1).flatten())
    })
    .fallible(),
    rowwise("jsonb_delete_item", &[JSON, INT], JSON, |r| json::edited(r, Edit::Delete)).fallible(),
    rowwise("jsonb_delete_path", &[JSON, TEXTS], JSON, |r| json::edited(r, Edit::Delete))
        .fallible(),
    // For aggregates, and for the functions that give rows.
    rowwise("jsonb_object_of", &[AsJson, AsJson], JSON, |r| {
        json::object(json::items(r, 0)?, json::items(r, 1)?)
    })
    .fallible(),
    rowwise("jsonb_items", &[JSON], JSONS, |r| {
        value(array::of(json::items(r, 0)?.iter().map(Json::encode)))
    })
    .fallible(),
    rowwise("jsonb_items_text", &[JSON], TEXTS, |r| {
        value(array::of(json::items(r, 0)?.into_iter().map(Json::into_text)))
    })
    .fallible(),
    rowwise("jsonb_keys", &[JSON], TEXTS, |r| {
        value(array::of(json::members(r)?.into_keys().map(|key| Some(key.0))))
    })
    .fallible(),
    rowwise("jsonb_values", &[JSON], JSONS, |r| {
        value(array::of(json::members(r)?.values().map(Json::encode)))
    })
    .fallible(),
    rowwise("jsonb_values_text", &[JSON], TEXTS, |r| {
        value(array::of(json::members(r)?.into_values().map(Json::into_text)))
    })
    .fallible(),
];
