//! The fields of a Parquet schema as a tree of structs, lists and maps, with the levels by which leaves tell them apart.
//!
//! Each entry of a leaf has a definition level, which says how much of its path is there, and a repetition level, which says
//! which list it continues.

use std::ops::Range;

use parquet::basic::{ConvertedType, LogicalType, Repetition};
use parquet::schema::types::{SchemaDescriptor, Type};

use crate::error::Unreadable;

/// Most fields around a leaf.
const DEPTH: usize = 64;

/// What a column has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Shape {
    Plain,
    /// Lists of plain values, which are written as arrays of SQL.
    List,
    /// Anything else, which is written as JSON.
    Json,
}

#[derive(Clone)]
pub(super) struct Field {
    pub(super) node: Node,
    /// From this definition level on, it is not null.
    pub(super) present: i16,
    /// The numbers of the leaves in it.
    pub(super) leaves: Range<usize>,
}

#[derive(Clone)]
pub(super) enum Node {
    Leaf,
    Struct(Vec<(String, Field)>),
    /// The item, and the repetition level of further ones.
    List(Box<Field>, i16),
    /// The key and the value, and the repetition level of further ones.
    Map(Box<[Field; 2]>, i16),
}

impl Field {
    pub(super) fn shape(&self) -> Shape {
        match &self.node {
            Node::Leaf => Shape::Plain,
            Node::List(item, _) if matches!(item.node, Node::Leaf) => Shape::List,
            _ => Shape::Json,
        }
    }
}

/// The columns of a schema with their names. The fields of a struct follow it `with_nested`, and have their paths as names.
pub(super) fn all(
    schema: &SchemaDescriptor,
    with_nested: bool,
) -> Result<Vec<(String, Field)>, Unreadable> {
    let top = schema.root_schema().get_fields();
    if top.is_empty() {
        return Err(Unreadable("the file has no columns".to_owned()));
    }
    if schema.columns().iter().any(|leaf| leaf.path().parts().len() > DEPTH) {
        return Err(Unreadable(format!(
            "its fields are nested more than {DEPTH} deep, which can't be read"
        )));
    }
    let (mut builder, mut all) = (Builder { next_leaf: 0 }, Vec::new());
    for ty in top {
        let mut open = vec![(ty.name().to_owned(), builder.field(ty, (0, 0)))];
        while let Some((name, field)) = open.pop() {
            if let (Node::Struct(members), true) = (&field.node, with_nested) {
                let members = members
                    .iter()
                    .rev()
                    .map(|(own, member)| (format!("{name}.{own}"), member.clone()));
                open.extend(
                    members.filter(|(path, _)| top.iter().all(|other| other.name() != path)),
                );
            }
            all.push((name, field));
        }
    }
    Ok(all)
}

/// A definition level and a repetition level.
type Levels = (i16, i16);

struct Builder {
    next_leaf: usize,
}

impl Builder {
    /// A field of something that is there at these levels.
    fn field(&mut self, ty: &Type, (present, depth): Levels) -> Field {
        match repetition(ty) {
            Repetition::REQUIRED => self.content(ty, (present, depth)),
            Repetition::OPTIONAL => self.content(ty, (present + 1, depth)),
            Repetition::REPEATED => {
                let item = self.content(ty, (present + 1, depth + 1));
                let leaves = item.leaves.clone();
                Field { present, leaves, node: Node::List(item.into(), depth + 1) }
            }
        }
    }

    /// A value of a type that is there at these levels.
    fn content(&mut self, ty: &Type, levels: Levels) -> Field {
        let first = self.next_leaf;
        let node = if ty.is_primitive() {
            self.next_leaf += 1;
            Node::Leaf
        } else {
            self.group(ty, levels)
        };
        Field { node, present: levels.0, leaves: first..self.next_leaf }
    }

    fn group(&mut self, ty: &Type, levels: Levels) -> Node {
        let (info, inner) = (ty.get_basic_info(), (levels.0 + 1, levels.1 + 1));
        let (logical, converted) = (info.logical_type_ref(), info.converted_type());
        let is_list = logical == Some(&LogicalType::List) || converted == ConvertedType::LIST;
        let is_map = logical == Some(&LogicalType::Map)
            || matches!(converted, ConvertedType::MAP | ConvertedType::MAP_KEY_VALUE);
        let members = match ty.get_fields() {
            [entry] if repetition(entry) == Repetition::REPEATED && (is_list || is_map) => {
                let members = if entry.is_group() { entry.get_fields() } else { &[] };
                // Old programs have no group around the item, and mark that by its name.
                let is_item =
                    entry.name() == "array" || entry.name() == format!("{}_tuple", ty.name());
                return match members {
                    [key, value] if is_map => {
                        Node::Map([key, value].map(|own| self.field(own, inner)).into(), inner.1)
                    }
                    [item] if !is_item && repetition(item) != Repetition::REPEATED => {
                        Node::List(self.field(item, inner).into(), inner.1)
                    }
                    _ => Node::List(self.content(entry, inner).into(), inner.1),
                };
            }
            members => members,
        };
        let members = members.iter().map(|own| (own.name().to_owned(), self.field(own, levels)));
        Node::Struct(members.collect())
    }
}

fn repetition(ty: &Type) -> Repetition {
    let info = ty.get_basic_info();
    if info.has_repetition() { info.repetition() } else { Repetition::REQUIRED }
}
