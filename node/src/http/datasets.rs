//! Datasets over HTTP: programs send files to this node, and submit jobs that read them. The node does for them
//! what `cortado run` does elsewhere.
//!
//! ```text
//! PUT, or POST and PATCH (tus) ──▶ folder: files on this node's disk
//! POST /api/v1/jobs            ──▶ submission: the job ──▶ sending: its batches, until it has ended
//! POST /api/v1/sql             ──▶ queried: the files that a statement names
//! ```

mod asked;
pub(super) mod cleanup;
mod disk;
pub(super) mod files;
mod folder;
mod locks;
pub(super) mod queried;
mod receiving;
pub(super) mod sending;
pub(super) mod store;
pub(super) mod submission;
pub(super) mod tus;
mod upload;
