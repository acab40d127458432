//! Chunks: the rows between operators, a few thousand at a time, as columns (Boncz, Zukowski and Nes,
//! "MonetDB/X100", CIDR 2005).

mod builder;
mod encoding;
mod keys;
mod rows;
mod spooled;
mod vector;

pub(crate) use self::builder::Builder;
pub(crate) use self::encoding::Coding;
pub(crate) use self::rows::{CHUNK_ROWS, COPY_BYTES, Chunk, Emit, Feed, Field, rows_where};
pub(crate) use self::spooled::Spooled;
pub(crate) use self::vector::Vector;
