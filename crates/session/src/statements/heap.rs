//! Keeps the large futures of statements off the stack.

use std::pin::Pin;

/// Makes a future on the heap. `Box::pin` would keep room for it in the frame of its caller, and statements nest.
#[inline(never)]
pub(super) fn apart<F: Future>(make: impl FnOnce() -> F) -> Pin<Box<F>> {
    Box::pin(make())
}
