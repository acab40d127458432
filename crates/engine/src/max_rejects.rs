//! How many rows a job may reject: `--max-rejects`, and the key `max_rejects` of a plan.

use std::fmt;
use std::str::FromStr;

use crate::receipt::Receipt;

/// Most rejected rows: `100`, or a share of all rows such as `0.5%`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum MaxRejects {
    /// A number of rows.
    Rows(u64),
    /// A share in percent.
    Percent(f64),
}

impl Default for MaxRejects {
    fn default() -> Self {
        Self::Rows(0)
    }
}

impl MaxRejects {
    /// Whether so many of these rows may be rejected.
    #[must_use]
    pub fn allows(self, rejected: u64, rows: u64) -> bool {
        match self {
            Self::Rows(most) => rejected <= most,
            Self::Percent(percent) => rejected as f64 * 100.0 <= percent * rows as f64,
        }
    }

    /// Whether no row may be rejected, however many there are.
    #[must_use]
    pub fn is_zero(self) -> bool {
        !self.allows(1, u64::MAX)
    }

    /// Whether some rows may be rejected, but not all. Only a client that sees the job end can hold it to that.
    #[must_use]
    pub fn needs_count(self) -> bool {
        !self.is_zero() && !self.allows(u64::MAX, u64::MAX)
    }

    /// A sentence, if the tables of a job have rejected too many rows.
    #[must_use]
    pub fn exceeded(self, receipt: &Receipt) -> Option<String> {
        let (rows, rejected) =
            receipt.tables.iter().fold((0_u64, 0_u64), |(rows, rejected), table| {
                (rows.saturating_add(table.rows_in), rejected.saturating_add(table.rows_rejected))
            });
        (!self.allows(rejected, rows)).then(|| {
            format!("{rejected} of {rows} rows were rejected, more than {self} (--max-rejects)")
        })
    }
}

impl FromStr for MaxRejects {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parsed = match text.strip_suffix('%') {
            Some(share) => share
                .parse()
                .ok()
                .filter(|percent| (0.0..=100.0).contains(percent))
                .map(Self::Percent),
            None => text.parse().ok().map(Self::Rows),
        };
        parsed
            .ok_or_else(|| format!("'{text}': expected a number of rows, or a share such as 0.5%"))
    }
}

impl fmt::Display for MaxRejects {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rows(most) => write!(to, "{most}"),
            Self::Percent(most) => write!(to, "{most}%"),
        }
    }
}
