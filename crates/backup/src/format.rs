//! The frame of every file: a line with the version, the content, and 16 bytes of a hash of both and of the file's name.

use bytes::Bytes;
use cortado_protocol::wide_hash;

const HEAD: &[u8] = b"cortado backup 1\n";

pub(crate) const DAMAGED: &str = "is damaged";
pub(crate) const NEWER: &str = "is of a newer release; update this program";

fn checksum(name: &str, bytes: &[u8]) -> [u8; 16] {
    (wide_hash(name.as_bytes()) ^ wide_hash(bytes)).to_le_bytes()
}

pub(crate) fn seal(name: &str, content: &[u8]) -> Bytes {
    let mut file = Vec::with_capacity(HEAD.len() + content.len() + size_of::<u128>());
    file.extend_from_slice(HEAD);
    file.extend_from_slice(content);
    file.extend(checksum(name, &file));
    file.into()
}

/// The content of a file, or the end of a sentence about the file.
pub(crate) fn open(name: &str, file: &Bytes) -> Result<Bytes, &'static str> {
    let (framed, _) = file
        .split_last_chunk()
        .filter(|(framed, sum)| **sum == checksum(name, framed))
        .ok_or(DAMAGED)?;
    framed.strip_prefix(HEAD).map(|content| file.slice_ref(content)).ok_or(NEWER)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_flipped_bit_every_cut_and_another_name_are_damage() {
        let file = seal("a", b"content");
        assert_eq!(open("a", &file), Ok("content".into()));
        assert_eq!(open("b", &file), Err(DAMAGED));
        for bit in 0..8 * file.len() {
            let mut flipped = file.to_vec();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(
                [open("a", &flipped.into()), open("a", &file.slice(..bit / 8))],
                [Err(DAMAGED), Err(DAMAGED)]
            );
        }
    }

    #[test]
    fn a_later_version_is_no_damage() {
        let head = b"cortado backup 2\n";
        assert_eq!(open("a", &[&head[..], &checksum("a", head)].concat().into()), Err(NEWER));
    }
}
