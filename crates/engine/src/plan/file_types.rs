//! Settles the types of files for a new statement: a sample must not decide its result, and the type of a declared column
//! wins over a guess. The text of the plan has the outcome.

use std::borrow::Cow;

use cortado_formats::schema::{FileTable, Format};
use cortado_sql::binder::{FileTimes, Loss, Retyped};
use cortado_sql::{Catalog, SqlError, Unprepared};
use cortado_types::{SqlState, Type};

use super::compiled::Planned;
use super::file_times::{self, has_format};

pub(super) type Outcome = Result<(Planned, Catalog), Unprepared>;

pub(super) fn settle(catalog: &Catalog, plan: &impl Fn(&Catalog) -> Outcome) -> Outcome {
    let outcome = plan(catalog);
    let mut sampled =
        catalog.files.iter().filter(|(pattern, _)| catalog.sampled.contains(*pattern));
    if let Some((pattern, _)) = sampled.find(|(_, files)| needs_all_rows(files, &outcome)) {
        return Err(Unprepared::NeedsAllRows(pattern.clone()));
    }
    if let Err(Unprepared::Wrong(_)) = outcome {
        let others = with_structs(catalog, &outcome)
            .or_else(|| with_typed_cells(catalog, plan))
            .or_else(|| with_irregular_texts(catalog));
        return match others.map(|others| settle(&others, plan)) {
            None | Some(Err(Unprepared::Wrong(_))) => outcome,
            Some(other) => other,
        };
    }
    let (mut planned, mut named) = outcome?;
    let mut spelled = std::mem::take(&mut planned.0.found.as_spelled);
    spelled.retain(|(pattern, column)| is_plain(&catalog.files[pattern], *column));
    let mut retyped = std::mem::take(&mut planned.0.found.retyped);
    retyped.retain(|own| !spelled.contains(&(own.pattern.clone(), own.column)));
    retyped.extend(spelled.iter().map(|(pattern, column)| as_text(pattern, *column)));
    let (mut kept, free): (Vec<_>, Vec<_>) = retyped
        .into_iter()
        .filter(|column| can_retype(&catalog.files[&column.pattern], column))
        .partition(|column| column.is_used);
    let (times, mut settled) = (std::mem::take(&mut planned.0.found.times), Cow::Borrowed(catalog));
    if !free.is_empty() {
        let retyped = with_types(catalog, &free);
        match plan(&retyped) {
            Ok(better) => ((planned, named), settled) = (better, Cow::Owned(retyped)),
            Err(_) => kept.extend(free),
        }
    }
    if let Some(changed) = kept.iter().find(|column| !is_exact(catalog, column)) {
        return Err(needs_guess(catalog, changed));
    }
    with_stream_times((planned, named), &settled, &times, plan)
}

/// The plan whose files have the formats and zones of the stream that gets their times.
fn with_stream_times(
    mut best: (Planned, Catalog),
    catalog: &Catalog,
    all: &[FileTimes],
    plan: &impl Fn(&Catalog) -> Outcome,
) -> Outcome {
    let (mut settled, mut warnings) = (Cow::Borrowed(catalog), Vec::new());
    for times in all {
        let Some(described) = file_times::description(&catalog.files[&times.pattern], times) else {
            continue;
        };
        let mut tried = settled.clone().into_owned();
        tried
            .files
            .entry(times.pattern.clone())
            .and_modify(|files| files.columns[times.column].1 = described);
        // An expression over texts would mean something else over times.
        let needs_text = times.is_used && file_times::is_text(catalog, times);
        let better = if needs_text { None } else { plan(&tried).ok() };
        let remark = |is_applied| file_times::remark(catalog, times, is_applied);
        (best, settled) = (better.ok_or_else(|| doubt(remark(false)))?, Cow::Owned(tried));
        warnings.extend(times.is_used.then(|| remark(true)));
    }
    best.0.0.warnings.extend(warnings);
    Ok(best)
}

/// Has a column read as the characters that the files have.
fn as_text(pattern: &str, column: usize) -> Retyped {
    Retyped { pattern: pattern.to_owned(), column, loss: Loss::Characters, is_used: false }
}

fn doubt(message: String) -> Unprepared {
    SqlError::new(message, None).coded(SqlState::TYPE_MISMATCH).into()
}

/// Whether the values of a column are written as the files have them.
fn is_exact(catalog: &Catalog, Retyped { pattern, column, .. }: &Retyped) -> bool {
    let files = &catalog.files[pattern];
    file_times::type_of(&files.columns[*column].1) == Some(Type::Int) && is_plain(files, *column)
}

fn needs_guess(catalog: &Catalog, Retyped { pattern, column, loss, .. }: &Retyped) -> Unprepared {
    let name = &catalog.files[pattern].columns[*column].0;
    let ty = loss.remedy();
    let effect = match loss {
        Loss::Offsets => "would get the times without their offsets",
        Loss::Characters | Loss::Digits => "might get other characters than the files have",
    };
    doubt(format!(
        "'{pattern}': the query needs the guessed type of the column '{name}', so the column that it goes into {effect}; say --types \
         '{name}={ty}', and cast where the query calculates"
    ))
}

/// Whether the characters of a column of decimals are their text, but for zeros. A cast then keeps them: `7.10` is not `7.1`.
fn is_plain(files: &FileTable, column: usize) -> bool {
    let changes_nothing = |(key, value): (&String, &toml::Value)| {
        key == "type" || key == "guessed" || value.as_array().is_some_and(Vec::is_empty)
    };
    files.columns[column].1.as_table().is_none_or(|keys| keys.iter().all(changes_nothing))
        && !files.options.contains_key("thousands_separator")
        && files.options.get("decimal_separator").is_none_or(|point| point.as_str() == Some("."))
}

