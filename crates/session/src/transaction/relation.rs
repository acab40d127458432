//! A table, a stream or a view that a name has led to.

use cortado_protocol::catalog::Object;

use crate::views::named::{NamedStream, NamedView};
use cortado_rights::Target;

pub(crate) enum Relation {
    /// A table, a plain view or a snapshot. It may lack its content.
    Object(Object),
    Stream(NamedStream),
    View(NamedView),
}

impl Relation {
    pub(crate) fn target(&self) -> Target<'_> {
        match self {
            Self::Object(object) => object.into(),
            Self::Stream(stream) => stream.target(),
            Self::View(view) => view.target(),
        }
    }
}
