//! `SHOW CREATE`: the statement that makes something again.

use cortado_engine::Type;
use cortado_engine::sql::{
    Choice, NamedQuery, OnCommit, Query, Settings, Shown, SqlState, StoredColumn, quoted,
};
use cortado_protocol::catalog::{Object, ObjectKind, Stripes};
use cortado_stream::{SchemaSet, statement_of, with_options};

use super::{Session, Turn, columns_of};
use crate::answer::Answer;
use crate::error::Error;
use crate::kind::Kind;
use crate::listener::Event;
use crate::rows::Rows;
use crate::tables::Table;
use crate::views::options;

impl Session {
    pub(super) async fn show_create(
        &mut self,
        turn: Turn<'_>,
        shown: Shown,
        name: &str,
    ) -> Result<Answer, Error> {
        let object = self.backend.resolve(name).await?.filter(|of| of.exists);
        let statement = match (shown, object) {
            (Shown::Table, Some(of)) if of.kind == ObjectKind::Table => {
                let table = self.backend.table(of.id, Stripes::NONE).await?;
                let (settings, all) = (self.variables.settings(), table.columns.iter());
                for column in all.filter(|of| {
                    of.constraints.default.is_some() && of.constraints.settings != settings
                }) {
                    let (name, needed) =
                        (&column.name, statements_of(&column.constraints.settings));
                    turn.listener.tell(Event::Note(&format!(
                        "the default of the column '{name}' was made after {needed}"
                    )));
                }
                Some(of_table(&table, &settings))
            }
            (Shown::View, Some(of)) if of.kind == ObjectKind::View => {
                Some(self.of_query(turn, &of).await?)
            }
            _ if self.backend.port().is_none() => None,
            (Shown::Table, _) => None,
            (Shown::Stream, _) => self.of_stream(turn, name).await?,
            (Shown::View | Shown::MaterializedView, _) => self.of_view(turn, name).await?,
        };
        if statement.is_none() {
            let wanted = match shown {
                Shown::Table => Kind::Table,
                Shown::Stream => Kind::Stream,
                Shown::View | Shown::MaterializedView => Kind::View,
            };
            return Err(match self.backend.kind_of(name).await?.filter(|kind| *kind != wanted) {
                Some(kind) => Error::coded(
                    SqlState::WRONG_KIND,
                    format!("'{name}' is a {kind}; write SHOW CREATE {}", kind.keywords()),
                ),
                None => Error::coded(SqlState::UNDEFINED_TABLE, self.missing(wanted, name).await?),
            });
        }
        Rows::of(&self.options.temporary, &[("statement", Type::Text)], [vec![statement]])
            .map(Answer::Rows)
    }

    async fn of_query(&mut self, turn: Turn<'_>, view: &Object) -> Result<String, Error> {
        let resolved = self.resolve_query(view.id).await?;
        let NamedQuery { mut text, columns, settings, .. } = resolved.query;
        turn.warn(resolved.changes.iter().map(String::as_str));
        self.warn_of_settings(turn, &settings);
        let turn = Turn { settings: Some(&settings), ..turn };
        let (own, names): (Vec<_>, Vec<_>) =
            columns.iter().map(|(own, name)| (&**own, &**name)).unzip();
        // A `*` may stand for more columns by now. The text does not bind if it is another owner's.
        let now = self.plan_query(turn.aside(), &Query::generated(text.clone())).await;
        if now.is_ok_and(|now| !columns_of(&now).iter().map(|(name, _)| name).eq(&own)) {
            text = format!("SELECT {} FROM ({text}) AS {}", list(own), quoted(&view.name));
        }
        Ok(format!("CREATE VIEW {} ({}) AS {text}", quoted(&view.name), list(names)))
    }

