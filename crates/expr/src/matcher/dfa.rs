//! Finds where a match lies with deterministic automata, and counts the steps.
//!
//! Their states are made when they are first needed. A known transition takes one step, and a new one as many as the pattern has states.

use std::ops::Range;

use cortado_types::steps;
use regex_automata::hybrid::LazyStateID;
use regex_automata::hybrid::dfa::{Cache, DFA};
use regex_automata::hybrid::regex::{self, Regex};
use regex_automata::util::pool::Pool;
use regex_automata::{Anchored, Input};

/// So many states count as a step for each byte, since nearly every search visits only one or two.
pub(super) const STATES_PER_STEP: usize = 16;

/// One automaton finds the end of a match, and another reads back to its start.
#[derive(Debug)]
pub(super) struct Automata {
    both: Regex,
    caches: Pool<Option<regex::Cache>>,
}

/// The search was interrupted, or it met what these automata can't decide, such as a word's boundary beside a letter beyond ASCII.
pub(super) struct Undecided;

impl Automata {
    pub(super) fn new(pattern: &str) -> Option<Self> {
        let config = DFA::config().unicode_word_boundary(true).skip_cache_capacity_check(true);
        let both = Regex::builder().dfa(config).build(pattern).ok()?;
        Some(Self { both, caches: Pool::new(|| None) })
    }

    /// From the start of the first match behind a byte, the bytes that a search reads to find that match.
    pub(super) fn locate(
        &self,
        text: &str,
        from: usize,
    ) -> Result<Option<Range<usize>>, Undecided> {
        let mut caches = self.caches.get();
        let (ahead, behind) = caches.get_or_insert_with(|| self.both.create_cache()).as_parts_mut();
        let (forward, reverse, bytes) = (self.both.forward(), self.both.reverse(), text.as_bytes());

        let first = forward.start_state_forward(ahead, &Input::new(text).range(from..));
        let rest = bytes[from..].iter().copied();
        let (length, read) = run(forward, ahead, first.or(Err(Undecided))?, rest, None)?;
        let Some(end) = length.map(|length| from + length) else { return Ok(None) };

        let input = Input::new(text).range(from..end).anchored(Anchored::Yes);
        let last = reverse.start_state_reverse(behind, &input).or(Err(Undecided))?;
        let (back, before) =
            (bytes[from..end].iter().rev().copied(), bytes[..from].last().copied());
        let start = end - run(reverse, behind, last, back, before)?.0.ok_or(Undecided)?;
        // An empty match within a character is none.
        text.is_char_boundary(start).then_some(Some(start..from + read)).ok_or(Undecided)
    }
}

/// The length of the last match that an automaton reports, and how many bytes it has read. `beyond` follows the bytes, unless the text ends.
fn run(
    automaton: &DFA,
    cache: &mut Cache,
    mut state: LazyStateID,
    bytes: impl Iterator<Item = u8>,
    beyond: Option<u8>,
) -> Result<(Option<usize>, usize), Undecided> {
    let (mut length, mut read) = (None, 0);
    for (at, byte) in bytes.map(Some).chain([beyond]).enumerate() {
        let known = byte
            .filter(|_| !state.is_tagged())
            .map(|byte| automaton.next_state_untagged(cache, state, byte))
            .filter(|next| !next.is_unknown());
        let worst = || automaton.get_nfa().states().len().div_ceil(STATES_PER_STEP);
        steps::take(known.map_or_else(worst, |_| 1)).or(Err(Undecided))?;
        state = match (known, byte) {
            (Some(next), _) => next,
            (None, Some(byte)) => automaton.next_state(cache, state, byte).or(Err(Undecided))?,
            (None, None) => automaton.next_eoi_state(cache, state).or(Err(Undecided))?,
        };
        read = at;
        // A match shows one byte after its end.
        if state.is_match() {
            length = Some(at);
        } else if state.is_dead() {
            break;
        } else if state.is_quit() {
            return Err(Undecided);
        }
    }
    Ok((length, read))
}
