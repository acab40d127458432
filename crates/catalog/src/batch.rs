//! How many changes travel in one message.

use crate::change::Change;

/// Most bytes of the changes in a message. A larger change travels alone.
const BYTES: usize = 1 << 20;

/// The length of a change in messages and files.
pub(crate) fn encoded_len(change: &Change) -> usize {
    postcard::serialized_size(change).expect("changes serialize")
}

/// The bytes that were offered to a message.
#[derive(Default)]
pub(crate) struct BatchSize(usize);

impl BatchSize {
    /// Whether the message takes a further change of this length. After one refusal it takes none.
    pub(crate) const fn admits(&mut self, bytes: usize) -> bool {
        let is_first = self.0 == 0;
        self.0 += bytes;
        is_first || self.0 <= BYTES
    }
}
