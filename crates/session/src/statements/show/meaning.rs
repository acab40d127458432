//! Lets the statement that makes a definition again give it its meaning, in whatever session it runs.

use cortado_engine::sql::{Dialect, Settings};

/// A statement, between the `SET` and `RESET` statements that it needs. `own` are the settings of its definition.
pub(super) fn under(own: &Settings, session: &Settings, statement: String) -> String {
    let needed = needed(own, session, &statement);
    let sets = needed.iter().map(|(name, value)| format!("SET {name} = '{value}'"));
    let resets = needed.iter().map(|(name, _)| format!("RESET {name}"));
    Vec::from_iter(sets.chain([statement]).chain(resets)).join("; ")
}

/// The names and values of the settings that a new session or this one may lack for a text.
pub(super) fn needed<'s>(
    own: &'s Settings,
    session: &Settings,
    text: &str,
) -> Vec<(&'static str, &'s str)> {
    let mut all = Vec::new();
    if [own.dialect, session.dialect] != [Dialect::Postgres; 2] {
        all.push(("dialect", own.dialect.name()));
    } else if !own.refuses_division && text.contains('/') {
        all.push(("integer_division", "truncate"));
    }
    if own.zone.is_some() || session.zone.is_some() {
        all.push(("TimeZone", own.zone.as_deref().unwrap_or("UTC")));
    }
    all
}
