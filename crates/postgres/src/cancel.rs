//! Lets a second connection cancel the statement of a first one.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, Weak};

use cortado_engine::sql::SqlState;
use cortado_session::lock;
use tokio::sync::watch;

use crate::failure::Failure;

/// The process id and the secret of the protocol. Both are random here.
pub(crate) type Key = (i32, i32);

/// Whether the client has asked to cancel. A request stays until it is cleared, so none is lost between two steps of a
/// statement, or between the statements of a query.
#[derive(Default)]
pub(crate) struct Cancellation(watch::Sender<bool>);

impl Cancellation {
    /// Ends when there is a request.
    pub(crate) async fn requested(&self) {
        // It can't fail, since the sender is here.
        let _ = self.0.subscribe().wait_for(|is_requested| *is_requested).await;
    }

    /// Fails if there is a request.
    pub(crate) fn check(&self) -> Result<(), Failure> {
        if *self.0.borrow() { Err(cancelled()) } else { Ok(()) }
    }

    pub(crate) fn clear(&self) {
        self.0.send_replace(false);
    }
}

/// The failure of a statement that is cancelled before it takes effect.
pub(crate) fn cancelled() -> Failure {
    Failure::new(SqlState::CANCELLED, "the statement was cancelled, and has changed nothing")
}

/// The connections of a node.
#[derive(Default)]
pub struct Cancellers(Mutex<HashMap<Key, Weak<Cancellation>>>);

impl Cancellers {
    pub(crate) fn add(&self) -> (Key, Arc<Cancellation>) {
        let (random, signal) = (uuid::Uuid::new_v4().as_u128(), Arc::default());
        let (key, mut all) = (((random >> 97) as i32, random as i32), lock(&self.0));
        all.retain(|_, canceller| canceller.strong_count() > 0);
        all.insert(key, Arc::downgrade(&signal));
        (key, signal)
    }

    pub(crate) fn cancel(&self, key: Key) {
        let all = lock(&self.0);
        if let Some(cancellation) = all.get(&key).and_then(Weak::upgrade) {
            cancellation.0.send_replace(true);
        }
    }
}
