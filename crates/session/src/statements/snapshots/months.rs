//! Lets a snapshot share the unchanged months of a stream or a view with the snapshot before it. Equal rows give parts
//! with equal hashes.

use cortado_engine::Type;
use cortado_engine::sql::{Query, StoredColumn, quoted};
use cortado_protocol::part::{Part, PartId};
use cortado_sdk::Error;

use crate::Run;
use crate::tables::{Step, Table};
use crate::transaction::stored_snapshot::{Member, Snapshot};

/// A part for each month is worth its place in the catalog if it has about so many bytes.
const MONTH_BYTES: u64 = 256 << 10;

/// Gives the rows of an unlisted table a part for each month of their time, if that pays.
pub(super) async fn by_months(
    run: &mut Run<'_>,
    rows: Table,
    time: Option<&str>,
) -> Result<Table, Error> {
    let is_time = |column: &StoredColumn| {
        Some(&*column.name) == time
            && matches!(column.ty, Type::Timestamp | Type::LocalTimestamp | Type::Date)
    };
    let Some(time) = time.filter(|_| rows.columns.iter().any(is_time)) else { return Ok(rows) };
    let months = Box::pin(split(&mut run.aside(), &rows, &quoted(time))).await?;
    Ok(months.unwrap_or(rows))
}

/// Adds a member with the rows of an unlisted table. It takes the equal parts of the previous snapshot instead of its own.
pub(super) fn add_shared(member: Member, mut rows: Table, previous: &Snapshot, to: &mut Snapshot) {
    let is_same = |old: &&Member| {
        (old.kind, &old.owner, &old.name) == (member.kind, &member.owner, &member.name)
            && are_alike(&old.columns, &rows.columns)
    };
    let same = previous.members.iter().find(is_same);
    let known = same.map_or(&[][..], |old| &previous.parts[old.parts.clone()]);
    let content = |part: &Part| (part.hash, part.rows, part.blocks);
    for part in &mut rows.content.parts {
        *part = *known.iter().find(|old| content(old) == content(part)).unwrap_or(part);
    }
    to.add(member, &rows);
}

/// A copy with a part for each month, unless these would be small, or have other types.
async fn split(run: &mut Run<'_>, all: &Table, time: &str) -> Result<Option<Table>, Error> {
    let most = all.bytes() / MONTH_BYTES;
    if most < 2 {
        return Ok(None);
    }
    let sources = [("whole".to_owned(), all.stored())].into();
    let query = format!(
        "SELECT min({time}) AS first, max({time}) AS last FROM whole GROUP BY date_trunc('month', {time})"
    );
    let months = run.reading(&sources).rows_aside(Query::generated(query)).await?;
    if !(2..=most).contains(&months.count) {
        return Ok(None);
    }
    let empty = Table { name: all.name.clone(), owner: all.owner.clone(), ..Table::default() };
    let mut split = empty.clone();
    for month in months.values(usize::MAX)? {
        let within = match &month[..] {
            [Some(first), Some(last)] => format!("BETWEEN '{first}' AND '{last}'"),
            _ => "IS NULL".to_owned(),
        };
        let query =
            Query::generated(format!("SELECT * FROM whole WHERE {time} {within} ORDER BY {time}"));
        let step = Step {
            sources: sources.clone(),
            ..empty.new_rows(PartId::default(), Vec::new(), query)
        };
        let written = run.write(&mut split, step).await?;
        split.append(written.rows);
    }
    Ok(Some(split).filter(|split| {
        split.stored().rows() == all.stored().rows() && are_alike(&split.columns, &all.columns)
    }))
}

fn are_alike(a: &[StoredColumn], b: &[StoredColumn]) -> bool {
    a.iter().map(|column| column.ty).eq(b.iter().map(|column| column.ty))
}
