//! What the checks of invariants return, here and in the crates above.

/// The outcome of a check of invariants. The error says what is wrong.
pub type Checked = Result<(), &'static str>;
