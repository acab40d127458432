//! Regular expressions whose searches can be interrupted.
//!
//! A search takes up to a step for each byte and each state of the automaton, and the library can't leave one. So it gets only the
//! searches that are short in the worst case. In a longer text, [automata](super::dfa) that count their steps first locate the match. If that
//! match is still too long, the [slower way](super::pike) finds its groups.

use std::ops::Range;
use std::sync::{Arc, OnceLock};

use cortado_types::steps::{self, Interrupted};
use regex::{Captures, RegexBuilder};
use regex_automata::nfa::thompson::NFA;

use super::dfa::{Automata, STATES_PER_STEP, Undecided};
use super::pike::{self, Slots};
use crate::error::CompileError;
use crate::fuel;

/// Most memory of a compiled regular expression, in bytes.
const BYTES: usize = 2 << 20;
/// Most states times groups. A search keeps the places of all groups for each state.
const PLACES: usize = 2 << 20;
/// With at most so many groups, no automaton has too many places.
const FEW_GROUPS: usize = 16;
/// Most steps of a search by the library.
const LIBRARY_STEPS: usize = 2 << 20;

/// A compiled regular expression.
#[derive(Clone, Debug)]
pub(crate) struct Regex {
    library: regex::Regex,
    /// It is made for the first search.
    automaton: Arc<OnceLock<Option<NFA>>>,
    /// They are made for the first long search.
    locating: Arc<OnceLock<Option<Automata>>>,
}

/// A match.
pub(crate) enum Groups<'t> {
    Library(Captures<'t>),
    Pike(Slots),
}

impl Groups<'_> {
    /// The bytes of a group, if it takes part in the match.
    pub(crate) fn get(&self, group: usize) -> Option<Range<usize>> {
        match self {
            Self::Library(groups) => groups.get(group).map(|found| found.range()),
            Self::Pike(slots) => {
                let [start, end] = *slots.as_chunks().0.get(group)?;
                Some(start?..end?)
            }
        }
    }

    pub(crate) fn whole(&self) -> Range<usize> {
        self.get(0).unwrap_or_default()
    }
}

impl Regex {
    /// Compiles a regular expression, or says what is wrong with it.
    pub(crate) fn new(pattern: &str) -> Result<Self, CompileError> {
        fuel::spend(folding_steps(pattern));
        fuel::check()?;
        let within = |bytes: usize| {
            fuel::spend(bytes / 10);
            RegexBuilder::new(pattern).size_limit(bytes).build()
        };
        // Only a limit tells how large it is.
        let library =
            within(BYTES / 16).or_else(|_| within(BYTES)).map_err(|error| match error {
                // The lines before the last one repeat the pattern.
                regex::Error::Syntax(message) => {
                    message.lines().last().unwrap_or_default().trim_start_matches("error: ").into()
                }
                _ => too_large(),
            })?;
        let regex = Self { library, automaton: Arc::default(), locating: Arc::default() };
        let is_large = |automaton: &NFA| automaton.states().len() * regex.groups() > PLACES;
        if fuel::is_limited()
            && regex.groups() > FEW_GROUPS
            && regex.automaton().is_some_and(is_large)
        {
            return Err(too_large());
        }
        Ok(regex)
    }

    /// The number of its groups. The first one is the whole match.
    pub(crate) fn groups(&self) -> usize {
        self.library.captures_len()
    }

    fn automaton(&self) -> Option<&NFA> {
        self.automaton.get_or_init(|| NFA::new(self.library.as_str()).ok()).as_ref()
    }

    /// The automaton, if a search of so many bytes may be long. Otherwise the steps of the library are taken.
    fn if_long(&self, bytes: usize) -> Result<Option<&NFA>, Interrupted> {
        let Some(automaton) = self.automaton() else { return Ok(None) };
        let states = automaton.states().len() * self.groups().div_ceil(FEW_GROUPS);
        match bytes.saturating_mul(states.div_ceil(STATES_PER_STEP)) {
            worst @ ..=LIBRARY_STEPS => steps::take(worst).map(|()| None),
            _ => Ok(Some(automaton)),
        }
    }

    fn locate(&self, text: &str, from: usize) -> Result<Option<Range<usize>>, Undecided> {
        let automata = self.locating.get_or_init(|| Automata::new(self.library.as_str()));
        automata.as_ref().ok_or(Undecided)?.locate(text, from)
    }

    pub(crate) fn is_match(&self, text: &str) -> bool {
        self.if_long(text.len()).is_ok_and(|long| match long {
            Some(automaton) => self.locate(text, 0).map_or_else(
                |Undecided| pike::search(automaton, text, 0).is_some(),
                |found| found.is_some(),
            ),
            None => self.library.is_match(text),
        })
    }

