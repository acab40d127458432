//! Why a schema can't be compiled.

/// Why a text is no schema that can be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SchemaError {
    /// The text is no JSON, by the parser's reason.
    #[error("not JSON: {0}")]
    NotJson(String),
    /// The JSON is no schema, by the validator's reason.
    #[error("not a JSON Schema: {0}")]
    NotSchema(String),
    /// All schemas of the set together take too much memory.
    #[error(
        "the schemas are too complex: they have a limit of {mib} MiB when compiled; use fewer patterns, and maxLength in \
         place of long repetitions"
    )]
    SetTooLarge {
        /// The limit.
        mib: usize,
    },
    /// One value would take too many checks.
    #[error(
        "the schema is too complex: the limit for one value is {subschemas} subschemas in {levels} levels, with each use \
         of a $ref"
    )]
    TooManyChecks {
        /// The limit of subschemas.
        subschemas: usize,
        /// The limit of their depth.
        levels: usize,
    },
}
