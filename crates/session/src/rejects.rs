//! What a user has to know about the rows that a job did not count.

use cortado_engine::Receipt;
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

/// Checks that each pattern that has rows has an accepted one.
///
/// # Errors
/// [`Error::Ended`]: the statement counts as failed, although its job is done.
pub fn check_accepted(receipt: &Receipt) -> Result<(), Error> {
    match receipt.tables.iter().find(|table| table.rows_in > 0 && table.rows_accepted == 0) {
        None => Ok(()),
        Some(table) => Err(Error::ended(format!(
            "all rows of {} were rejected; --read says how the files are written (docs/reference/formats.md)",
            table.name
        ))),
    }
}
