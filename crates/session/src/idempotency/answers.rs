//! The answers that a key keeps, as JSON.

use std::collections::BTreeMap;

use cortado_engine::Type;
use cortado_engine::sql::{SqlState, Statement};
use cortado_sdk::Error;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{Answer, Rows, StatementContext};

/// The answers of so many of a transaction's last changes are kept, beside those with rows.
const CHANGES: usize = 1_000;
/// Most bytes of the rows of a transaction.
const ROWS_BYTES: usize = 256 << 10;
/// The key under which an answer has its rows.
const ROWS: &str = "Rows";

#[derive(Serialize, Deserialize)]
struct KeptRows {
    columns: Vec<(String, Type)>,
    digits: BTreeMap<usize, u8>,
    values: Vec<Vec<Option<String>>>,
}

/// The answers of a transaction, by the places of their statements.
#[derive(Clone, Default)]
pub(crate) struct Answers {
    all: BTreeMap<usize, Value>,
    /// Those of all rows, also of the ones that were too many to keep.
    rows_bytes: usize,
    has_change: bool,
}

impl Answers {
    /// Keeps the answer of a change or of a query, if the statement has a key.
    pub(crate) fn add(&mut self, cx: StatementContext<'_>, answer: &Answer) -> Result<(), Error> {
        if cx.env.idempotency_key.is_none() {
            return Ok(());
        }
        let is_change = cx.statement().is_some_and(Statement::is_change);
        self.has_change |= is_change;
        match answer {
            Answer::Rows(rows) => {
                self.rows_bytes = self.rows_bytes.saturating_add(rows.bytes()?);
                if self.rows_bytes <= ROWS_BYTES {
                    let (columns, digits) = (rows.columns.clone(), rows.digits.clone());
                    let kept = KeptRows { columns, digits, values: rows.values(usize::MAX)? };
                    self.all.insert(cx.at, json!({ ROWS: kept }));
                }
            }
            _ if is_change => _ = self.all.insert(cx.at, json!(answer)),
            _ => {}
        }
        Ok(())
    }

    /// Their stored form; `None` if the transaction changes nothing.
    pub(super) fn to_text(&self) -> Result<Option<String>, Error> {
        if !self.has_change {
            return Ok(None);
        } else if self.rows_bytes > ROWS_BYTES {
            let message = format!(
                "an idempotency key keeps at most {} KiB of the rows that a transaction returns; nothing was stored, \
                 so return fewer, or query them after the COMMIT",
                ROWS_BYTES >> 10
            );
            return Err(Error::coded(SqlState::LIMIT, message));
        }
        let last = self.all.iter().rev().enumerate();
        let kept =
            last.filter(|(later, (_, answer))| *later < CHANGES || answer.get(ROWS).is_some());
        Ok(Some(json!(BTreeMap::from_iter(kept.map(|(_, answer)| answer))).to_string()))
    }

    pub(super) fn of_text(text: &str) -> Result<Self, Error> {
        Ok(Self { all: serde_json::from_str(text).map_err(unreadable)?, ..Self::default() })
    }

    /// Whether it has the same rows wherever other answers have some.
    pub(crate) fn has_rows_of(&self, other: &Self) -> bool {
        let mut with_rows = other.all.iter().filter(|(_, answer)| answer.get(ROWS).is_some());
        with_rows.all(|(at, answer)| self.all.get(at) == Some(answer))
    }

    /// The first answer of a statement; `None` if it changes nothing, and has to run again.
    pub(crate) fn take(&mut self, cx: StatementContext<'_>) -> Result<Option<Answer>, Error> {
        let Some(mut answer) = self.all.remove(&cx.at) else {
            return Ok(cx
                .statement()
                .is_some_and(Statement::is_change)
                .then_some(Answer::Unchanged));
        };
        let Some(rows) = answer.get_mut(ROWS) else {
            return serde_json::from_value(answer).map(Some).map_err(unreadable);
        };
        let KeptRows { columns, digits, values } =
            serde_json::from_value(rows.take()).map_err(unreadable)?;
        let columns = Vec::from_iter(columns.iter().map(|(name, ty)| (&**name, *ty)));
        Ok(Some(Answer::Rows(Rows { digits, ..Rows::of(cx.folder(), &columns, values)? })))
    }
}

fn unreadable(why: serde_json::Error) -> Error {
    Error::incomplete(format!("the change was made, but its answer can't be read: {why}"))
}