    async fn of_stream(&mut self, turn: Turn<'_>, name: &str) -> Result<Option<String>, Error> {
        let (port, directory) = self.backend.streams().await?;
        let Some(stream) = directory.stream(name) else { return Ok(None) };
        let (schema, _) = stream.typed_schema(&*port).await?;
        if schema.files.iter().any(|file| file.name != SchemaSet::COLUMNS_FILE) {
            turn.listener.tell(Event::Warning(
                "the stream also has JSON Schemas, which no statement can give it",
            ));
        }
        let refused = || {
            Error::coded(
                SqlState::UNSUPPORTED,
                format!("only its TOML plan can make the stream '{name}' again"),
            )
        };
        statement_of(stream.listed.bare(), &schema.text, &schema.columns)
            .map(Some)
            .ok_or_else(refused)
    }

    async fn of_view(&mut self, turn: Turn<'_>, name: &str) -> Result<Option<String>, Error> {
        let (port, directory) = self.backend.streams().await?;
        let Some(named) = directory.view(name) else { return Ok(None) };
        self.backend.require_catalog().await?;
        let Some(open) = named.open(&*port).await? else { return Ok(None) };
        self.warn_of_settings(turn, open.view.settings());
        let spec = named.options(&*port).await?;
        if spec.webhook.is_some() {
            let warning =
                "the webhook's secret, its headers and the path of its URL are left out; add them";
            turn.listener.tell(Event::Warning(warning));
        }
        if directory.stream(open.view.stream()).is_none_or(|of| of.job() != named.stream.job()) {
            turn.listener.tell(Event::Warning(&format!(
                "the query says {}; write {} there, which is the stream's name now",
                open.view.stream(),
                named.stream.name
            )));
        }
        let options = with_options(&options::of_spec(&spec));
        Ok(Some(format!(
            "CREATE MATERIALIZED VIEW {}{options} AS {}",
            quoted(&named.bare),
            open.view.query()
        )))
    }

    fn warn_of_settings(&self, turn: Turn<'_>, of_view: &Settings) {
        if *of_view != self.variables.settings() {
            turn.listener
                .tell(Event::Warning(&format!("the statement needs {}", statements_of(of_view))));
        }
    }
}

fn statements_of(Settings { dialect, zone }: &Settings) -> String {
    let (dialect, zone) = (format!("{dialect:?}").to_lowercase(), zone.as_deref().unwrap_or("UTC"));
    format!("SET dialect = '{dialect}'; SET TIME ZONE '{zone}'")
}

fn of_table(table: &Table, settings: &Settings) -> String {
    let column = |of: &StoredColumn| {
        let not_null = if of.constraints.not_null { " NOT NULL" } else { "" };
        let default = of
            .constraints
            .default
            .as_ref()
            .map(|value| format!(" DEFAULT {value}"))
            .unwrap_or_default();
        let mut ty = of.type_name();
        if of.ty.element().unwrap_or(of.ty) == Type::Timestamp
            && settings.has(Choice::LocalTimestamp)
        {
            ty.insert_str("timestamp".len(), "tz");
        }
        format!("{} {ty}{not_null}{default}", quoted(&of.name))
    };
    let mut items = Vec::from_iter(table.stored().visible().map(column));
    items.extend((!table.key().is_empty()).then(|| format!("PRIMARY KEY ({})", list(table.key()))));
    let (kind, on_commit) = match table.temporary {
        None => ("", ""),
        Some(OnCommit::PreserveRows) => ("TEMPORARY ", ""),
        Some(OnCommit::DeleteRows) => ("TEMPORARY ", " ON COMMIT DELETE ROWS"),
        Some(OnCommit::Drop) => ("TEMPORARY ", " ON COMMIT DROP"),
    };
    format!("CREATE {kind}TABLE {} ({}){on_commit}", quoted(&table.name), items.join(", "))
}

fn list<'n>(names: impl IntoIterator<Item = &'n str>) -> String {
    Vec::from_iter(names.into_iter().map(quoted)).join(", ")
}
