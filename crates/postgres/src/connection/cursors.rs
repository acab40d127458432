//! Cursors: portals that statements make and read.

use cortado_engine::sql::{Query, SqlState, Statement};
use cortado_session::{Answer, Cursor, Rows, RowsReader};

use super::extended::bytes_of;
use super::{Connection, Hold, Portal};
use crate::failure::Failure;
use crate::values::Codec;

impl Connection {
    /// Keeps the rows of a query under a name.
    pub(super) fn declare(
        &mut self,
        name: &str,
        query: &Query,
        is_held: bool,
        rows: Rows,
    ) -> Result<(), Failure> {
        self.check_new_portal(name)?;
        let script = self.script(&query.text)?;
        let portal = Portal {
            room: self.room_of_portal(name, bytes_of(&script, &rows.columns))?,
            script,
            parameters: Vec::new(),
            codecs: rows.columns.iter().map(|(_, ty)| Codec::new(*ty, false)).collect(),
            columns: rows.columns.clone(),
            digits: rows.digits.clone(),
            hold: match is_held {
                false => Hold::No,
                true if self.session.is_in_transaction() => Hold::Pending,
                true => Hold::Committed,
            },
            rows: Some(rows.into_reader()?),
        };
        self.portals.insert(name.to_owned(), portal);
        Ok(())
    }

    /// Closes the portals that end with a transaction.
    pub(super) fn end_portals(&mut self, has_committed: bool) {
        self.portals.retain(|_, portal| {
            if has_committed && portal.hold == Hold::Pending {
                portal.hold = Hold::Committed;
            }
            portal.hold == Hold::Committed
        });
    }

    /// Lets the next statement see them in `pg_cursors`.
    pub(super) fn list_cursors(&mut self) {
        let named = self.portals.iter().filter(|(name, _)| !name.is_empty());
        let cursor = |(name, portal): (&String, &Portal)| Cursor {
            name: name.clone(),
            script: portal.script.clone(),
            is_held: portal.hold != Hold::No,
        };
        self.session.set_cursors(named.map(cursor).collect());
    }

    /// The next rows, as a result of their own.
    pub(super) async fn fetch(&mut self, name: &str, most: u64) -> Result<Rows, Failure> {
        let (columns, digits) =
            self.portal(name).map(|portal| (portal.columns.clone(), portal.digits.clone()))?;
        let (mut fetched, left) =
            (self.session.new_rows(columns.len())?, self.rows_of(name).await?);
        for _ in 0..most {
            let Some(row) = left.read()? else { break };
            let text = |value| String::from_utf8_lossy(value).into_owned();
            fetched.push(&Vec::from_iter(row.fields().map(|value| value.map(text))))?;
        }
        left.shrink();
        let mut rows = fetched.finish()?;
        (rows.columns, rows.digits) = (columns, digits);
        Ok(rows)
    }

    /// Skips the next rows, and returns their number.
    pub(super) async fn skip(&mut self, name: &str, most: u64) -> Result<u64, Failure> {
        let (left, mut skipped) = (self.rows_of(name).await?, 0);
        while skipped < most && left.next_row()?.is_some() {
            skipped += 1;
        }
        left.shrink();
        Ok(skipped)
    }

    /// A portal from a Bind may not have run yet.
    async fn rows_of(&mut self, name: &str) -> Result<&mut RowsReader, Failure> {
        let portal = self.portal(name)?;
        if portal.rows.is_none() && matches!(portal.script.statements(), [Statement::Query(_)]) {
            let (script, parameters) = (portal.script.clone(), portal.parameters.clone());
            self.session.bind(parameters);
            let answer = self.perform(&script, 0).await;
            self.session.bind(Vec::new());
            if let Answer::Rows(rows) = answer? {
                let portal = self.portal(name)?;
                portal.check_columns(&rows.columns)?;
                portal.rows = Some(rows.into_reader()?);
            }
        }
        let no_query =
            || Failure::new(SqlState::UNSUPPORTED, format!("the portal '{name}' has no query"));
        self.portal(name)?.rows.as_mut().ok_or_else(no_query)
    }
}
