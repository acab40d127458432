//! A string arena for the texts that functions make. They are kept behind those of the batch, within a limit.

use cortado_types::batch::{Column, Span, Texts};
use cortado_types::steps::{self, Interrupted};

/// The functions make more texts of a batch than there is memory for, or they are [interrupted](steps).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Full;

/// The result of a kernel that makes texts.
pub(crate) type Built = Result<Column, Full>;

impl From<Interrupted> for Full {
    fn from(Interrupted: Interrupted) -> Self {
        Self
    }
}

/// The texts of a batch, and those that the function at work adds.
pub(crate) struct StringArena<'a> {
    texts: Texts<'a>,
    /// The span number of the first new byte.
    base: usize,
    bytes: Vec<u8>,
    /// Where the text begins that is being written.
    start: usize,
    /// Most new bytes.
    room: usize,
}

impl<'a> StringArena<'a> {
    pub(crate) fn new(texts: Texts<'a>, room: usize) -> Self {
        let base = texts.payload.len() + texts.side.len();
        Self { texts, base, bytes: Vec::new(), start: 0, room }
    }

    pub(crate) fn get(&self, span: Span) -> &'a [u8] {
        self.texts.get(span)
    }

    /// Continues the open text.
    pub(crate) fn push(&mut self, text: &[u8]) -> Result<(), Full> {
        if text.len() > self.room - self.bytes.len() {
            return Err(Full);
        }
        steps::take(1 + text.len())?;
        self.bytes.extend_from_slice(text);
        Ok(())
    }

    /// Ends the open text.
    pub(crate) fn close(&mut self) -> Span {
        let start = std::mem::replace(&mut self.start, self.bytes.len());
        ((self.base + start) as u32, (self.base + self.bytes.len()) as u32)
    }

    /// All new texts.
    pub(crate) fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }
}
