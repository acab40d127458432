//! Cursors: portals that statements make and read.

use cortado_engine::sql::{Query, SqlState, Statement};
use cortado_session::{Answer, Rows, RowsReader};

use super::extended::bytes_of;
use super::{Connection, Portal};
use crate::failure::Failure;
use crate::values::Codec;

impl Connection {
    /// Keeps the rows of a query under a name.
    pub(super) fn declare(&mut self, name: &str, query: &Query, rows: Rows) -> Result<(), Failure> {
        self.check_new_portal(name)?;
        let script = self.script(&query.text)?;
        let portal = Portal {
            room: self.room_of_portal(name, bytes_of(&script, &rows.columns))?,
            script,
            parameters: Vec::new(),
            codecs: rows.columns.iter().map(|(_, ty)| Codec::new(*ty, false)).collect(),
            columns: rows.columns.clone(),
            rows: Some(rows.into_reader()?),
        };
        self.portals.insert(name.to_owned(), portal);
        Ok(())
    }

    /// The next rows, as a result of their own.
    pub(super) async fn fetch(&mut self, name: &str, most: u64) -> Result<Rows, Failure> {
        let columns = self.portal(name)?.columns.clone();
        let (mut fetched, left) =
            (self.session.new_rows(columns.len())?, self.rows_of(name).await?);
        for _ in 0..most {
            let Some(row) = left.read()? else { break };
            let text = |value| String::from_utf8_lossy(value).into_owned();
            fetched.push(&Vec::from_iter(row.fields().map(|value| value.map(text))))?;
        }
        left.shrink();
        let mut rows = fetched.finish()?;
        rows.columns = columns;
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
