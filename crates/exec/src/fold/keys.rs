//! The keys of the groups in one partition, as they are encoded, and the search for a key's group.

use cortado_protocol::content_hash;
use cortado_types::ColumnType;
use cortado_types::wire::{DeltaError, Reader};
use hashbrown::HashTable;

use crate::group::{first_bytes, hash_words};

/// Encoded keys, one after the other.
#[derive(Default)]
pub(super) struct Encoded {
    bytes: Vec<u8>,
    ends: Vec<usize>,
}

impl Encoded {
    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }

    pub(super) fn get(&self, at: usize) -> &[u8] {
        let start = if at == 0 { 0 } else { self.ends[at - 1] };
        &self.bytes[start..self.ends[at]]
    }

    pub(super) fn reader(&self) -> Reader<'_> {
        Reader(&self.bytes)
    }

    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
        self.ends.push(self.bytes.len());
    }
}

/// A key of less than 16 bytes with its length, so that two words tell it from all others. Of a longer key
/// its hash and [`LONG`].
type Print = [u64; 2];
const LONG: u64 = u64::MAX;

/// The encoded keys of a partition's groups, with a hash table that finds a key's group.
pub(super) struct Keys {
    pub(super) types: Vec<ColumnType>,
    pub(super) encoded: Encoded,
    /// One for each group.
    prints: Vec<Print>,
    table: HashTable<u32>,
}

impl Keys {
    pub(super) fn new(types: Vec<ColumnType>) -> Self {
        Self { types, encoded: Encoded::default(), prints: Vec::new(), table: HashTable::new() }
    }

    pub(super) fn len(&self) -> usize {
        self.encoded.len()
    }

    /// Bytes of memory that it takes.
    pub(super) fn bytes(&self) -> usize {
        let Encoded { bytes, ends } = &self.encoded;
        // A group's number and a byte of its hash, plus the free room of a hash table.
        let table = self.table.capacity() * (size_of::<u32>() + 1) * 8 / 7;
        let prints = self.prints.capacity() * size_of::<Print>();
        bytes.capacity() + ends.capacity() * size_of::<usize>() + prints + table
    }

    /// Makes room in the table for so many more groups, and gives back room far beyond that.
    pub(super) fn expect(&mut self, groups: usize) {
        let hash = |group: &u32| hash_words(&self.prints[*group as usize]);
        self.table.shrink_to(2 * (self.prints.len() + groups), hash);
        self.table.reserve(groups, hash);
    }

    /// Reads a key, and returns the number of its group. A new key gets the next number.
    #[inline(always)]
    pub(super) fn group(&mut self, reader: &mut Reader<'_>) -> Result<u32, DeltaError> {
        let before = reader.0;
        let key = reader.skip_values(&self.types)?;
        let print = match key.len() {
            len @ ..16 => first_bytes(before, len),
            _ => [content_hash(key), LONG],
        };
        let equal = |group: &u32| {
            let (group, [low, high]) = (*group as usize, self.prints[*group as usize]);
            low == print[0] && high == print[1] && (high != LONG || self.encoded.get(group) == key)
        };
        match self.table.find(hash_words(&print), equal) {
            Some(group) => Ok(*group),
            None => self.add_group(key, print),
        }
    }

    /// Only a new key has to be checked: all others are equal to one that was.
    #[inline(never)]
    fn add_group(&mut self, key: &[u8], print: Print) -> Result<u32, DeltaError> {
        if !key.is_ascii() && self.types.iter().any(|column| column.ty.is_bytes()) {
            Reader(key).values(&self.types)?;
        }
        let group = self.len() as u32;
        self.encoded.push(key);
        self.prints.push(print);
        let hash = |group: &u32| hash_words(&self.prints[*group as usize]);
        self.table.insert_unique(hash(&group), group, hash);
        Ok(group)
    }
}

#[cfg(test)]
mod tests {
    use cortado_types::Type;
    use cortado_types::wire::put_bytes;

    use super::*;

    fn groups(texts: &[Vec<u8>]) -> Result<Vec<u32>, DeltaError> {
        let mut keys = Keys::new(vec![ColumnType { ty: Type::Text, nullable: false }]);
        let mut bytes = Vec::new();
        texts.iter().for_each(|text| put_bytes(&mut bytes, text));
        let mut reader = Reader(&bytes);
        texts.iter().map(|_| keys.group(&mut reader)).collect()
    }

    #[test]
    fn keys_of_any_length_are_told_apart_by_their_last_byte_and_not_by_what_follows() {
        let of_len = |len| [0, 1].map(|last| [vec![0; len], vec![last]].concat());
        let texts: Vec<_> = (0..20).flat_map(of_len).collect();
        let twice: Vec<_> = texts.iter().chain(texts.iter().rev()).cloned().collect();
        assert_eq!(groups(&twice), Ok((0..40).chain((0..40).rev()).collect()));
    }

    #[test]
    fn a_key_that_is_no_utf_8_is_refused() {
        assert_eq!(groups(&["é".into()]), Ok(vec![0]));
        assert!(groups(&[b"a".into(), b"\xff".into()]).is_err());
    }
}
