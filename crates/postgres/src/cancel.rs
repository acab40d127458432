//! Lets a second connection cancel the statement of a first one.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, Weak};

use cortado_session::lock;
use tokio::sync::Notify;

/// The process id and the secret of the protocol. Both are random here.
pub(crate) type Key = (i32, i32);

/// The connections of a node.
#[derive(Default)]
pub struct Cancellers(Mutex<HashMap<Key, Weak<Notify>>>);

impl Cancellers {
    pub(crate) fn add(&self) -> (Key, Arc<Notify>) {
        let (random, signal) = (uuid::Uuid::new_v4().as_u128(), Arc::default());
        let (key, mut all) = (((random >> 97) as i32, random as i32), lock(&self.0));
        all.retain(|_, of| of.strong_count() > 0);
        all.insert(key, Arc::downgrade(&signal));
        (key, signal)
    }

    /// It has no effect on a later statement.
    pub(crate) fn cancel(&self, key: Key) {
        let all = lock(&self.0);
        all.get(&key).and_then(Weak::upgrade).iter().for_each(|signal| signal.notify_waiters());
    }
}
