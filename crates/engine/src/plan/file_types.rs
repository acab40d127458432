//! Settles the types of files for a new statement: a sample must not decide its result, and the type of a table's column
//! wins over a guess. The text of the plan has the outcome.

use cortado_formats::schema::{FileTable, Format};
use cortado_sql::binder::Retyped;
use cortado_sql::{Catalog, Unprepared};
use cortado_types::{SqlState, Type};

use super::sql::Planned;

type Outcome = Result<(Planned, Catalog), Unprepared>;

pub(super) fn settle(catalog: &Catalog, plan: impl Fn(&Catalog) -> Outcome) -> Outcome {
    let outcome = plan(catalog);
    let mut sampled =
        catalog.files.iter().filter(|(pattern, _)| catalog.sampled.contains(*pattern));
    if let Some((pattern, _)) = sampled.find(|(_, files)| needs_all_rows(files, &outcome)) {
        return Err(Unprepared::NeedsAllRows(pattern.clone()));
    }
    let (mut planned, mut named) = outcome?;
    let retyped = std::mem::take(&mut planned.0.found.retyped).into_iter();
    let (mut kept, free): (Vec<_>, Vec<_>) = retyped
        .filter(|of| !has_format(&catalog.files[&of.pattern], Format::Parquet))
        .partition(|of| of.is_used);
    if !free.is_empty() {
        match plan(&with_types(catalog, &free)) {
            Ok(better) => (planned, named) = better,
            Err(_) => kept.extend(free),
        }
    }
    planned.0.warnings.extend(kept.iter().map(|Retyped { pattern, column, ty, .. }| {
let name = &catalog.files[pattern].columns[*column].0;
format!(
            "'{pattern}': the query needs the guessed type of the column '{name}', so the table may get other \
             characters than the files have; say --types '{name}={ty}', and cast where the query calculates"
)}));
    Ok((planned, named))
}

/// Whether the outcome may be due to what the sample lacks: a key of JSON, or any value of a column.
fn needs_all_rows(files: &FileTable, outcome: &Outcome) -> bool {
    let may_have_more = has_format(files, Format::Ndjson);
    let is_unseen = |ty: &toml::Value| {
        ty.get("guessed").is_some() && ty.get("type").and_then(toml::Value::as_str) == Some("text?")
    };
    match outcome {
        Ok(((compiled, tables), _)) => {
            let mut needed = tables
                .iter()
                .filter(|table| table.pattern == files.pattern)
                .flat_map(|table| &table.columns);
            (may_have_more && compiled.found.has_wildcard)
                || needed.any(|column| column.is_guessed && column.ty.ty == Type::Text)
        }
        Err(Unprepared::Wrong(error)) => match error.code {
            SqlState::UNDEFINED_COLUMN | SqlState::UNDEFINED_TABLE | SqlState::SYNTAX => {
                may_have_more
            }
            SqlState::UNDEFINED_FUNCTION | SqlState::TYPE_MISMATCH => {
                files.columns.iter().any(|(_, ty)| is_unseen(ty))
            }
            _ => false,
        },
        Err(_) => false,
    }
}

fn has_format(files: &FileTable, format: Format) -> bool {
    files.options.get("format").and_then(toml::Value::as_str) == Some(format.key())
}

fn with_types(catalog: &Catalog, retyped: &[Retyped]) -> Catalog {
    let mut catalog = catalog.clone();
    for Retyped { pattern, column, ty, .. } in retyped {
        let Some(files) = catalog.files.get_mut(pattern) else { continue };
        let described = &mut files.columns[*column].1;
        let mut keys = described.as_table().filter(|_| ty.is_number()).cloned().unwrap_or_default();
        keys.insert("type".to_owned(), format!("{ty}?").into());
        *described = keys.into();
    }
    catalog
}
