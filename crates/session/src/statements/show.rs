//! `SHOW TABLES`, and `SHOW` of variables.

pub(super) mod activity;
pub(super) mod create;
pub(super) mod grants;
mod meaning;

use std::collections::BTreeSet;

use cortado_engine::Type;
use cortado_engine::sql::TEMPORARY;
use cortado_protocol::catalog::{Keys, ObjectKind};
use cortado_sdk::Error;

use crate::{Answer, Run};

pub(super) async fn show_tables(run: &mut Run<'_>) -> Result<Answer, Error> {
    let mut rows = Vec::new();
    run.txn.catalog().await?.read_names();
    let mut all = run.txn.all(ObjectKind::Table).await?;
    let temporary = run.txn.temporary().listed().filter(|own| own.kind == ObjectKind::Table);
    all.extend(BTreeSet::from_iter(
        temporary.map(|table| (format!("{TEMPORARY}{}", table.name), table.id)),
    ));
    for (name, id) in all {
        let table = match run.txn.table(id, &Keys::All).await {
            Err(Error::Incomplete(why)) => {
                run.cx.warn(&why.message);
                rows.push(vec![Some(name), None, None, None, None, None]);
                continue;
            }
            Ok(table) if table.extras.numbering.is_some() => continue,
            table => table?,
        };
        let counts = [
            table.stored().rows(),
            table.names().count() as u64,
            table.bytes(),
            table.content.counters.loads,
        ];
        let name = if table.temporary.is_some() { name } else { table.name };
        let row = [name, table.owner].into_iter().chain(counts.map(|count| count.to_string()));
        rows.push(row.map(Some).collect());
    }
    note_streams(run).await?;
    let texts = ["name", "owner"].map(|name| (name, Type::Text));
    let counts = ["rows", "columns", "bytes", "loads"].map(|name| (name, Type::Int));
    run.show(&[&texts[..], &counts].concat(), rows)
}

/// Names the streams, which users look for among the tables. They get no rows: scripts take each row for a table.
async fn note_streams(run: &mut Run<'_>) -> Result<(), Error> {
    const SHOWN: usize = 10;
    if run.txn.port().is_none() {
        return Ok(());
    }
    let (_, directory) = run.txn.streams().await?;
    let names = BTreeSet::from_iter(directory.streams().into_iter().map(|stream| stream.name));
    if !names.is_empty() {
        let more = if names.len() > SHOWN { " and others" } else { "" };
        let names = Vec::from_iter(names.into_iter().take(SHOWN)).join(", ");
        run.cx.note(&format!("SHOW STREAMS lists the streams: {names}{more}"));
    }
    Ok(())
}

pub(super) fn show_variables(run: &Run<'_>, name: Option<&'static str>) -> Result<Answer, Error> {
    let (variables, text) = (&run.cx.env.variables, |text: &str| Some(text.to_owned()));
    if let Some(name) = name {
        return run.show(&[(name, Type::Text)], [vec![text(variables.get(name))]]);
    }
    let rows = variables.all().map(|(name, value)| vec![text(name), text(value)]);
    run.show(&[("name", Type::Text), ("setting", Type::Text)], rows)
}