/// Parquet has no characters, and a cast reads only the times of ISO 8601.
fn can_retype(files: &FileTable, retyped: &Retyped) -> bool {
    let has = |key| files.columns[retyped.column].1.get(key).is_some();
    !has_format(files, Format::Parquet)
        && !(retyped.loss == Loss::Offsets && (has("format") || has("zone")))
}

/// The catalog for a query that names a whole struct of Parquet, whose fields are columns.
fn with_structs(catalog: &Catalog, outcome: &Outcome) -> Option<Catalog> {
    let Err(Unprepared::Wrong(error)) = outcome else { return None };
    let (unknown, mut wider) = (error.unknown_column.as_ref()?.to_lowercase(), catalog.clone());
    let is_named = |name: &mut String| name.to_lowercase() == unknown;
    for (pattern, remarks) in &mut wider.remarks {
        let keys = [("type", "text?"), (FileTable::AS, "jsonb")];
        let described =
            toml::Table::from_iter(keys.map(|(key, value)| (key.to_owned(), value.into())));
        let named =
            remarks.structs.extract_if(.., is_named).map(|name| (name, described.clone().into()));
        wider.files.get_mut(pattern)?.columns.extend(named);
    }
    (wider.remarks != catalog.remarks).then_some(wider)
}

/// A warning for each pattern whose amounts a plan adds up without a look at their currencies.
pub(super) fn mixed_currencies(catalog: &Catalog, (compiled, tables): &Planned) -> Vec<String> {
    let warning = |pattern: &String| {
        let currencies = &catalog.remarks.get(pattern)?.currencies;
        let own = tables.iter().filter(|table| table.pattern == catalog.files[pattern].pattern);
        let is_read =
            own.flat_map(|table| &table.columns).any(|column| currencies.contains(&column.name));
        currencies.first().filter(|_| !is_read).map(|name| {
            format!("'{pattern}': the column '{name}' has several currencies, and the query adds their amounts up; group or filter by '{name}'")
        })
    };
    compiled.found.summed.iter().filter_map(warning).collect()
}

/// The catalog for a query that calculates with the text cells of a workbook, or with padded numbers in the names of folders.
/// It converts only the columns that the query can't take as texts.
fn with_typed_cells(catalog: &Catalog, plan: &impl Fn(&Catalog) -> Outcome) -> Option<Catalog> {
    let (mut typed, mut texts) = (catalog.clone(), Vec::new());
    for (pattern, files) in &mut typed.files {
        for (column, (_, ty)) in files.columns.iter_mut().enumerate() {
            let Some(otherwise) = ty.get("otherwise") else { continue };
            *ty = otherwise.clone();
            texts.push(as_text(pattern, column));
        }
    }
    if texts.is_empty() || matches!(plan(&typed), Err(Unprepared::Wrong(_))) {
        return None;
    }
    Some(texts.into_iter().fold(typed, |typed, text| {
        let kept = with_types(&typed, &[text]);
        if matches!(plan(&kept), Err(Unprepared::Wrong(_))) { typed } else { kept }
    }))
}

/// The catalog for a query that deals with words for null, or with several spellings of times, by itself.
fn with_irregular_texts(catalog: &Catalog) -> Option<Catalog> {
    let is_irregular = |ty: &toml::Value| {
        ty.get("null").is_some() || ty.get("format").is_some_and(toml::Value::is_array)
    };
    let mut texts = Vec::new();
    for (pattern, files) in &catalog.files {
        let columns = (0..files.columns.len()).filter(|at| is_irregular(&files.columns[*at].1));
        texts.extend(columns.map(|at| as_text(pattern, at)).filter(|text| can_retype(files, text)));
    }
    (!texts.is_empty()).then(|| with_types(catalog, &texts))
}

/// Whether the outcome may be due to what the sample lacks: a key of JSON, or any value of a column.
fn needs_all_rows(files: &FileTable, outcome: &Outcome) -> bool {
    let may_have_more = has_format(files, Format::Ndjson);
    match outcome {
        Ok(((compiled, tables), _)) => {
            let mut needed = tables
                .iter()
                .filter(|table| table.pattern == files.pattern)
                .flat_map(|table| &table.columns);
            let found = &compiled.found;
            (may_have_more && (found.has_wildcard || found.has_open_name))
                || found.retyped.iter().any(|column| column.loss == Loss::Offsets)
                || needed.any(|column| column.is_guessed && column.ty.ty == Type::Text)
        }
        Err(Unprepared::Wrong(error)) => match error.code {
            SqlState::UNDEFINED_COLUMN | SqlState::UNDEFINED_TABLE | SqlState::SYNTAX => {
                may_have_more
            }
            SqlState::UNDEFINED_FUNCTION
            | SqlState::TYPE_MISMATCH
            | SqlState::CANNOT_CAST
            | SqlState::INVALID_TEXT
            | SqlState::INVALID_TIME => {
                files.columns.iter().any(|(_, ty)| ty.get("guessed").is_some())
            }
            _ => false,
        },
        Err(_) => false,
    }
}

fn with_types(catalog: &Catalog, retyped: &[Retyped]) -> Catalog {
    let mut catalog = catalog.clone();
    for Retyped { pattern, column, loss, .. } in retyped {
        let Some(files) = catalog.files.get_mut(pattern) else { continue };
        let described = &mut files.columns[*column].1;
        let mut keys =
            described.as_table().filter(|_| *loss != Loss::Characters).cloned().unwrap_or_default();
        let ty = loss.remedy();
        keys.insert("type".to_owned(), format!("{ty}?").into());
        *described = keys.into();
    }
    catalog
}
