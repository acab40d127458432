//! The signatures of the functions that are computed row by row.

use cortado_types::{Element, Type};

use crate::kernels::rowwise::{Computed, Row};

pub(crate) type ComputeRow = for<'a> fn(&Row<'a>) -> Computed<'a>;

#[derive(Clone, Copy)]
pub(crate) struct Signature {
    pub(crate) takes: &'static [Param],
    pub(crate) gives: Param,
    /// So many of the last arguments may be missing.
    pub(crate) optional: usize,
    /// Whether the last argument may be repeated.
    pub(crate) is_variadic: bool,
    /// A null among so many of the first arguments gives null.
    pub(crate) strict: usize,
    pub(crate) compute: ComputeRow,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Param {
    Of(Type),
    /// All such arguments, and the items of all [`Param::Array`], get one type.
    Item,
    Array,
    /// The same for timestamps.
    Moment,
    Number,
    /// Any value, as `to_jsonb` gives it.
    AsJson,
    /// The name of the session's zone. The compiler adds it as the first argument.
    Zone,
}

pub(crate) const INT: Param = Param::Of(Type::Int);
pub(crate) const INTS: Param = Param::Of(Type::Array(Element::Int));
pub(crate) const BOOL: Param = Param::Of(Type::Bool);
pub(crate) const TEXT: Param = Param::Of(Type::Text);
pub(crate) const TEXTS: Param = Param::Of(Type::Array(Element::Text));
