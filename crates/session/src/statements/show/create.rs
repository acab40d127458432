//! `SHOW CREATE`: the statement that makes something again.

use std::collections::BTreeMap;

use cortado_engine::Type;
use cortado_engine::sql::{
    Check, Generated, IndexKind, NamedQuery, Numbering, OnCommit, Privileges, Query, Settings,
    Shown, SqlState, StoredColumn, quoted, quoted_key,
};
use cortado_protocol::catalog::{Keys, Object, ObjectKind};
use cortado_sdk::Error;
use cortado_stream::{SchemaSet, statement_of, with_options};

use super::meaning::{needed, under};
use crate::context::work::columns_of;
use crate::planner::pins::resolve_plain_view;
use crate::planner::wanted::Wanted;
use crate::tables::Table;
use crate::tables::extras::{Identity, column_list};
use crate::views::options;
use crate::{Answer, Run, StatementContext};

pub(crate) async fn show_create(
    run: &mut Run<'_>,
    shown: Shown,
    name: &str,
) -> Result<Answer, Error> {
    let object = run.txn.resolve(name).await?.filter(|object| object.exists);
    if run.txn.temporary().named(name).is_none() {
        check_described(run, name).await?;
    }
    let statement = match (shown, object) {
        (Shown::Table, Some(object)) if object.kind == ObjectKind::Table => {
            let table = run.txn.table(object.id, &Keys::NONE).await?;
            let settings = run.cx.env.variables.settings();
            let mut foreign = Vec::new();
            for key in &table.extras.foreign_keys {
                let Some(parent) = run.txn.linked_table(key.table).await? else { continue };
                let clause =
                    key.clause(&quoted_key(&parent.name), [&table.columns, &parent.columns]);
                foreign.push(format!("CONSTRAINT {} {clause}", quoted(&key.name)));
            }
            Some(match table.extras.numbering {
                Some(numbering) => {
                    format!("CREATE SEQUENCE {} {}", quoted_key(&table.name), numbering.clauses())
                        .trim_end()
                        .to_owned()
                }
                None => {
                    table_text(&table, &settings, foreign, &numbering_clauses(run, &table).await?)
                }
            })
        }
        (Shown::View, Some(object)) if object.kind == ObjectKind::View => {
            Some(plain_view_text(run, &object).await?)
        }
        _ if run.txn.port().is_none() => None,
        (Shown::Table, _) => None,
        (Shown::Stream, _) => stream_text(run, name).await?,
        (Shown::View | Shown::MaterializedView, _) => view_text(run, name).await?,
    };
    if statement.is_none() {
        let wanted = shown.into();
        let Some(kind) = run.txn.kind_of(name).await?.filter(|kind| *kind != wanted) else {
            return run.txn.undefined(wanted, name).await;
        };
        let message = format!("'{name}' is a {kind}; write SHOW CREATE {}", kind.keywords());
        return Err(Error::coded(SqlState::WRONG_KIND, message));
    }
    run.show(&[("statement", Type::Text)], [vec![statement]])
}

/// Any privilege shows a definition.
async fn check_described(run: &mut Run<'_>, name: &str) -> Result<(), Error> {
    let wanted = Wanted { key: name, name, needs: Privileges::NONE };
    match run.txn.relation(name).await? {
        Some(relation) => wanted.check(run.txn, relation.target()).await,
        None => Ok(()),
    }
}

async fn plain_view_text(run: &mut Run<'_>, view: &Object) -> Result<String, Error> {
    let resolved = resolve_plain_view(run.txn, view.id).await?;
    let NamedQuery { mut text, columns, settings, .. } = resolved.query;
    run.cx.warn_all(&resolved.changes);
    let cx = StatementContext { settings: Some(&settings), ..run.cx };
    let (own, names): (Vec<_>, Vec<_>) =
        columns.iter().map(|(own, name)| (&**own, &**name)).unzip();
    // A `*` may stand for more columns by now. The text does not bind if it is another owner's.
    let now = run.with(cx.aside()).plan_query(&Query::generated(text.clone())).await;
    if now.is_ok_and(|now| !columns_of(&now).iter().map(|(name, _)| name).eq(&own)) {
        text = format!("SELECT {} FROM ({text}) AS {}", list(own), quoted(&view.name));
    }
    let text = format!("CREATE VIEW {} ({}) AS {text}", quoted_key(&view.name), list(names));
    Ok(under(&settings, &run.cx.env.variables.settings(), text))
}

async fn stream_text(run: &mut Run<'_>, name: &str) -> Result<Option<String>, Error> {
    let (port, directory) = run.txn.streams().await?;
    let Some(stream) = directory.stream(name) else { return Ok(None) };
    let (schema, _) = stream.typed_schema(&*port).await?;
    if schema.files.iter().any(|file| file.name != SchemaSet::COLUMNS_FILE) {
        run.cx.warn("the stream also has JSON Schemas, which no statement can give it");
    }
    let message = format!("only its TOML plan can make the stream '{name}' again");
    let refused = || Error::coded(SqlState::UNSUPPORTED, message);
    let (bare, is_in_schema) = (stream.listed.bare(), stream.is_in_schema);
    let text = statement_of(bare, &schema.text, &schema.columns).ok_or_else(refused)?;
    let text = if is_in_schema { text.replacen(&quoted(bare), &quoted_key(bare), 1) } else { text };
    // Of a stream, only the checks depend on settings.
    let Some((first, others)) = schema.columns.checks().split_first() else {
        return Ok(Some(text));
    };
    let session = run.cx.env.variables.settings();
    for Check { name, condition, settings, .. } in others {
        if needed(settings, &session, condition) != needed(&first.settings, &session, condition) {
            let own = under(settings, &session, format!("… CHECK ({condition})"));
            run.cx.warn(&format!("the constraint '{name}' was made with other settings: {own}"));
        }
    }
    Ok(Some(under(&first.settings, &session, text)))
}

