//! The outcomes of events, and the places by which ties are decided.

use cortado_protocol::Edge;
use cortado_protocol::stream::Place;

/// The event counts.
pub(crate) const COUNTED: &str = "counted";
/// An equal event counts.
pub(crate) const DUPLICATE: &str = "duplicate";
/// An event with the same id and other content counts.
pub(crate) const CONFLICT: &str = "conflict";
/// The event came after its window was retired.
pub(crate) const TOO_LATE: &str = "too_late";

/// `UPDATE` or `DELETE` has replaced the event.
pub(crate) const DELETED: &str = "deleted";

/// Labels the events of a window with an id by the content of the one that counts.
pub(crate) const DEMOTE: &str =
    "UPDATE events_in SET contribution_type = iif(content = ?3, 'duplicate', 'conflict')
     WHERE repeated AND event_id = ?1 AND window_ms = ?2 AND contribution_type != 'too_late'";

/// Labels one event.
pub(crate) const LABEL: &str = "UPDATE events_in SET contribution_type = ?2 WHERE event = ?1";

/// The place of an event whose first columns are `publisher, generation, batch, position`.
pub(crate) fn place_of(row: &rusqlite::Row<'_>) -> rusqlite::Result<Place> {
    let edge = Edge::publisher(row.get_ref(0)?.as_str()?, row.get(1)?);
    Ok(Place { edge, batch: row.get(2)?, position: row.get(3)? })
}
