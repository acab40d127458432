//! How much of the files is read for their types.

use serde::{Deserialize, Serialize};

/// The rows from which types are guessed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Depth {
    /// Pieces of large files, unless they leave a doubt.
    #[default]
    Sample,
    /// Every row.
    AllRows,
    /// Every row, after a job has failed with a value. Then NaN in Parquet is null.
    AfterMisfit,
}