    /// The first match from a byte on.
    pub(crate) fn find<'t>(&self, text: &'t str, mut start: usize) -> Option<Groups<'t>> {
        let mut long = self.if_long(text.len() - start).ok()?;
        if long.is_some()
            && let Ok(found) = self.locate(text, start)
        {
            let found = found?;
            (start, long) = (found.start, self.if_long(found.len()).ok()?);
        }
        match long {
            Some(automaton) => pike::search(automaton, text, start).map(Groups::Pike),
            None => self.library.captures_at(text, start).map(Groups::Library),
        }
    }

    /// The matches from a byte on. An empty match may follow right behind another match.
    pub(crate) fn all<'t>(&self, text: &'t str, start: usize) -> impl Iterator<Item = Groups<'t>> {
        let mut next = Some(start);
        std::iter::from_fn(move || {
            let groups = self.find(text, next?)?;
            let Range { start, end } = groups.whole();
            next = match start == end {
                true => text[end..].chars().next().map(|first| end + first.len_utf8()),
                false => Some(end),
            };
            Some(groups)
        })
    }

    /// All matches, but no empty one right behind another match.
    pub(crate) fn apart<'t>(&self, text: &'t str) -> impl Iterator<Item = Groups<'t>> {
        let mut last_end = None;
        self.all(text, 0).filter(move |groups| {
            let end = Some(groups.whole().end);
            std::mem::replace(&mut last_end, end) != end
        })
    }
}

fn too_large() -> CompileError {
    format!(
        "it needs more than {} MiB; use fewer repetitions or groups, or [a-z] in place of \\w",
        BYTES >> 20
    )
    .into()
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

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn pattern() -> impl Strategy<Value = String> {
        let leaves = ["a", "é", "", ".", "[^a]", r"\w", r"\b", r"\B", "^", "$", "(?m:^)", "(?i:É)"];
        prop::sample::select(leaves.to_vec()).prop_map(str::to_owned).prop_recursive(
            4,
            12,
            2,
            |inner| {
                let repeats =
                    prop::sample::select(vec!["", "*", "+", "?", "*?", "+?", "??", "{2}"]);
                prop_oneof![
                    (inner.clone(), inner.clone()).prop_map(|(one, other)| one + &other),
                    (inner.clone(), inner.clone())
                        .prop_map(|(one, other)| format!("(?:{one}|{other})")),
                    (inner, repeats).prop_map(|(group, repeats)| format!("({group}){repeats}")),
                ]
            },
        )
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 600, rng_seed: RngSeed::Fixed(100), ..ProptestConfig::default() })]

        #[test]
        fn all_ways_find_the_same_groups(pattern in pattern(), text in "[aé b\n]{0,7}") {
            let regex = Regex::new(&pattern).unwrap();
            let places = |groups: Groups<'_>| Vec::from_iter((0..=regex.groups()).map(|at| groups.get(at)));
            for start in (0..=text.len()).filter(|at| text.is_char_boundary(*at)) {
                let found = pike::search(regex.automaton().unwrap(), &text, start).map(Groups::Pike);
                match regex.locate(&text, start) {
                    Ok(read) => prop_assert_eq!(read.map(|read| read.start), found.as_ref().map(|found| found.whole().start)),
                    Err(Undecided) => prop_assert!(!text.is_ascii() && pattern.to_lowercase().contains(r"\b")),
                }
                prop_assert_eq!(found.map(places), regex.find(&text, start).map(places));
            }
            let expected = regex.library.find_iter(&text).map(|found| found.range());
            prop_assert!(regex.apart(&text).map(|groups| groups.whole()).eq(expected));
        }
    }

    #[test]
    fn an_ordinary_search_of_a_long_text_takes_about_a_step_for_each_byte() {
        let regex = Regex::new(r"([\w.]{1,30})@[\w.]{1,10}").unwrap();
        let text = format!("{0}zoé@a.b {0}", "some plain words, école ".repeat(100_000));
        let mut left = 2 * text.len();
        let goes_on = move |steps| left.checked_sub(steps).map(|rest| left = rest).is_some();
        let users =
            || Vec::from_iter(regex.all(&text, 0).map(|found| &text[found.get(1).unwrap()]));
        assert_eq!(steps::watched(goes_on, users), Ok(vec!["zoé"]));
    }

    #[test]
    fn only_a_new_pattern_can_have_too_many_places() {
        let pattern = "(a)?".repeat(230) + r"\w{30}";
        let compiles = |budget| fuel::run(budget, || Regex::new(&pattern).is_ok());
        assert_eq!(
            [fuel::Budget::NEW, fuel::Budget::ACCEPTED].map(compiles),
            [Ok(false), Ok(true)]
        );
    }

    #[test]
    fn one_long_search_and_many_short_ones_are_interrupted() {
        for (pattern, bytes) in [("(A{1,100}){1,100}[^A]", 1 << 20), (".*[^A-Z]|[A-Z]", 200_000)] {
            let (regex, text) = (Regex::new(pattern).unwrap(), "A".repeat(bytes));
            let mut questions = 0..20;
            let count =
                steps::watched(move |_| questions.next().is_some(), || regex.all(&text, 0).count());
            assert_eq!(count, Err(Interrupted));
        }
    }
}
