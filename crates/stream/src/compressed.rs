//! Compression with zstd, and values that a coordinator stores compressed.

use std::cell::RefCell;

use bytes::Bytes;
use cortado_protocol::frame::{self, FrameError};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use zstd::bulk::{Compressor, Decompressor};

/// The fastest level of zstd that still codes by entropy. Higher ones make small blocks no smaller.
const LEVEL: i32 = 1;
/// Most bytes before compression.
const PLAIN_BYTES: u64 = 256 << 20;

/// How the lines of events are packed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Density {
    /// The form of a batch, whose bytes its rules fix.
    Quick,
    /// The form of a part, which takes least room.
    Dense,
}

thread_local! {
    // Making a context takes longer than compressing a small block.
    static COMPRESSOR: RefCell<Compressor<'static>> = RefCell::new(Compressor::new(LEVEL).expect("zstd has this level"));
    static DECOMPRESSOR: RefCell<Decompressor<'static>> = RefCell::default();
}

pub(crate) fn compress(plain: &[u8]) -> Vec<u8> {
    COMPRESSOR
        .with_borrow_mut(|zstd| zstd.compress(plain))
        .expect("the buffer has the greatest size of a frame")
}

/// `None` unless it is a frame of at most so many bytes.
pub(crate) fn decompress(frame: &[u8], most: usize) -> Option<Vec<u8>> {
    DECOMPRESSOR.with_borrow_mut(|zstd| zstd.decompress(frame, most)).ok()
}

/// A frame of zstd.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Compressed(pub Bytes);

impl Compressed {
    /// Encodes and compresses a value.
    pub fn of(value: &impl Serialize) -> Self {
        Self::of_bytes(&frame::to_postcard(value))
    }

    /// Compresses bytes.
    pub fn of_bytes(plain: &[u8]) -> Self {
        Self(compress(plain).into_boxed_slice().into())
    }

    /// Reads what [`Compressed::of`] made.
    ///
    /// # Errors
    /// If it is no such value.
    pub fn value<T: DeserializeOwned>(&self) -> Result<T, FrameError> {
        frame::from_postcard(&self.bytes()?)
    }

    /// Like [`Compressed::of`], with [a tail](frame::to_postcard_with_tail).
    pub fn with_tail<E: Serialize + Default + PartialEq>(value: &impl Serialize, tail: &E) -> Self {
        Self::of_bytes(&frame::to_postcard_with_tail(value, tail))
    }

    /// The bytes before compression.
    pub fn bytes(&self) -> Result<Vec<u8>, FrameError> {
        let len = zstd::zstd_safe::get_frame_content_size(&self.0).ok().flatten();
        len.filter(|len| *len <= PLAIN_BYTES)
            .and_then(|len| decompress(&self.0, len as usize))
            .ok_or(FrameError::Malformed("not a compressed value"))
    }
}
