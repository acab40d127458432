//! Schemas, roles and grants, as the catalog has them: the definition of [one object](cortado_protocol::catalog::RIGHTS). So they
//! change in transactions, and each statement finds them in the list that it confirms anyway.
//!
//! A table, a stream or a view is in a schema by its name, such as `billing.prices`. The catalog's owner of it is its *keeper*, whose
//! mark its rows have. The keeper of a table or a plain view is its owner. A stream keeps the one that has started it, so nodes check its
//! requests against these lists (`crates/core/src/facts/rights.rs`).

mod access;
mod kind;
mod lists;

pub use self::access::{Access, Principal, Reads, Standing};
pub use self::kind::Kind;
pub use self::lists::{Acl, Rights, Target};
