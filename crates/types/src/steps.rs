//! Counts the steps of kernels, so that their work can be interrupted.
//!
//! A step is about one byte or one comparison. A kernel takes its steps before it does the work, and whoever [watches](watched) the
//! thread is asked now and then whether that work is still wanted. If not, each kernel returns early with any value, and the
//! outcome is discarded. So an interruption never changes a result.

use std::cell::{Cell, RefCell};

/// The steps between two questions. They take well below a second.
const INTERVAL: usize = 1 << 16;

thread_local! {
    /// The steps until the next question; 0 after an interruption.
    static LEFT: Cell<usize> = const { Cell::new(usize::MAX) };
    static WATCHER: RefCell<Option<Watcher>> = const { RefCell::new(None) };
}

/// Gets the steps since its last call, with those that are about to be taken, and says whether the work goes on.
type Watcher = Box<dyn FnMut(usize) -> bool>;

/// Nobody wants the work any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Interrupted;

/// Counts steps that are about to be taken.
#[inline]
pub fn take(steps: usize) -> Result<(), Interrupted> {
    match LEFT.get().saturating_sub(steps) {
        0 => ask(steps),
        left => {
            LEFT.set(left);
            Ok(())
        }
    }
}

#[cold]
fn ask(steps: usize) -> Result<(), Interrupted> {
    let left = WATCHER.with_borrow_mut(|watcher| match (watcher, LEFT.get()) {
        (None, _) => usize::MAX,
        (Some(_), 0) => 0,
        (Some(goes_on), left) => {
            INTERVAL * usize::from(goes_on((INTERVAL - left).saturating_add(steps)))
        }
    });
    LEFT.set(left);
    if left > 0 { Ok(()) } else { Err(Interrupted) }
}

/// Does some work for as long as `goes_on` says so. It gets the steps since its last call. Work within it may have its own watcher.
pub fn watched<T>(
    goes_on: impl FnMut(usize) -> bool + 'static,
    work: impl FnOnce() -> T,
) -> Result<T, Interrupted> {
    /// The watcher of the surrounding work. It also returns after a panic.
    struct Outer(usize, Option<Watcher>);

    impl Drop for Outer {
        fn drop(&mut self) {
            LEFT.set(self.0);
            WATCHER.set(self.1.take());
        }
    }

    let _outer = Outer(LEFT.replace(INTERVAL), WATCHER.replace(Some(Box::new(goes_on))));
    let outcome = work();
    if LEFT.get() > 0 { Ok(outcome) } else { Err(Interrupted) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interruption_lasts_and_concerns_only_its_own_work() {
        let mut questions = 0;
        let once = move |_| {
            questions += 1;
            questions != 2
        };
        let outcome = watched(once, || {
            assert_eq!(
                [INTERVAL, INTERVAL, 0].map(|steps| take(steps).is_ok()),
                [true, false, false]
            );
            assert_eq!(
                watched(|steps| steps == INTERVAL + 1, || take(1).and(take(INTERVAL))),
                Ok(Ok(()))
            );
            assert_eq!(take(INTERVAL), Err(Interrupted));
        });
        assert_eq!((outcome, take(usize::MAX)), (Err(Interrupted), Ok(())));
    }
}
