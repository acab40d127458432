//! The relations of `pg_catalog` and `information_schema`. `docs/reference/catalog.md` describes them.
//!
//! A session lists what it sees as an [`Inventory`]. The rows of a [`Layout`] are a function of that, and a query reads
//! them like those of any table.

mod cache;
mod changes;
mod classes;
mod columns;
mod constants;
mod contents;
mod holders;
mod inventory;
mod keys;
mod layout;
mod letters;
mod oids;
mod owners;
mod sequences;
mod sheet;

pub(crate) use self::cache::{Known, Shapes};
pub(crate) use self::changes::changes_of;
pub(crate) use self::contents::{Contents, contents_of};
pub(crate) use self::holders::Holders;
pub(crate) use self::inventory::{Entry, Inventory, Shape, Viewer};
pub(crate) use self::layout::Layout;
pub(crate) use self::letters::open_letters;
pub(crate) use self::oids::Schema;
pub(crate) use self::sequences::row_of_sequence;
pub(crate) use self::sheet::{Packed, Sheet};
