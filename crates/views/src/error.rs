//! The errors of a view's tree.

use cortado_engine::{DeltaError, FinalError};
use cortado_protocol::frame::FrameError;

/// Why a view's tree can't be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TreeError {
    /// This node lacks a segment.
    #[error("a segment of the view is not on this node")]
    Missing,
    /// Stored bytes are not what they should be.
    #[error("the state of the view can't be read")]
    Malformed,
    /// The view's query fails.
    #[error("{0}")]
    Query(String),
}

impl From<FrameError> for TreeError {
    fn from(_: FrameError) -> Self {
        Self::Malformed
    }
}

impl<P, F> From<postcard::DeserializerError<P, F>> for TreeError {
    fn from(_: postcard::DeserializerError<P, F>) -> Self {
        Self::Malformed
    }
}

impl<P, F> From<postcard::SerializerError<P, F>> for TreeError {
    fn from(_: postcard::SerializerError<P, F>) -> Self {
        Self::Malformed
    }
}

impl From<DeltaError> for TreeError {
    fn from(_: DeltaError) -> Self {
        Self::Malformed
    }
}

impl From<FinalError> for TreeError {
    fn from(error: FinalError) -> Self {
        Self::Query(error.to_string())
    }
}
