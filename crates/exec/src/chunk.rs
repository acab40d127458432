//! Chunks: the rows between operators, a few thousand at a time, as columns (Boncz, Zukowski and Nes,
//! "MonetDB/X100", CIDR 2005).

mod builder;
mod dense;
mod encoded;
mod encoding;
mod events;
mod keys;
mod rows;
mod spooled;
mod vector;
mod width;

pub use self::builder::{Builder, CHUNK_BYTES};
pub(crate) use self::encoded::Encoded;
pub use self::encoding::Coding;
pub use self::events::{EventChunk, EventRows, VisitEvents};
pub(crate) use self::rows::Feed;
pub use self::rows::{CHUNK_ROWS, COPY_BYTES, Chunk, Emit};
pub use self::spooled::Spooled;
pub use self::vector::Vector;
pub(crate) use self::width::check_encoded;
pub use self::width::{ROW_BYTES, too_wide};
