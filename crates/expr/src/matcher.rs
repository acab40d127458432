//! What a call searches with: a set, a `like` pattern or a regular expression. It is built once for a program.

mod dfa;
mod pike;
mod regex;

use cortado_types::wire::Cell;
use hashbrown::HashSet;

pub(crate) use self::regex::{Groups, Regex};
use crate::function::Function;
use crate::pattern::Pattern;

/// A compiled set, `like` pattern or regular expression.
#[derive(Clone, Debug)]
pub(super) enum Matcher {
    /// In ascending order.
    Numbers(Vec<i128>),
    Texts(HashSet<Box<[u8]>>),
    Pattern(Pattern),
    Regex(Regex),
}

/// An optional argument behind a text and a regular expression.
#[derive(Clone, Copy)]
pub(crate) enum Extra {
    Flags,
    /// With its default.
    Whole(i128),
}

impl Matcher {
    /// Builds it from the literals that follow the first operand of a call. The compiler has checked them.
    pub(super) fn new<'a>(
        function: Function,
        literals: impl Iterator<Item = Cell<'a>>,
    ) -> Option<Self> {
        let (mut numbers, mut texts) = (Vec::new(), Vec::new());
        for literal in literals {
            if let Cell::Number(number) = literal {
                numbers.push(number);
            } else if let Cell::Text(text) = literal {
                texts.push(text);
            }
        }
        let pattern = || std::str::from_utf8(texts.first()?).ok();
        match function {
            Function::Like(escape) => Pattern::new(pattern()?, escape).ok().map(Self::Pattern),
            Function::Regex(_) => Regex::new(pattern()?).ok().map(Self::Regex),
            _ if texts.is_empty() => {
                numbers.sort_unstable();
                Some(Self::Numbers(numbers))
            }
            _ => Some(Self::Texts(texts.into_iter().map(Box::from).collect())),
        }
    }

    /// Whether a number is in the set.
    #[inline]
    pub(super) fn has_number(&self, number: i128) -> bool {
        matches!(self, Self::Numbers(numbers) if numbers.binary_search(&number).is_ok())
    }

    /// Whether a text is in the set, or matches.
    #[inline]
    pub(super) fn has_text(&self, text: &[u8]) -> bool {
        match self {
            Self::Numbers(_) => false,
            Self::Texts(texts) => texts.contains(text),
            Self::Pattern(pattern) => pattern.matches(text),
            Self::Regex(regex) => std::str::from_utf8(text).is_ok_and(|text| regex.is_match(text)),
        }
    }
}
