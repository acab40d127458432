//! The commands of psql that list and describe relations, as SQL.

/// The statement for `\d`, `\dt`, `\dv` or `\dm`, each with or without an argument. `None` for any other text.
pub(super) fn statement_for(line: &str) -> Option<String> {
    let line = line.trim().trim_end_matches(';');
    let (command, argument) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    let (command, argument) = (command.strip_prefix('\\')?.trim_end_matches('+'), argument.trim());
    let kinds = match command {
        "d" if !argument.is_empty() && !is_pattern(argument) => {
            return Some(format!("DESCRIBE {argument}"));
        }
        "d" => "'r', 'v', 'm'",
        "dt" => "'r'",
        "dv" => "'v'",
        "dm" => "'m'",
        _ => return None,
    };
    let name = if argument.contains('.') { "nspname || '.' || relname" } else { "relname" };
    Some(format!(
        "SELECT nspname AS schema, relname AS name, \
           CASE WHEN amname = 'stream' THEN 'stream' WHEN relkind = 'r' THEN 'table' WHEN relkind = 'v' THEN 'view' \
             ELSE 'materialized view' END AS type, \
           pg_get_userbyid(relowner) AS owner \
         FROM pg_catalog.pg_class JOIN pg_catalog.pg_namespace ON pg_namespace.oid = relnamespace \
           LEFT JOIN pg_catalog.pg_am ON pg_am.oid = relam \
         WHERE relkind IN ({kinds}) AND nspname NOT IN ('pg_catalog', 'information_schema') \
           AND {name} ILIKE '{}' ESCAPE '!' \
         ORDER BY 1, 2",
        like(argument)
    ))
}

/// A text in quotes is a name, or a pattern of files.
fn is_pattern(argument: &str) -> bool {
    argument.contains(['*', '?']) && !argument.starts_with(['\'', '"'])
}

/// A pattern with `*` and `?` as the inside of a literal for `LIKE`.
fn like(pattern: &str) -> String {
    let translate = |c: char| match c {
        '*' => "%".to_owned(),
        '?' => "_".to_owned(),
        '%' | '_' | '!' => format!("!{c}"),
        '\'' => "''".to_owned(),
        '"' => String::new(),
        _ => c.to_string(),
    };
    if pattern.is_empty() { "%".to_owned() } else { pattern.chars().map(translate).collect() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_described_as_typed_and_a_pattern_stays_text() {
        assert_eq!(statement_for(" \\d+  \"Net Sales\";").unwrap(), "DESCRIBE \"Net Sales\"");
        assert_eq!(statement_for("\\d 'sales/*.csv'").unwrap(), "DESCRIBE 'sales/*.csv'");
        assert!(statement_for("\\dt it's_*").unwrap().contains(" relname ILIKE 'it''s!_%' "));
        for other in ["d", "\\du", "\\q", "SELECT '\\d'"] {
            assert_eq!(statement_for(other), None);
        }
    }
}
