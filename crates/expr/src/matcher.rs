//! What a call searches with: a set, a `like` pattern or a regular expression. It is built once for a program.

use cortado_types::wire::Cell;
use hashbrown::HashSet;
use regex::{Regex, RegexBuilder};

use crate::error::CompileError;
use crate::fuel;
use crate::function::Function;
use crate::pattern::Pattern;

/// Most memory of a compiled regular expression, in bytes.
const REGEX_BYTES: usize = 2 << 20;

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
            Function::Regex(_) => regex(pattern()?).ok().map(Self::Regex),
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

/// About the steps to ignore case. That visits every character of each class, however small the automaton is.
fn folding_steps(pattern: &str) -> usize {
    let has_flag =
        |group: &str| group.chars().take_while(char::is_ascii_alphabetic).any(|flag| flag == 'i');
    if !pattern.split("(?").skip(1).any(has_flag) {
        return 0;
    }
    let has_escape =
        |kinds: &[char]| pattern.split('\\').skip(1).any(|rest| rest.starts_with(kinds));
    let is_wide = has_escape(&['D', 'P', 'S', 'U', 'W', 'p', 'u', 'x'])
        || pattern.contains(|character| character > '\u{ffff}')
        || pattern
            .split("[^")
            .any(|before| before.matches('[').count() > before.matches(']').count());
    let classes: usize = ["[", r"\p", r"\P", "&&", "--", "~~"]
        .iter()
        .map(|mark| pattern.matches(mark).count())
        .sum();
    classes * if is_wide { 100_000 } else { 10_000 }
}

/// Compiles a regular expression, or says what is wrong with it.
pub(super) fn regex(pattern: &str) -> Result<Regex, CompileError> {
    fuel::spend(folding_steps(pattern));
    fuel::check()?;
    let within = |bytes: usize| {
        fuel::spend(bytes / 10);
        RegexBuilder::new(pattern).size_limit(bytes).build()
    };
    // Only a limit tells how large it is.
    within(REGEX_BYTES / 16).or_else(|_| within(REGEX_BYTES)).map_err(|error| match error {
        // The lines before the last one repeat the pattern.
        regex::Error::Syntax(message) => {
            message.lines().last().unwrap_or_default().trim_start_matches("error: ").into()
        }
        _ => format!(
            "it needs more than {} MiB; use fewer repetitions, or [a-z] in place of \\w",
            REGEX_BYTES >> 20
        )
        .into(),
    })
}
