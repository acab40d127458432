//! Values that a node keeps of many jobs and reads for few: their encoded form takes one small
//! allocation instead of a dozen.

use std::marker::PhantomData;

use cortado_protocol::frame;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// An encoded value.
#[derive(Clone)]
pub(crate) struct Packed<T> {
    bytes: Box<[u8]>,
    of: PhantomData<T>,
}

impl<T: Serialize + DeserializeOwned> Packed<T> {
    pub(crate) fn new(value: &T) -> Self {
        Self { bytes: Box::from(&frame::to_postcard(value)[..]), of: PhantomData }
    }

    /// Length of its encoded form, in bytes.
    pub(crate) fn len(&self) -> usize {
        self.bytes.len()
    }

    /// A copy of the value.
    pub(crate) fn get(&self) -> T {
        frame::from_postcard(&self.bytes).expect("these bytes were encoded by `new`")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_read_as_it_was_written() {
        let value = vec![("stores".to_owned(), 7_u64), (String::new(), u64::MAX)];
        assert_eq!(Packed::new(&value).get(), value);
    }
}
