//! Searches by following all paths of an automaton at once, and counts the steps (R. Cox, "Regular Expression Matching: the Virtual
//! Machine Approach", 2009).

use std::rc::Rc;

use cortado_types::steps;
use regex_automata::nfa::thompson::{NFA, State};
use regex_automata::util::primitives::StateID;

/// The start and the end of each group. Threads share them until they differ.
pub(crate) type Slots = Rc<[Option<usize>]>;

type Thread = (StateID, Slots);

struct Search<'s> {
    automaton: &'s NFA,
    text: &'s [u8],
    /// For each state, the last place at which a thread has reached it.
    reached: Vec<usize>,
    stack: Vec<Thread>,
    /// Those that wait for the next byte, the preferred one first.
    threads: Vec<Thread>,
}

/// The leftmost match from a byte on. Of those that begin there, it is the one that the pattern prefers.
pub(super) fn search(automaton: &NFA, text: &str, start: usize) -> Option<Slots> {
    steps::take(automaton.states().len()).ok()?;
    let (bytes, reached) = (text.as_bytes(), vec![usize::MAX; automaton.states().len()]);
    let mut search =
        Search { automaton, text: bytes, reached, stack: Vec::new(), threads: Vec::new() };
    let blank = Slots::from(vec![None; automaton.group_info().slot_len()]);
    let (mut current, mut found) = (Vec::new(), None);
    for at in start..=bytes.len() {
        if found.is_none() && text.is_char_boundary(at) {
            search.follow((automaton.start_anchored(), Rc::clone(&blank)), at)?;
        } else if found.is_some() && search.threads.is_empty() {
            break;
        }
        std::mem::swap(&mut current, &mut search.threads);
        for (state, slots) in current.drain(..) {
            let next = match automaton.state(state) {
                State::ByteRange { trans } => trans.matches(bytes, at).then_some(trans.next),
                State::Sparse(ranges) => ranges.matches(bytes, at),
                State::Dense(table) => table.matches(bytes, at),
                // The later threads are less preferred.
                _ => {
                    found = Some(slots);
                    break;
                }
            };
            if let Some(next) = next {
                search.follow((next, slots), at + 1)?;
            }
        }
    }
    found
}

impl Search<'_> {
    /// Adds the threads that one leads to without a byte. `None` if the search is interrupted.
    fn follow(&mut self, thread: Thread, at: usize) -> Option<()> {
        self.stack.push(thread);
        while let Some((state, mut slots)) = self.stack.pop() {
            steps::take(slots.len()).ok()?;
            if std::mem::replace(&mut self.reached[state.as_usize()], at) == at {
                continue;
            }
            let mut branch = |next: &StateID| self.stack.push((*next, Rc::clone(&slots)));
            match self.automaton.state(state) {
                State::Union { alternates } => alternates.iter().rev().for_each(branch),
                State::BinaryUnion { alt1, alt2 } => [alt2, alt1].into_iter().for_each(branch),
                State::Look { look, next } => {
                    if self.automaton.look_matcher().matches(*look, self.text, at) {
                        branch(next);
                    }
                }
                State::Capture { next, slot, .. } => {
                    Rc::make_mut(&mut slots)[slot.as_usize()] = Some(at);
                    self.stack.push((*next, slots));
                }
                State::Fail => {}
                State::ByteRange { .. }
                | State::Sparse(_)
                | State::Dense(_)
                | State::Match { .. } => {
                    self.threads.push((state, slots));
                }
            }
        }
        Some(())
    }
}