async fn view_text(run: &mut Run<'_>, name: &str) -> Result<Option<String>, Error> {
    let (port, directory) = run.txn.streams().await?;
    let Some(named) = directory.view(name) else { return Ok(None) };
    let Some(open) = named.open(&*port).await? else { return Ok(None) };
    let spec = named.options(&*port).await?;
    if spec.webhook.is_some() {
        let warning =
            "the webhook's secret, its headers and the path of its URL are left out; add them";
        run.cx.warn(warning);
    }
    if directory.stream(open.view.stream()).is_none_or(|stream| stream.job() != named.stream.job())
    {
        run.cx.warn(&format!(
            "the query says {}; write {} there, which is the stream's name now",
            open.view.stream(),
            named.stream.name
        ));
    }
    let (mut options, (key, frozen)) = (options::of_spec(&spec), options::FROZEN);
    options.extend(open.view.joined_tables().first().map(|_| (key.to_owned(), frozen.into())));
    let options = with_options(&options);
    let (name, query) = (quoted_key(&named.bare), open.view.query());
    let text = format!("CREATE MATERIALIZED VIEW {name}{options} AS {query}");
    Ok(Some(under(open.view.settings(), &run.cx.env.variables.settings(), text)))
}

/// By their places, what follows the types of the columns that take numbers.
async fn numbering_clauses(
    run: &mut Run<'_>,
    table: &Table,
) -> Result<BTreeMap<usize, String>, Error> {
    let mut all = BTreeMap::new();
    for Identity { column, generated, sequence } in table.extras.identities.iter().copied() {
        let Some(sequence) = run.txn.linked_table(sequence).await? else { continue };
        let when = if generated == Generated::Always { "ALWAYS" } else { "BY DEFAULT" };
        let clause = match sequence.extras.numbering.map(Numbering::clauses).unwrap_or_default() {
            _ if !table.extras.owned.contains(&(column, sequence.id)) => {
                format!(" DEFAULT nextval('{}')", sequence.name)
            }
            none if none.is_empty() => format!(" GENERATED {when} AS IDENTITY"),
            options => format!(" GENERATED {when} AS IDENTITY ({options})"),
        };
        all.insert(column, clause);
    }
    Ok(all)
}

fn table_text(
    table: &Table,
    settings: &Settings,
    foreign_keys: Vec<String>,
    numbered: &BTreeMap<usize, String>,
) -> String {
    let (name, mut later) = (quoted_key(&table.name), String::new());
    // What needs settings of its own follows the table.
    let mut is_apart = |own: &Settings, change: String| {
        let is_apart = !needed(own, settings, &change).is_empty();
        if is_apart {
            later += &format!("; {}", under(own, settings, format!("ALTER TABLE {name} {change}")));
        }
        is_apart
    };
    let column = |(at, column): (usize, &StoredColumn)| {
        let identity = numbered.get(&at).map_or("", String::as_str);
        let not_null = if column.constraints.not_null { " NOT NULL" } else { "" };
        let default = column.constraints.default.as_ref().filter(|value| {
            let change = format!("ALTER COLUMN {} SET DEFAULT {value}", quoted(&column.name));
            is_constant(value, column.ty) || !is_apart(&column.constraints.settings, change)
        });
        let default = default.map(|value| format!(" DEFAULT {value}")).unwrap_or_default();
        let mut ty = column.type_name();
        if column.ty.element().unwrap_or(column.ty) == Type::Timestamp {
            ty.insert_str("timestamp".len(), "tz");
        }
        format!("{} {ty}{identity}{not_null}{default}", quoted(&column.name))
    };
    let visible = table.columns.iter().enumerate().filter(|(_, column)| !column.is_dropped());
    let mut items = Vec::from_iter(visible.map(column));
    let checks =
        table.checks.iter().filter(|check| !is_apart(&check.settings, format!("ADD {check}")));
    let checks = Vec::from_iter(checks.map(Check::to_string));
    let named = table.extras.key_name.as_ref().map(|name| format!("CONSTRAINT {} ", quoted(name)));
    items.extend(
        (!table.key().is_empty())
            .then(|| format!("{}PRIMARY KEY ({})", named.unwrap_or_default(), list(table.key()))),
    );
    for index in &table.extras.indexes {
        let columns = column_list(&table.columns, &index.columns());
        match index.kind {
            IndexKind::Constraint => {
                items.push(format!("CONSTRAINT {} UNIQUE ({columns})", quoted(&index.name)))
            }
            _ => later += &format!("; {}", index.statement(&name, &table.columns)),
        }
    }
    items.extend(checks.into_iter().chain(foreign_keys));
    let (kind, on_commit) = match table.temporary {
        None => ("", ""),
        Some(OnCommit::PreserveRows) => ("TEMPORARY ", ""),
        Some(OnCommit::DeleteRows) => ("TEMPORARY ", " ON COMMIT DELETE ROWS"),
        Some(OnCommit::Drop) => ("TEMPORARY ", " ON COMMIT DROP"),
    };
    format!("CREATE {kind}TABLE {name} ({}){on_commit}{later}", items.join(", "))
}

/// Whether a default means the same under all settings.
fn is_constant(value: &str, ty: Type) -> bool {
    let inside = value.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\''));
    match ty {
        Type::Text => inside.is_some_and(|text| !text.contains('\'')),
        Type::Bool => value.bytes().all(|byte| byte.is_ascii_alphabetic()),
        _ => value.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'-' | b'.')),
    }
}

fn list<'n>(names: impl IntoIterator<Item = &'n str>) -> String {
    Vec::from_iter(names.into_iter().map(quoted)).join(", ")
}
