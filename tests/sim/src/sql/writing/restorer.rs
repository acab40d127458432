//! The program of an operator who restores a backup, in as many attempts as that takes.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use cortado_engine::sql::SqlState;
use cortado_sdk::Error;

use super::journal::{Journal, caller};
use super::moments::Backup;
use crate::hosted::{Hosted, Machine};

const PAUSE: Duration = Duration::from_millis(300);

/// The client that restores a backup, and tells the journal of its writers what that has.
pub(crate) fn restorer(backup: Backup, journal: Rc<RefCell<Journal>>) -> Hosted {
    Hosted::new(async move |machine: Machine| {
        let mut is_repeat = false;
        let seen = loop {
            let connection = machine.connect(None);
            let restore = backup.restore(connection.clone(), caller(), is_repeat);
            match machine.while_alive(restore).await {
                Some(Ok(seen)) => break seen,
                Some(Err(error)) if !may_pass(&error) => return Err(error.to_string()),
                outcome => machine.tell(format!("restoring again after {outcome:?}")),
            }
            connection.close();
            is_repeat = true;
            tokio::time::sleep(PAUSE).await;
        };
        let journal = &mut *journal.borrow_mut();
        seen.into_iter().for_each(|seen| journal.observe(seen));
        journal.changes.restores += 1;
        journal.changes.repeated_restores += usize::from(is_repeat);
        Ok(())
    })
}

/// A conflict comes from an ended lease, or from a late request of the attempt before.
fn may_pass(error: &Error) -> bool {
    matches!(error, Error::Unreachable(_) | Error::Conflict(_))
        || error.code() == SqlState::CANCELLED
}
