//! The codes by which programs tell errors apart.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A SQLSTATE. The five characters mean what they mean in PostgreSQL.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SqlState([u8; 5]);

impl SqlState {
    pub const UNSUPPORTED: Self = Self(*b"0A000");
    pub const UNREACHABLE: Self = Self(*b"08006");
    pub const OUTCOME_UNKNOWN: Self = Self(*b"08007");
    pub const PROTOCOL: Self = Self(*b"08P01");
    pub const INVALID_GRANT: Self = Self(*b"0LP01");
    pub const CARDINALITY: Self = Self(*b"21000");
    pub const TOO_LONG: Self = Self(*b"22001");
    pub const OUT_OF_RANGE: Self = Self(*b"22003");
    pub const INVALID_TIME: Self = Self(*b"22007");
    pub const TIME_OVERFLOW: Self = Self(*b"22008");
    pub const SEQUENCE_LIMIT: Self = Self(*b"2200H");
    pub const DIVISION_BY_ZERO: Self = Self(*b"22012");
    pub const ENCODING: Self = Self(*b"22021");
    pub const INVALID_ARGUMENT: Self = Self(*b"22023");
    pub const INVALID_TEXT: Self = Self(*b"22P02");
    pub const INVALID_BINARY: Self = Self(*b"22P03");
    pub const INVALID_COPY: Self = Self(*b"22P04");
    /// A value of a file contradicts the type that was guessed for its column.
    pub const WRONG_GUESS: Self = Self(*b"22P04");
    pub const NOT_NULL: Self = Self(*b"23502");
    pub const FOREIGN_KEY: Self = Self(*b"23503");
    pub const UNIQUE: Self = Self(*b"23505");
    pub const CHECK: Self = Self(*b"23514");
    pub const IN_TRANSACTION: Self = Self(*b"25001");
    pub const READ_ONLY: Self = Self(*b"25006");
    pub const NO_TRANSACTION: Self = Self(*b"25P01");
    pub const FAILED_TRANSACTION: Self = Self(*b"25P02");
    pub const IDLE: Self = Self(*b"25P03");
    pub const NO_SUCH_STATEMENT: Self = Self(*b"26000");
    pub const LOGIN: Self = Self(*b"28000");
    pub const PASSWORD: Self = Self(*b"28P01");
    pub const DEPENDENTS: Self = Self(*b"2BP01");
    pub const NO_SUCH_PORTAL: Self = Self(*b"34000");
    pub const NO_SUCH_SAVEPOINT: Self = Self(*b"3B001");
    pub const NO_SUCH_DATABASE: Self = Self(*b"3D000");
    pub const NO_SUCH_SCHEMA: Self = Self(*b"3F000");
    pub const SERIALIZATION: Self = Self(*b"40001");
    pub const INVALID_STATEMENT: Self = Self(*b"42000");
    pub const FORBIDDEN: Self = Self(*b"42501");
    pub const SYNTAX: Self = Self(*b"42601");
    pub const DUPLICATE_COLUMN: Self = Self(*b"42701");
    pub const AMBIGUOUS_COLUMN: Self = Self(*b"42702");
    pub const UNDEFINED_COLUMN: Self = Self(*b"42703");
    pub const UNDEFINED_OBJECT: Self = Self(*b"42704");
    pub const DUPLICATE_OBJECT: Self = Self(*b"42710");
    pub const AMBIGUOUS_FUNCTION: Self = Self(*b"42725");
    pub const GROUPING: Self = Self(*b"42803");
    pub const TYPE_MISMATCH: Self = Self(*b"42804");
    pub const WRONG_KIND: Self = Self(*b"42809");
    pub const INVALID_FOREIGN_KEY: Self = Self(*b"42830");
    pub const CANNOT_CAST: Self = Self(*b"42846");
    pub const UNDEFINED_FUNCTION: Self = Self(*b"42883");
    pub const GENERATED_ALWAYS: Self = Self(*b"428C9");
    pub const RESERVED_NAME: Self = Self(*b"42939");
    pub const UNDEFINED_TABLE: Self = Self(*b"42P01");
    pub const UNDEFINED_PARAMETER: Self = Self(*b"42P02");
    pub const DUPLICATE_PORTAL: Self = Self(*b"42P03");
    pub const DUPLICATE_STATEMENT: Self = Self(*b"42P05");
    pub const DUPLICATE_SCHEMA: Self = Self(*b"42P06");
    pub const DUPLICATE_TABLE: Self = Self(*b"42P07");
    pub const NO_SUCH_KEY: Self = Self(*b"42P10");
    pub const INVALID_DEFINITION: Self = Self(*b"42P16");
    pub const DISK_FULL: Self = Self(*b"53100");
    pub const TOO_BUSY: Self = Self(*b"53300");
    pub const LIMIT: Self = Self(*b"54000");
    pub const WRONG_STATE: Self = Self(*b"55000");
    pub const LOCKED: Self = Self(*b"55P03");
    pub const CANCELLED: Self = Self(*b"57014");
    pub const SHUTDOWN: Self = Self(*b"57P01");
    pub const STARTING: Self = Self(*b"57P03");
    pub const JOB_FAILED: Self = Self(*b"58000");
    pub const IO: Self = Self(*b"58030");
    pub const DAMAGED: Self = Self(*b"XX001");

    /// Whether a value is the cause.
    pub fn is_of_data(self) -> bool {
        self.0.starts_with(b"22")
    }

    pub(crate) fn parse(code: &str) -> Option<Self> {
        code.as_bytes().try_into().ok().map(Self)
    }
}

impl fmt::Display for SqlState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.escape_ascii().fmt(f)
    }
}

impl fmt::Debug for SqlState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}
