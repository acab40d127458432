//! What a user has to know about the rows that a job did not count.

use cortado_engine::{MaxRejects, Receipt};
use cortado_report::grouped;
use cortado_sdk::Error;

use crate::listener::{Event, Listener};

/// Reports the rows that were left out or rejected, by their reasons.
pub(crate) fn tell(receipt: &Receipt, listener: &dyn Listener) {
    for table in &receipt.tables {
        let name = &table.name;
        for group in &table.left_out {
            let (rows, reason) = (grouped(group.rows), &group.reason);
            listener
                .tell(Event::Note(&format!("left out of {name} as no data: {rows} × {reason}")));
        }
        for group in &table.rejected {
            let (rows, reason) = (grouped(group.rows), &group.reason);
            listener.tell(Event::Warning(&format!("rejected rows of {name}: {rows} × {reason}")));
        }
    }
}

/// Checks that a job has rejected no more rows than the user allows.
///
/// # Errors
/// [`Error::Ended`]: the statement counts as failed, although its job is done.
pub(crate) fn check(receipt: &Receipt, limit: MaxRejects) -> Result<(), Error> {
    limit.exceeded(receipt).map_or(Ok(()), |why| Err(Error::ended(why)))
}
