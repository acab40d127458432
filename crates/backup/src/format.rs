//! The frame of every file: a line with the version, the content, and 16 bytes of a hash of both and of the file's name.

use bytes::Bytes;
use cortado_protocol::wide_hash;

const HEAD: &[u8] = b"cortado backup 1\n";

/// What is wrong with a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    Missing,
    Damaged,
    /// A newer release has written it.
    Newer,
}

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

/// The content of a file.
pub(crate) fn open(name: &str, file: &Bytes) -> Result<Bytes, Fault> {
    let (framed, _) = file
        .split_last_chunk()
        .filter(|(framed, sum)| **sum == checksum(name, framed))
        .ok_or(Fault::Damaged)?;
    framed.strip_prefix(HEAD).map(|content| file.slice_ref(content)).ok_or(Fault::Newer)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_flipped_bit_every_cut_and_another_name_are_damage() {
        let file = seal("a", b"content");
        assert_eq!(open("a", &file), Ok("content".into()));
        assert_eq!(open("b", &file), Err(Fault::Damaged));
        for bit in 0..8 * file.len() {
            let mut flipped = file.to_vec();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(
                [open("a", &flipped.into()), open("a", &file.slice(..bit / 8))],
                [Err(Fault::Damaged), Err(Fault::Damaged)]
            );
        }
    }

    #[test]
    fn a_later_version_is_no_damage() {
        let head = b"cortado backup 2\n";
        assert_eq!(
            open("a", &[&head[..], &checksum("a", head)].concat().into()),
            Err(Fault::Newer)
        );
    }
}
