//! Objects in S3, and in services that speak its protocol. Only the client uses this crate.
//!
//! Keys come from the environment alone. Without any, requests are not signed: no metadata service is ever asked.

mod bucket;
mod connect;
mod error;
mod exchange;
mod http;
mod keys;
mod settings;

pub use self::bucket::{Bucket, Listed, SCHEME};
pub use self::error::Error;
