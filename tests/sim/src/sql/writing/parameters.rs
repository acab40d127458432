//! Turns the values of a statement into parameters, as a driver of PostgreSQL sends them.

use cortado_engine::Type;
use cortado_engine::sql::Parameter;

/// The text with `$1`, `$2` and so on, and their values. Each literal must be an integer or a time.
pub(super) fn extract(sql: &str) -> (String, Vec<Parameter>) {
    const ENDS: [char; 4] = [' ', ',', '(', ')'];
    let (mut text, mut values) = (String::new(), Vec::new());
    for piece in sql.split_inclusive(ENDS) {
        let word = piece.trim_end_matches(ENDS);
        if word.parse::<i64>().is_ok() {
            values.push(Parameter::Number(word.to_owned()));
        } else if word.starts_with('\'') {
            values.push(Parameter::Typed(Type::Timestamp, Some(word.replace('\'', ""))));
        } else {
            text += piece;
            continue;
        }
        text += &format!("${}{}", values.len(), &piece[word.len()..]);
    }
    (text, values)
}

#[cfg(test)]
mod tests {
    #[test]
    fn integers_and_times_become_parameters() {
        let (text, values) = super::extract("VALUES (-1, '2023-01-01T00:00:00Z', v - 2)");
        assert_eq!((&*text, values.len()), ("VALUES ($1, $2, v - $3)", 3));
    }
}
