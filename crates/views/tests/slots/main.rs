//! What mappers and the owners of slots do with a stream that has columns.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod columns;
mod folds;
mod keys;
mod storage;
mod stream;
