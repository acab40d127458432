//! Encoded chunks in memory or in scratch files, which can be read any number of times.

use cortado_types::Field;

use super::{Builder, CHUNK_ROWS, COPY_BYTES, Chunk, Emit};
use crate::error::FinalError;
use crate::spill::{Run, Space};

/// A sequence of encoded chunks, in memory or in scratch files.
#[derive(Clone, Debug, Default)]
pub struct Spooled {
    /// The rows and the bytes of each chunk.
    pub chunks: Vec<(u64, Run)>,
}

impl Spooled {
    /// Appends the rows, as several chunks if they are very large.
    pub fn push(&mut self, chunk: &Chunk, space: &Space<'_>) -> Result<(), FinalError> {
        chunk.clone().emit_by(chunk.rows_within(COPY_BYTES), &mut |chunk| {
            let mut bytes = Vec::new();
            chunk.encode(&mut bytes);
            self.chunks.push((chunk.rows as u64, [space.keep(&bytes)?].into_iter().collect()));
            Ok(())
        })
    }

    pub fn rows(&self) -> u64 {
        self.chunks.iter().map(|(rows, _)| *rows).fold(0, u64::saturating_add)
    }

    /// The chunk with this number.
    pub(crate) fn get(&self, at: usize, fields: &[Field]) -> Result<Chunk, FinalError> {
        let (rows, bytes) = &self.chunks[at];
        Ok(Chunk::decode(&bytes.read()?, fields, *rows)?)
    }

    /// Emits the rows in their order. Small chunks are joined, in the same way each time.
    pub fn emit(
        &self,
        fields: &[Field],
        space: &Space<'_>,
        emit: Emit<'_>,
    ) -> Result<(), FinalError> {
        let mut small = Builder::new(fields);
        for at in 0..self.chunks.len() {
            space.between()?;
            let chunk = self.get(at, fields)?;
            if chunk.rows >= CHUNK_ROWS / 8 || self.chunks.len() == 1 {
                small.emit_rest(emit)?;
                emit(chunk)?;
            } else {
                small.append(&chunk);
                small.emit_full(emit)?;
            }
        }
        small.emit_rest(emit)
    }
}
