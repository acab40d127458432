//! The budget of steps for parsing and planning. A text takes the same steps on every machine, so all nodes refuse
//! the same statements.
//!
//! A step is about one visit of an expression's node, or a few bytes that the plan keeps. The thread that plans
//! holds the counter. Once the budget is spent, code that can fail does so, and a rule of the
//! optimizer returns early with any tree. [`run`] then discards the outcome, so a budget never changes a plan.
//!
//! Only a new text has a budget. One that a cluster has accepted has none, so it opens in every release.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::{io, thread};

/// Enough for every expression: the parser refuses more than 64 levels, and one may take 100 KiB; an operator of a
/// chain takes less than 20 KiB. Only the pages that are used take memory.
pub const STACK_BYTES: usize = 64 << 20;

thread_local! {
    static LEFT: Cell<u64> = const { Cell::new(u64::MAX) };
    /// Whether this thread has [`STACK_BYTES`] to spare.
    static HAS_STACK: Cell<bool> = const { Cell::new(false) };
}

/// How many steps parsing and planning may take.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Budget(pub u64);

impl Budget {
    /// For a text that a user sends.
    pub const NEW: Self = Self(32_000_000);
    /// For a text that a cluster has accepted. It has no limit, because another release may have counted otherwise.
    pub const ACCEPTED: Self = Self(u64::MAX);
}

/// Why parsing or planning has not come to its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Stopped {
    /// The budget is spent. That happens on every machine.
    #[error(
        "the query is too complex: parsing and planning have a limit of {} million steps; nest fewer calls, join \
         fewer tables, or store a part with CREATE TABLE",
        Budget::NEW.0 / 1_000_000
    )]
    TooComplex,
    /// Another attempt may succeed.
    #[error("the system refuses a thread: {0}")]
    NoThread(io::ErrorKind),
    #[error("expressions can't be parsed")]
    Panicked,
}

/// Says that the calling thread has [`STACK_BYTES`] beyond its own needs, so that it parses and plans without another one.
pub fn lend_stack() {
    HAS_STACK.set(true);
}

/// Parses or plans within a budget, on a large stack: threads that serve clients have 2 MiB.
///
/// # Errors
/// If the budget is spent, the system refuses a thread, or `act` panics.
pub fn run<T: Send>(budget: Budget, act: impl FnOnce() -> T + Send) -> Result<T, Stopped> {
    let mut outcome = Err(Stopped::Panicked);
    on_large_stack(Box::new(|| {
        LEFT.set(budget.0);
        let made = act();
        // A discarded tree is dropped on this stack, too.
        outcome = check().map(|()| made);
    }))?;
    outcome
}

/// It is not generic, because the code that starts a thread is large.
fn on_large_stack(metered: Box<dyn FnOnce() + Send + '_>) -> Result<(), Stopped> {
    let panicked = |_| Stopped::Panicked;
    if HAS_STACK.replace(false) {
        let outcome = catch_unwind(AssertUnwindSafe(metered));
        LEFT.set(u64::MAX);
        HAS_STACK.set(true);
        return outcome.map_err(panicked);
    }
    thread::scope(|scope| {
        let thread = thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, metered);
        let thread = thread.map_err(|error| Stopped::NoThread(error.kind()))?;
        thread.join().map_err(panicked)
    })
}

/// Counts steps. Outside of [`run`] they have no limit.
pub fn spend(steps: usize) {
    LEFT.set(LEFT.get().saturating_sub(steps as u64));
}

/// Whether the outcome is going to be discarded.
pub fn is_spent() -> bool {
    LEFT.get() == 0
}

/// Whether the text is new, so that limits apply which an earlier release may not have had.
pub(crate) fn is_limited() -> bool {
    LEFT.get() < Budget::ACCEPTED.0 / 2
}

/// Fails if the budget is spent.
pub fn check() -> Result<(), Stopped> {
    if is_spent() { Err(Stopped::TooComplex) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_that_lends_its_stack_plans_itself_and_keeps_no_spent_budget() {
        lend_stack();
        assert!(run(Budget(1), || spend(1)).is_err());
        assert!(!is_spent());
        assert_eq!(run(Budget(1), || thread::current().id()), Ok(thread::current().id()));
    }
}
