//! Functions of JSON.

use std::collections::BTreeMap;

use cortado_types::json::{Json, Key, Stored};
use cortado_types::wire::Cell;
use cortado_types::zoned::TimeZone;
use cortado_types::{Item, Type, array};

use super::characters;
use super::rowwise::{Computed, Row, or_null, value};

fn key(bytes: &[u8]) -> Key {
    Key(characters(bytes).to_owned())
}

/// What `to_jsonb` gives.
pub(crate) fn of(ty: Type, cell: Option<Cell<'_>>, zone: Option<&TimeZone>) -> Option<Json> {
    let mut text = Vec::new();
    match (ty, cell) {
        (_, None) => return Some(Json::Null),
        (Type::Json, Some(Cell::Text(bytes))) => return Json::decode(bytes),
        (Type::Bool, Some(truth)) => return Some(Json::Bool(truth != Cell::Number(0))),
        (Type::Array(element), Some(Cell::Text(bytes))) => {
            let items = array::items(bytes)
                .map(|item| of(element.into(), item.as_ref().map(Item::cell), zone));
            return items.collect::<Option<_>>().map(Json::Array);
        }
        (_, Some(cell)) => ty.write_item(cell, zone, &mut text),
    }
    if ty.is_number() {
        return Json::parse(&text);
    }
    if ty == Type::Timestamp && matches!(text[..], [.., b'+' | b'-', _, _]) {
        text.extend_from_slice(b":00");
    }
    let text = String::from_utf8(text).ok()?;
    Some(Json::String(if ty.is_timestamp() { text.replacen(' ', "T", 1) } else { text }))
}

/// What lies at the end of a path of keys and places.
pub(crate) fn at_path<'a, 'k>(
    from: Stored<'a>,
    mut path: impl Iterator<Item = Option<impl Into<Item<'k>>>>,
) -> Option<Stored<'a>> {
    path.try_fold(from, |here, step| {
        let step = step?.into();
        here.member(step.bytes())
            .or_else(|| here.item(characters(step.bytes()).parse::<i32>().ok()?.into()))
    })
}

