//! A batch that is stored whole: the deltas of all its partitions as one delta, compressed.
//!
//! The delta has eight bytes of its identity, a byte for the codec, and the body. The body lists partition, length
//! and content of each delta that is not empty. The identity is a hash of the body before compression, because a
//! compressor does not promise equal bytes across versions.
//!
//! The codec is LZ4 if a sample of the body shrinks. Jobs with rules 0 or 1 store a delta in every slot instead,
//! and run the same stages.

use bytes::Bytes;
use cortado_protocol::limits::ENTRY_BYTES;
use cortado_protocol::{META_SLOT, Slot, content_hash};
use cortado_types::wire::{DeltaError, Reader, put_bytes};

const PLAIN: u8 = 0;
/// The length of the body in four bytes, then a block of LZ4.
const LZ4: u8 = 1;
// The codec 2 marks a batch of a stored table.
const HEAD: usize = 9;
/// A body is compressed only if so many bytes from its middle shrink by a quarter. Less would not pay for the time.
const SAMPLE: usize = 8 << 10;
/// The deltas of a batch are no longer than an entry, and their lengths are short.
const BODY_BYTES: usize = 2 * ENTRY_BYTES;
const DAMAGED: DeltaError = DeltaError::Malformed("whole batch");

pub(crate) fn pack(deltas: &[(Slot, Bytes)]) -> Bytes {
    let mut whole =
        Vec::with_capacity(HEAD + deltas.iter().map(|(_, delta)| delta.len() + 6).sum::<usize>());
    whole.resize(HEAD, PLAIN);
    for (partition, delta) in deltas {
        whole.push(partition.0);
        put_bytes(&mut whole, delta);
    }
    let body = &whole[HEAD..];
    let identity = content_hash(body).to_le_bytes();
    let sample = &body[body.len().saturating_sub(SAMPLE) / 2..][..body.len().min(SAMPLE)];
    if 4 * lz4_flex::block::compress(sample).len() <= 3 * sample.len() {
        let compressed = lz4_flex::block::compress_prepend_size(body);
        // Whether a batch fits an entry must not depend on the compressor.
        if compressed.len() < body.len() && body.len() < ENTRY_BYTES / 2 {
            return [&identity[..], &[LZ4], &compressed].concat().into();
        }
    }
    whole[..identity.len()].copy_from_slice(&identity);
    whole.into()
}

/// What tells a whole batch from another one, however it is compressed.
#[must_use]
pub fn identity(whole: &[u8]) -> Option<u64> {
    whole.first_chunk().map(|identity| u64::from_le_bytes(*identity))
}

/// The deltas of a whole batch, with their partitions.
///
/// # Errors
/// If the bytes are no whole batch.
pub fn unpack(whole: &Bytes) -> Result<Vec<(Slot, Bytes)>, DeltaError> {
    let body = match whole.get(HEAD - 1) {
        Some(&PLAIN) => whole.slice(HEAD..),
        Some(&LZ4) => {
            let (len, block) =
                lz4_flex::block::uncompressed_size(&whole[HEAD..]).map_err(|_| DAMAGED)?;
            // No block of LZ4 grows by more.
            if len > BODY_BYTES.min(255 * block.len()) {
                return Err(DAMAGED);
            }
            lz4_flex::block::decompress(block, len).map_err(|_| DAMAGED)?.into()
        }
        _ => return Err(DAMAGED),
    };
    if identity(whole) != Some(content_hash(&body)) {
        return Err(DAMAGED);
    }
    let (mut reader, mut deltas) = (Reader(&body), Vec::<(Slot, Bytes)>::new());
    while !reader.is_empty() {
        let partition = Slot(reader.byte()?);
        if partition >= META_SLOT || deltas.last().is_some_and(|(last, _)| *last >= partition) {
            return Err(DAMAGED);
        }
        deltas.push((partition, body.slice_ref(reader.bytes()?)));
    }
    Ok(deltas)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn deltas(content: impl Fn(u64) -> u8) -> Vec<(Slot, Bytes)> {
        [0, 7, 63]
            .map(|slot| {
                (Slot(slot), (0..5_000).map(|at| content(at + 5_000 * u64::from(slot))).collect())
            })
            .into()
    }

    #[test]
    fn only_what_shrinks_is_compressed_and_the_codec_does_not_change_the_identity() {
        let (regular, random) =
            (deltas(|at| at as u8 % 7), deltas(|at| content_hash(&at.to_le_bytes()) as u8));
        assert_eq!([&regular, &random].map(|deltas| pack(deltas)[HEAD - 1]), [LZ4, PLAIN]);
        assert!(pack(&regular).len() < 500);
        for deltas in [&regular, &random, &Vec::new()] {
            assert_eq!(unpack(&pack(deltas)).as_ref(), Ok(deltas));
        }
        let compressed = pack(&regular);
        let body = lz4_flex::block::decompress_size_prepended(&compressed[HEAD..]).unwrap();
        let plain = Bytes::from([&compressed[..HEAD - 1], &[PLAIN], &body].concat());
        assert_eq!(unpack(&plain), Ok(regular));
    }

    #[test]
    fn stored_bytes_keep_their_meaning() {
        let deltas = vec![(Slot(5), Bytes::from(vec![b'a'; 60]))];
        let stored =
            Bytes::from_static(b"\x8cE\x85\xc0\x8f$y\xa4\x01>\0\0\0?\x05<a\x01\0\"`aaaaaa");
        assert_eq!(unpack(&stored), Ok(deltas));
    }

    #[test]
    fn no_damaged_byte_changes_a_batch() {
        let right = deltas(|at| at as u8 % 7);
        let whole = pack(&right);
        for at in 0..whole.len() {
            let mut damaged = whole.to_vec();
            damaged[at] ^= 0x81;
            assert!(unpack(&damaged.into()).is_err(), "byte {at}");
            assert!(unpack(&whole.slice(..at)).is_err(), "{at} bytes");
        }
    }
}
