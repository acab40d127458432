//! Why a view leaves an event out. Manifests and the answers to folds store only a sentence for that, so
//! [`without_values`] is the one place that reads its words.

/// What may be kept of a stored sentence when events are deleted: the words before the values of an event. These follow
/// the verdict that an expression can't be computed. In any other sentence, they are in quotes.
pub(crate) fn without_values(sentence: &str) -> &str {
    const VERDICT: &str = "'t be computed";
    let quote = sentence.find('\'').unwrap_or(sentence.len());
    let verdict = if sentence[quote..].starts_with(VERDICT) { VERDICT.len() } else { 0 };
    &sentence[..quote + verdict]
}

#[cfg(test)]
mod tests {
    use super::without_values;

    #[test]
    fn an_error_loses_its_values_and_no_half_of_a_word() {
        for (error, kept) in [
            (
                "10 / n can't be computed where n = 0: it divides by zero",
                "10 / n can't be computed",
            ),
            ("10 / n can't be computed", "10 / n can't be computed"),
            ("no number: 'acme'", "no number: "),
        ] {
            assert_eq!(without_values(error), kept);
        }
    }
}
