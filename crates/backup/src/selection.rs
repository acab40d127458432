//! What a backup has by name, and which of it a command takes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use cortado_protocol::JobId;
use cortado_protocol::catalog::{Name, Object, RIGHTS, schema_of};
use cortado_sdk::Error;
use cortado_session::tables::belongings_of;
use cortado_session::{Kind, TABLE_OF_KEYS};
use serde::{Serialize, Serializer};

/// A table, a plain view, a snapshot, or a stream with its views.
#[derive(Clone, Debug, Serialize)]
pub struct Item {
    #[serde(serialize_with = "as_text")]
    pub(crate) kind: Kind,
    pub(crate) name: String,
    pub(crate) owner: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) views: Vec<String>,
    #[serde(skip)]
    pub(crate) id: JobId,
    /// Whether it is a stream of an admin. All admins share these names.
    #[serde(skip)]
    is_shared: bool,
}

/// Keeps the objects whose items are wanted. Its indexes and the sequences that it owns go with a table.
pub(crate) fn retain_with_belongings(
    objects: &mut Vec<Object>,
    mut is_wanted: impl FnMut(Item) -> bool,
) {
    let owners = BTreeMap::from_iter(
        objects.iter().flat_map(|table| belongings_of(table).into_iter().map(|id| (id, table.id))),
    );
    let free = objects.iter().filter(|object| !owners.contains_key(&object.id));
    let kept = BTreeSet::from_iter(
        free.filter(|object| is_wanted(Item::of_object(object))).map(|object| object.id),
    );
    objects.retain(|object| kept.contains(owners.get(&object.id).unwrap_or(&object.id)));
}

fn as_text<S: Serializer>(kind: &Kind, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(kind)
}

impl fmt::Display for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the {} {}", self.kind, self.name)?;
        if self.views.is_empty() { Ok(()) } else { write!(f, " (with {})", self.views.join(", ")) }
    }
}

impl Item {
    pub(crate) fn of_object(object: &Object) -> Self {
        let name = object.snapshot_name().unwrap_or(&object.name).to_owned();
        Self {
            kind: object.kind.into(),
            name,
            owner: object.owner.clone(),
            views: Vec::new(),
            id: object.id,
            is_shared: false,
        }
    }

    pub(crate) fn of_stream(id: JobId, owner: &str, full_name: &str, views: Vec<String>) -> Self {
        let own = full_name.strip_prefix(&format!("{owner}:"));
        Self {
            kind: Kind::Stream,
            name: own.unwrap_or(full_name).to_owned(),
            owner: owner.to_owned(),
            views,
            id,
            is_shared: own.is_none(),
        }
    }

    /// The streams of a catalog that have data, each with its full name.
    pub(crate) fn of_names(names: &[Name]) -> impl Iterator<Item = (Self, &str)> {
        names.chunk_by(|a, b| a.id.stream == b.id.stream).filter_map(|names| {
            let (stream, views) = names
                .split_first()
                .filter(|(named, _)| named.id.view.is_none() && named.state.has_data())?;
            let views = views.iter().map(|view| view.bare().to_owned()).collect();
            Some((
                Self::of_stream(stream.id.stream, &stream.owner, &stream.full, views),
                &*stream.full,
            ))
        })
    }

    /// Whether it is a table of idempotency keys, that of `cortado_changes`, or the rights.
    pub(crate) fn is_hidden(&self) -> bool {
        self.name.starts_with('\0')
    }

    fn names(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.name).chain(&self.views)
    }

    /// Whether a cluster can't have both. Without schemas, a period in the name of a stream means nothing.
    pub(crate) fn collides_with(&self, other: &Self, has_schemas: bool) -> bool {
        let has_namespace = self.owner == other.owner || self.is_shared && other.is_shared;
        let is_taken = |name: &String| {
            (has_namespace || has_schemas && schema_of(name).is_some())
                && other.names().any(|its_name| its_name == name)
        };
        (self.kind == Kind::Snapshot) == (other.kind == Kind::Snapshot)
            && self.names().any(is_taken)
    }

    fn is_called(&self, name: &str) -> bool {
        self.name == name
            || name.split_once(':') == Some((&self.owner, &self.name))
            || name.parse() == Ok(self.id)
    }
}

/// Some objects, by `NAME`, `OWNER:NAME` or id.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    /// These, or all if it is empty.
    pub only: Vec<String>,
    /// Not these.
    pub except: Vec<String>,
}

impl Selection {
    /// Whether it may leave something out.
    pub(crate) fn is_partial(&self) -> bool {
        !(self.only.is_empty() && self.except.is_empty())
    }

    pub(crate) fn has(&self, item: &Item) -> bool {
        let is_among = |names: &[String]| names.iter().any(|name| item.is_called(name));
        // No object is whole without its schema, its grants and the idempotency keys of its changes.
        item.owner == RIGHTS.0
            || item.name == TABLE_OF_KEYS
            || (self.only.is_empty() || is_among(&self.only)) && !is_among(&self.except)
    }

    pub(crate) fn excepts(&self, item: &Item) -> bool {
        self.except.iter().any(|name| item.is_called(name))
    }

    /// Checks that each name means one of the items that some place has.
    pub(crate) fn check(&self, place: &str, items: &[Item]) -> Result<(), Error> {
        let mut names = self.only.iter().chain(&self.except);
        let unknown = names.find(|name| !items.iter().any(|item| item.is_called(name)));
        let Some(name) = unknown else { return Ok(()) };
        Err(match items.iter().find(|item| item.views.contains(name)) {
            Some(stream) => Error::bad_input(format!(
                "the view '{name}' goes with its stream; name {}",
                stream.name
            )),
            None => Error::not_found(format!("{place} has no '{name}'; it has {}", some_of(items))),
        })
    }
}

/// The first of some items, for a message.
pub(crate) fn some_of(items: &[Item]) -> String {
    const NAMED: usize = 12;
    let first =
        Vec::from_iter(items.iter().take(NAMED).map(|item| format!("{item} of '{}'", item.owner)))
            .join(", ");
    match items.len() {
        0 => "nothing".to_owned(),
        1..=NAMED => first,
        all => format!("{first}, and {} more", all - NAMED),
    }
}
