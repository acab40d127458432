//! `SHOW CREATE`: the statement that makes something again.

use cortado_engine::Type;
use cortado_engine::sql::{NamedQuery, SqlState, StoredColumn, quoted};
use cortado_protocol::catalog::{ObjectKind, Stripes};

use super::Session;
use crate::answer::Answer;
use crate::error::Error;
use crate::kind::Kind;
use crate::rows::Rows;
use crate::tables::Table;

impl Session {
    pub(super) async fn show_create(&mut self, name: &str) -> Result<Answer, Error> {
        let statement = match self.backend.resolve(name).await?.filter(|of| of.exists) {
            Some(of) if of.kind == ObjectKind::Table => {
                Some(of_table(&self.backend.table(of.id, Stripes::NONE).await?))
            }
            Some(of) => Some(of_query(&of.name, &self.backend.query(of.id).await?)),
            None => None,
        };
        if statement.is_none() {
            return Err(Error::coded(
                SqlState::UNDEFINED_TABLE,
                self.missing(Kind::Table, name).await?,
            ));
        }
        Rows::of(&self.options.temporary, &[("statement", Type::Text)], [vec![statement]])
            .map(Answer::Rows)
    }
}

fn of_table(table: &Table) -> String {
    let column = |of: &StoredColumn| {
        let not_null = if of.constraints.not_null { " NOT NULL" } else { "" };
        let default = of
            .constraints
            .default
            .as_ref()
            .map(|value| format!(" DEFAULT {value}"))
            .unwrap_or_default();
        format!("{} {}{not_null}{default}", quoted(&of.name), of.type_name())
    };
    let mut items = Vec::from_iter(table.stored().visible().map(column));
    items.extend((!table.key().is_empty()).then(|| format!("PRIMARY KEY ({})", list(table.key()))));
    format!("CREATE TABLE {} ({})", quoted(&table.name), items.join(", "))
}

fn of_query(name: &str, view: &NamedQuery) -> String {
    format!(
        "CREATE VIEW {} ({}) AS {}",
        quoted(name),
        list(view.columns.iter().map(|(_, name)| &**name)),
        view.text
    )
}

fn list<'n>(names: impl IntoIterator<Item = &'n str>) -> String {
    Vec::from_iter(names.into_iter().map(quoted)).join(", ")
}
