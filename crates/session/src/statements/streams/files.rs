//! Reads the rows of files as the events of a stream, for `INSERT` and for `cortado events publish` alike.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;

use cortado_engine::Type;
use cortado_engine::sql::{Query, StreamTarget, Target, TargetColumn, Work, quoted, quoted_text};
use cortado_sdk::{Error, blocking};
use cortado_stream::{Assigner, Column, Columns};

use crate::context::work::work_of;
use crate::{Rows, Run};

/// What decides how the files are read whose values a column gets.
pub(crate) fn target_column(column: &Column) -> TargetColumn {
    TargetColumn {
        name: column.name().to_owned(),
        ty: column.ty(),
        format: column.format().map(str::to_owned),
        zone: column.zone().map(str::to_owned),
    }
}

/// The columns under all names by which they [receive](Columns::receiving) values.
pub(crate) fn target_by_name(columns: &Columns) -> StreamTarget {
    let by_path =
        |column: &Column| TargetColumn { name: column.path().to_owned(), ..target_column(column) };
    let columns = columns.iter().map(target_column).chain(columns.iter().map(by_path));
    StreamTarget { columns: columns.collect(), by_name: true, keeps_misfits: false }
}

/// Writes the rows of a pattern to a file of NDJSON, in the order of their times. Returns the number of rejected rows.
pub(crate) async fn write_events(
    run: &mut Run<'_>,
    pattern: &str,
    columns: &Columns,
    to: &Path,
) -> Result<u64, Error> {
    let from = format!("FROM {}", quoted_text(pattern));
    let all = work_of(&Query::generated(from.clone()));
    let found = run.aside().describe_work(&all).await?.columns;
    let mut stream = StreamTarget { keeps_misfits: true, ..target_by_name(columns) };
    let names = found.iter().map(|(name, _)| name.as_str());
    let others = Vec::from_iter(names.filter(|name| columns.receiving(name).is_none()));
    if others.len() == found.len() {
        let own = Vec::from_iter(columns.iter().map(Column::name)).join(", ");
        let others = others.join(", ");
        return Err(Error::bad_input(format!(
            "'{pattern}' has none of the stream's columns, so no event was sent: the stream has {own}, and the file has {others}"
        )));
    }
    let is_unread =
        |name: &&str| !columns.iter().any(|column| column.path().starts_with(&format!("{name}.")));
    let names = Vec::from_iter(others.iter().copied().filter(is_unread)).join(", ");
    if !names.is_empty() {
        run.cx.note(&format!("the stream has no columns for these, so only the JSON of its events keeps them: {names}"));
    }
    // As texts they keep their characters.
    let as_text = |name: &str| TargetColumn {
        name: name.to_owned(),
        ty: Type::Text,
        format: None,
        zone: None,
    };
    stream.columns.extend(others.into_iter().map(as_text));
    let query =
        Query::generated(format!("SELECT {} {from}{}", selected(&found), order(&found, columns)));
    let rows = run.query(Work::Rows(Target { stream, ..Target::default() }, query)).await?;
    let tables = rows.receipt.iter().flat_map(|receipt| &receipt.tables);
    let (rejected, columns, to) =
        (tables.map(|table| table.rows_rejected).sum(), columns.clone(), to.to_owned());
    blocking(move || write(&rows, &columns, &to)).await.map(|()| rejected)
}

/// All columns, with JSON in the place of arrays.
fn selected(found: &[(String, Type)]) -> String {
    if !found.iter().any(|(_, ty)| matches!(ty, Type::Array(_))) {
        return "*".to_owned();
    }
    let item = |(name, ty): &(String, Type)| match ty {
        Type::Array(_) => format!("to_jsonb({0}) AS {0}", quoted(name)),
        _ => quoted(name),
    };
    Vec::from_iter(found.iter().map(item)).join(", ")
}

