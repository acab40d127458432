//! Chunks: the rows between operators, a few thousand at a time, as columns (Boncz, Zukowski and Nes,
//! "MonetDB/X100", CIDR 2005).

mod builder;
mod encoding;
mod events;
mod keys;
mod rows;
mod spooled;
mod vector;
mod width;

pub(crate) use self::builder::Builder;
pub(crate) use self::encoding::Coding;
pub use self::events::{EventChunk, EventRows, Value, VisitEvents};
pub use self::rows::Field;
pub(crate) use self::rows::{CHUNK_ROWS, COPY_BYTES, Chunk, Emit, Feed, rows_where};
pub(crate) use self::spooled::Spooled;
pub(crate) use self::vector::Vector;
pub(crate) use self::width::{ROW_BYTES, check_encoded, too_wide};
