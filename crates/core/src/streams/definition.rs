//! Definitions in the job log of a stream are compiled when they are first needed.

use cortado_protocol::client::{ClientError, ErrorKind};

/// A definition that its coordinator had accepted can't be compiled here. Trying again does not help.
#[derive(Clone, Debug, thiserror::Error)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum DefinitionError {
    /// The columns of a schema set.
    #[error("{why}")]
    Columns { why: String },
    /// The query of a view.
    #[error("the view '{name}' can't be read: {why}")]
    View { name: String, why: String },
}

impl From<DefinitionError> for ClientError {
    fn from(error: DefinitionError) -> Self {
        Self::new(ErrorKind::BadInput, error.to_string())
    }
}
