//! Why a view leaves an event out. Manifests and the answers to folds store only a sentence for that, so
//! [`Failure::decode`] is the one place that reads its words.

/// The kind of a failure, with the words of its sentence that precede the values of an event.
pub(crate) enum Failure<'s> {
    /// An expression can't be computed. The values of its row follow the verdict.
    Expression { verdict: &'s str },
    /// Any other failure. Its values are in quotes.
    Other { introduction: &'s str },
}

impl<'s> Failure<'s> {
    /// Reads a stored sentence.
    pub(crate) fn decode(sentence: &'s str) -> Self {
        const VERDICT: &str = "'t be computed";
        let quote = sentence.find('\'').unwrap_or(sentence.len());
        match sentence[quote..].starts_with(VERDICT) {
            true => Self::Expression { verdict: &sentence[..quote + VERDICT.len()] },
            false => Self::Other { introduction: &sentence[..quote] },
        }
    }

    /// What may be kept of it when events are deleted.
    pub(crate) fn without_values(self) -> &'s str {
        match self {
            Self::Expression { verdict } => verdict,
            Self::Other { introduction } => introduction,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Failure;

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
            assert_eq!(Failure::decode(error).without_values(), kept);
        }
    }
}
