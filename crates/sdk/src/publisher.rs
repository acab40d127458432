//! The publisher of a stream, as `cortado events publish` and the HTTP server of a node both run it.
//!
//! ```text
//! text ──▶ Framer ──▶ Events ──▶ Live ──▶ Port ──▶ the cluster
//! ```
//!
//! The [`Framer`] cuts JSON in any form into lines, and [`Events`] collects the lines of one batch. A publisher
//! sends its batches in [`generation`]s. [`Live`] sends batches that can't be made again, such as those of a pipe
//! or a [`Post`]. Batches that can be made again may be sent in any order; [`Repeatable`](crate::repeatable::Repeatable) does that,
//! with the same generations and the same [`Watermark`]. All requests leave through a [`Port`].

mod events;
mod framer;
pub mod generation;
mod header;
mod invalid;
mod live;
mod port;
mod post;
mod schemas;
mod verdict;
mod watermark;

pub use events::{Events, Line};
pub use framer::Framer;
pub use header::{Stamp, now_ms};
pub use invalid::{Flaw, Invalid};
pub use live::{Live, LiveOptions, Naming, Stored};
pub use port::{Outcome, Port, refused_batch};
pub use post::{Chosen, Offer, Post, PostError, Posted};
pub use schemas::{newest_rules, repeatable_schemas};
pub use verdict::Verdict;
pub use watermark::Watermark;