/// Windows close as later events arrive, and many exports begin with the latest.
fn order(found: &[(String, Type)], columns: &Columns) -> String {
    let is_time = |(name, _): &&(String, Type)| {
        columns.receiving(name).is_some_and(|column| Some(column.name()) == columns.time())
    };
    found
        .iter()
        .find(is_time)
        .map_or(String::new(), |(name, _)| format!(" ORDER BY {}", quoted(name)))
}

fn write(rows: &Rows, columns: &Columns, to: &Path) -> Result<(), Error> {
    let failed = |source| Error::io("write", to, source);
    let (writer, mut file) =
        (Writer::new(&rows.columns, columns)?, BufWriter::new(File::create(to).map_err(failed)?));
    let mut written = Ok(());
    rows.visit(usize::MAX, |row| {
        if written.is_ok() {
            let event = writer.event(&Vec::from_iter(row.fields()));
            written = file.write_all(&event).and_then(|()| file.write_all(b"\n"));
        }
    })?;
    written.and_then(|()| file.flush()).map_err(failed)
}

/// Makes the JSON of events.
struct Writer<'w> {
    /// For each column of the rows: its key, its type, and what puts it into the stream's column if there is one.
    fields: Vec<(&'w str, Type, Option<Assigner<'w>>)>,
    /// What puts all of these into their columns.
    all: Assigner<'w>,
}

impl<'w> Writer<'w> {
    fn new(given: &'w [(String, Type)], columns: &'w Columns) -> Result<Self, Error> {
        let assigner = |wanted: &[(&str, Type)]| {
            Assigner::new(columns, wanted).map_err(|why| Error::bad_input(why.message))
        };
        let (mut fields, mut wanted) = (Vec::new(), Vec::new());
        for (name, ty) in given {
            let column = columns.receiving(name);
            wanted.extend(column.map(|column| (column.name(), *ty)));
            let own = column.map(|column| assigner(&[(column.name(), *ty)])).transpose()?;
            fields.push((column.map_or(&**name, Column::path), *ty, own));
        }
        Ok(Self { fields, all: assigner(&wanted)? })
    }

    /// A value that does not fit its column stays as it is, so that its event becomes a dead letter which names it.
    fn event(&self, values: &[Option<&[u8]>]) -> Vec<u8> {
        let pairs = || self.fields.iter().zip(values.iter().copied());
        let own = pairs().filter(|((.., assigner), _)| assigner.is_some()).map(|(_, value)| value);
        let others = pairs().filter(|((.., assigner), _)| assigner.is_none());
        self.all
            .event(&object(others.map(|((key, ty, _), value)| (*key, *ty, value))), own)
            .unwrap_or_else(|_| {
                let assign = |event: &[u8], assigner: &Option<Assigner<'_>>, value| {
                    assigner.as_ref()?.event(event, [value].into_iter()).ok()
                };
                let (fitting, others): (Vec<_>, Vec<_>) = pairs()
                    .partition(|((.., assigner), value)| assign(b"{}", assigner, *value).is_some());
                let event =
                    object(others.into_iter().map(|((key, ty, _), value)| (*key, *ty, value)));
                fitting.into_iter().fold(event, |event, ((.., assigner), value)| {
                    assign(&event, assigner, value).unwrap_or(event)
                })
            })
    }
}

/// The object with the values that are not null.
fn object<'v>(members: impl Iterator<Item = (&'v str, Type, Option<&'v [u8]>)>) -> Vec<u8> {
    let member = |(key, ty, value): (&str, Type, Option<&[u8]>)| {
        let (key, text) = (serde_json::Value::from(key), String::from_utf8_lossy(value?));
        Some(match ty {
            _ if ty.is_number() || matches!(ty, Type::Bool | Type::Json) => format!("{key}:{text}"),
            _ => format!("{key}:{}", serde_json::Value::from(text)),
        })
    };
    format!("{{{}}}", Vec::from_iter(members.filter_map(member)).join(",")).into_bytes()
}
