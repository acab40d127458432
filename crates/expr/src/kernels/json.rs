//! Functions of JSON.

use std::collections::{BTreeMap, BTreeSet};

use cortado_types::json::{Json, Key, Stored};
use cortado_types::wire::Cell;
use cortado_types::zoned::TimeZone;
use cortado_types::{Item, Type, array, steps};

use super::characters;
use super::rowwise::{Computed, Row, or_null, value};
use super::texts::RESULT_BYTES;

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

/// The keys of an object, the strings in an array, or the string itself.
pub(crate) fn names(json: Json) -> BTreeSet<Item<'static>> {
    let string = |json| if let Json::String(text) = json { Some(text.into()) } else { None };
    match json {
        Json::Object(members) => members.into_keys().map(|key| key.0.into()).collect(),
        Json::Array(items) => items.into_iter().filter_map(string).collect(),
        scalar => string(scalar).into_iter().collect(),
    }
}

/// `None` after too many steps: each array or object in one array is tried against each in the other.
pub(crate) fn contains(whole: &Json, part: Json) -> Option<bool> {
    const STEPS: usize = 1 << 24;
    let part = if part.is_scalar() && matches!(whole, Json::Array(_)) {
        Json::Array(vec![part])
    } else {
        part
    };
    let mut left = STEPS;
    let is_covered = covers(whole, &part, &mut left);
    (left > 0).then_some(is_covered)
}

fn covers(whole: &Json, part: &Json, left: &mut usize) -> bool {
    let of_item = |item: &Json| if let Json::String(text) = item { 1 + text.len() } else { 1 };
    let (items, bytes) = match whole {
        Json::Array(items) => (items.len(), items.iter().map(of_item).sum()),
        other => (0, of_item(other)),
    };
    *left = steps::take(bytes).map_or(0, |()| left.saturating_sub(1 + items));
    match (whole, part) {
        _ if *left == 0 => false,
        (Json::Object(all), Json::Object(some)) => some.iter().all(|(key, part)| {
            steps::take(key.0.len()).is_ok()
                && all.get(key).is_some_and(|own| covers(own, part, left))
        }),
        (Json::Array(all), Json::Array(some)) => {
            let scalars = BTreeSet::from_iter(all.iter().filter_map(scalar_key));
            *left = left.saturating_sub(some.len());
            some.iter().all(|part| {
                scalar_key(part).map_or_else(
                    || all.iter().any(|own| covers(own, part, left) || *left == 0) && *left > 0,
                    |key| scalars.contains(&key),
                )
            })
        }
        _ => part.is_scalar() && scalar_key(whole) == scalar_key(part),
    }
}

/// Its kind and its value.
fn scalar_key(json: &Json) -> Option<(u8, Item<'_>)> {
    match json {
        Json::Null => Some((0, false.into())),
        Json::Bool(truth) => Some((1, (*truth).into())),
        Json::Number(number, _) => Some((2, (*number).into())),
        Json::String(text) => Some((3, text.as_str().into())),
        Json::Array(_) | Json::Object(_) => None,
    }
}

pub(crate) fn pretty<'a>(row: &Row<'a>) -> Computed<'a> {
    fn blanks(json: &Json, own: usize) -> usize {
        own + match json {
            Json::Array(items) => items.iter().map(|item| blanks(item, own + 4)).sum(),
            Json::Object(members) => members.values().map(|item| blanks(item, own + 4)).sum(),
            _ => 0,
        }
    }
    let mut text = Vec::new();
    row.json(0).filter(|json| blanks(json, 0) <= RESULT_BYTES)?.write(Some(0), &mut text);
    value(text)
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
    let keys = BTreeSet::from_iter(keys.into_iter().map(|own| key(own.bytes()).0));
    match &mut json {
        Json::Object(members) => members.retain(|key, _| !keys.contains(&key.0)),
        Json::Array(items) => {
            items.retain(|item| !matches!(item, Json::String(text) if keys.contains(text)))
        }
        _ => return None,
    }
    value(json.encode()?)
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
