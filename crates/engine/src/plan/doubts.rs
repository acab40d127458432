//! Fails a new statement whose result depends on something that its files leave open.

use cortado_formats::schema::{Doubt, Doubted};
use cortado_sql::binder::Use;
use cortado_sql::{Catalog, SqlError, Unprepared, Work};
use cortado_types::SqlState;

use super::compiled::Planned;
use super::file_types::Outcome;

/// The outcome of planning some work, unless a doubt spoils or explains it.
pub(super) fn check(work: &Work, catalog: &Catalog, outcome: Outcome) -> Outcome {
    let doubts = catalog
        .remarks
        .iter()
        .flat_map(|(pattern, remarks)| remarks.doubts.iter().map(move |doubt| (pattern, doubt)));
    let keeps_misfits = matches!(work, Work::Rows(target, _) if target.stream.keeps_misfits);
    let found = doubts.into_iter().find(|(pattern, doubt)| match &outcome {
        _ if keeps_misfits && matches!(doubt.about, Doubted::Words(_)) => false,
        Ok((planned, settled)) => spoils(doubt, pattern, (catalog, settled), planned),
        Err(Unprepared::Wrong(error)) => explains(doubt, work, error.code),
        Err(_) => false,
    });
    match found {
        None => outcome,
        // More rows may decide it, and they tell the line.
        Some((
            pattern,
            Doubt { about: Doubted::Column(_) | Doubted::Words(_) | Doubted::Strings(_), .. },
        )) if catalog.sampled.contains(pattern) => Err(Unprepared::NeedsAllRows(pattern.clone())),
        Some((_, doubt)) => {
            Err(SqlError::new(doubt.message.clone(), None).coded(SqlState::INVALID_TEXT).into())
        }
    }
}

/// `settled` has the descriptions with which the plan reads the files.
fn spoils(
    doubt: &Doubt,
    pattern: &String,
    (catalog, settled): (&Catalog, &Catalog),
    (compiled, tables): &Planned,
) -> bool {
    let (Some(guessed), Some(files)) = (catalog.files.get(pattern), settled.files.get(pattern))
    else {
        return false;
    };
    let own = || tables.iter().filter(|table| table.pattern == files.pattern);
    let read = || own().flat_map(|table| &table.columns);
    let place = |name: &String| {
        let is_read = read().any(|column| column.name == *name);
        files.columns.iter().position(|(own, _)| own == name).filter(|_| is_read)
    };
    let found = &compiled.found;
    // The column that it goes into may have said how it is read.
    let is_open = |name: &String, harmless: Use| {
        place(name).is_some_and(|at| {
            guessed.columns.get(at) == files.columns.get(at)
                && found.uses.get(&(pattern.clone(), at)).is_none_or(|used| *used > harmless)
        })
    };
    match &doubt.about {
        Doubted::Rows => own().next().is_some(),
        Doubted::Nulls => found.with_null_rows.contains(pattern),
        Doubted::Header => {
            own().next().is_some() && (found.has_wildcard || read().next().is_none())
        }
        Doubted::Wildcard => own().next().is_some() && found.has_wildcard,
        Doubted::Column(name) => is_open(name, Use::Characters),
        Doubted::Words(name) => is_open(name, Use::Tried),
        Doubted::Strings(name) => is_open(name, Use::Cast),
        Doubted::Integers(name) => {
            place(name).is_some_and(|at| found.as_integers.contains(&(pattern.clone(), at)))
        }
        Doubted::Renamed(name, other) => place(name).is_some() && place(other).is_none(),
    }
}

/// Whether a doubt is the likely cause of a mistake: a column that is text for it fits few expressions.
fn explains(doubt: &Doubt, work: &Work, code: SqlState) -> bool {
    let is_missing = code == SqlState::UNDEFINED_COLUMN;
    match &doubt.about {
        Doubted::Rows | Doubted::Header | Doubted::Wildcard => is_missing,
        Doubted::Column(name) | Doubted::Words(name) | Doubted::Strings(name) => {
            let name = name.to_lowercase();
            let is_word = |c: char| c.is_alphanumeric() || c == '_';
            let names = |text: String| {
                let mut places = text.match_indices(&name);
                places.any(|(at, own)| {
                    !text[..at].ends_with(is_word) && !text[at + own.len()..].starts_with(is_word)
                })
            };
            ![
                SqlState::UNDEFINED_COLUMN,
                SqlState::UNDEFINED_TABLE,
                SqlState::SYNTAX,
                SqlState::GROUPING,
            ]
            .contains(&code)
                && work.queries().iter().any(|(_, query)| names(query.text.to_lowercase()))
        }
        Doubted::Nulls | Doubted::Integers(_) | Doubted::Renamed(..) => false,
    }
}