/// As in PostgreSQL, a scalar is its own only item.
pub(crate) fn item(from: Stored<'_>, place: i128) -> Option<Stored<'_>> {
    from.item(place).or_else(|| {
        (matches!(place, 0 | -1) && !matches!(from.kind(), "array" | "object")).then_some(from)
    })
}

pub(crate) fn found(part: Option<Stored<'_>>) -> Computed<'static> {
    or_null(part.map(Stored::to_bytes))
}

pub(crate) fn found_text(part: Option<Stored<'_>>) -> Computed<'static> {
    or_null(part.and_then(Stored::to_json).and_then(Json::into_text))
}

/// Whether a text is a key, a string in the array, or the string itself.
pub(crate) fn has(json: &Json, wanted: &[u8]) -> bool {
    match json {
        Json::Object(members) => members.contains_key(&key(wanted)),
        Json::Array(items) => items.iter().any(|item| item.is_scalar() && has(item, wanted)),
        _ => matches!(json, Json::String(text) if text.as_bytes() == wanted),
    }
}

pub(crate) fn contains(whole: &Json, part: &Json) -> bool {
    match whole {
        Json::Array(items) if part.is_scalar() => items.iter().any(|item| covers(item, part)),
        _ => covers(whole, part),
    }
}

fn covers(whole: &Json, part: &Json) -> bool {
    match (whole, part) {
        (Json::Object(all), Json::Object(some)) => {
            some.iter().all(|(key, part)| all.get(key).is_some_and(|own| covers(own, part)))
        }
        (Json::Array(all), Json::Array(some)) => {
            some.iter().all(|part| all.iter().any(|own| covers(own, part)))
        }
        (Json::Number(one, _), Json::Number(other, _)) => Item::from(*one) == Item::from(*other),
        (Json::String(one), Json::String(other)) => one == other,
        (Json::Bool(one), Json::Bool(other)) => one == other,
        pair => matches!(pair, (Json::Null, Json::Null)),
    }
}

pub(crate) fn concatenated(left: Json, right: Json) -> Json {
    let items = |json| if let Json::Array(items) = json { items } else { vec![json] };
    match (left, right) {
        (Json::Object(mut members), Json::Object(more)) => {
            members.extend(more);
            Json::Object(members)
        }
        (left, right) => Json::Array(items(left).into_iter().chain(items(right)).collect()),
    }
}

/// Leaves out the members with these keys, or these strings of an array.
pub(crate) fn without<'k>(
    mut json: Json,
    keys: impl IntoIterator<Item = Item<'k>>,
) -> Computed<'static> {
    for wanted in keys {
        match &mut json {
            Json::Object(members) => drop(members.remove(&key(wanted.bytes()))),
            Json::Array(items) => {
                items.retain(|item| !(item.is_scalar() && has(item, wanted.bytes())))
            }
            _ => {}
        }
    }
    value(json.encode().filter(|_| !json.is_scalar())?)
}

/// What happens at the end of a path.
pub(crate) enum Edit {
    Delete,
    Set { new: Json, creates: bool },
    Insert { new: Json, is_after: bool },
}

/// The first argument, edited at the path in the second.
pub(crate) fn edited(row: &Row<'_>, edit: Edit) -> Computed<'static> {
    let mut json = row.json(0).filter(|json| !json.is_scalar())?;
    let path = match row.cell(1)? {
        Cell::Number(place) => {
            matches!(json, Json::Array(_)).then(|| vec![place.to_string().into()])?
        }
        Cell::Text(path) => array::items(path).collect::<Option<_>>()?,
    };
    apply(edit, &mut json, &path)?;
    value(json.encode()?)
}

fn apply(edit: Edit, json: &mut Json, path: &[Item<'_>]) -> Option<()> {
    let Some((step, rest)) = path.split_first() else { return Some(()) };
    let step = key(step.bytes());
    match json {
        Json::Object(members) => match (members.get_mut(&step), edit) {
            (child, edit) if !rest.is_empty() => {
                child.map_or(Some(()), |child| apply(edit, child, rest))?
            }
            (Some(_), Edit::Insert { .. }) => return None,
            (None, Edit::Set { creates: false, .. }) => {}
            (_, Edit::Delete) => drop(members.remove(&step)),
            (_, Edit::Set { new, .. } | Edit::Insert { new, .. }) => {
                drop(members.insert(step, new))
            }
        },
        Json::Array(items) => {
            let (place, count) = (i64::from(step.0.parse::<i32>().ok()?), items.len() as i64);
            let place = if place < 0 { count + place } else { place };
            let (at, is_there) = (place.clamp(0, count) as usize, (0..count).contains(&place));
            match (is_there, edit) {
                (true, edit) if !rest.is_empty() => apply(edit, &mut items[at], rest)?,
                _ if !rest.is_empty() => {}
                (false, Edit::Delete | Edit::Set { creates: false, .. }) => {}
                (true, Edit::Delete) => drop(items.remove(at)),
                (true, Edit::Set { new, .. }) => items[at] = new,
                (true, Edit::Insert { new, is_after: true }) => items.insert(at + 1, new),
                (_, Edit::Set { new, .. } | Edit::Insert { new, .. }) => items.insert(at, new),
            }
        }
        _ => {}
    }
    Some(())
}

pub(crate) fn without_nulls(json: Json) -> Json {
    match json {
        Json::Array(items) => Json::Array(items.into_iter().map(without_nulls).collect()),
        Json::Object(members) => {
            let kept = members.into_iter().filter(|(_, own)| !matches!(own, Json::Null));
            Json::Object(kept.map(|(key, own)| (key, without_nulls(own))).collect())
        }
        scalar => scalar,
    }
}

/// An object with so many keys as values. A key is a scalar, and not null.
pub(crate) fn object(keys: Vec<Json>, values: Vec<Json>) -> Computed<'static> {
    (keys.len() == values.len()).then_some(())?;
    let named = |(name, own)| Some((key(&Some(name).filter(Json::is_scalar)?.into_text()?), own));
    value(Json::Object(keys.into_iter().zip(values).map(named).collect::<Option<_>>()?).encode()?)
}

/// Every so many arguments, from this one on.
pub(crate) fn arguments(row: &Row<'_>, from: usize, step: usize) -> Option<Vec<Json>> {
    (from..row.types().len()).step_by(step).map(|at| row.json(at)).collect()
}

pub(crate) fn items(row: &Row<'_>, at: usize) -> Option<Vec<Json>> {
    if let Json::Array(items) = row.json(at)? { Some(items) } else { None }
}

pub(crate) fn members(row: &Row<'_>) -> Option<BTreeMap<Key, Json>> {
    if let Json::Object(members) = row.json(0)? { Some(members) } else { None }
}
