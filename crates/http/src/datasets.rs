//! Datasets over HTTP: programs send files to this node, and submit jobs that read them. The node does for them
//! what `cortado run` does elsewhere.
//!
//! ```text
//! PUT, or POST and PATCH (tus) ──▶ folder: files on this node's disk
//! POST /api/v1/jobs            ──▶ submission: the job ──▶ sending: its batches, until it has ended
//! POST /api/v1/sql             ──▶ queried: the files that a statement names
//! ```

mod asked;
pub(crate) mod cleanup;
pub(crate) mod disk;
pub(crate) mod files;
mod folder;
mod locks;
pub(crate) mod queried;
pub(crate) mod reading;
mod receiving;
pub(crate) mod sending;
pub(crate) mod store;
pub(crate) mod submission;
pub(crate) mod tus;
mod upload;
