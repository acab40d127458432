//! The budget of steps for parsing and planning. A text takes the same steps on every machine, so all nodes refuse
//! the same statements.
//!
//! A step is about one visit of an expression's node, or a few bytes that the plan keeps. Each planning has a thread
//! of its own, which holds the counter. Once the budget is spent, code that can fail does so, and a rule of the
//! optimizer returns early with any tree. [`run`] then discards the outcome, so a budget never changes a plan.

use std::cell::Cell;
use std::thread;

/// Enough for every expression: the parser refuses more than 64 levels, and one may take 100 KiB; an operator of a
/// chain takes less than 20 KiB. Only the pages that are used take memory.
const STACK_BYTES: usize = 64 << 20;

thread_local! {
    static LEFT: Cell<u64> = const { Cell::new(u64::MAX) };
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

/// Parses or plans within a budget, on a large stack: threads that serve clients have 2 MiB.
///
/// # Errors
/// If the budget is spent, the system refuses a thread, or `act` panics.
pub fn run<T: Send>(budget: Budget, act: impl FnOnce() -> T + Send) -> Result<T, String> {
    let metered = move || {
        LEFT.set(budget.0);
        let outcome = act();
        check().map(|()| outcome)
    };
    thread::scope(|scope| {
        let thread = thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, metered);
        let thread = thread.map_err(|error| format!("the system refuses a thread: {error}"))?;
        thread.join().map_err(|_| "expressions can't be parsed".to_owned())?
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

/// Fails if the budget is spent.
pub fn check() -> Result<(), String> {
    if !is_spent() {
        return Ok(());
    }
    Err(format!(
        "the query is too complex: parsing and planning have a limit of {} million steps; nest fewer calls, join \
         fewer tables, or store a part with CREATE TABLE",
        Budget::NEW.0 / 1_000_000
    ))
}
