//! The room for tables, plain views and snapshots, and each client's share of it.

use cortado_protocol::catalog::{Edit, ObjectKind};
use cortado_protocol::limits::exceeds_share;

use super::State;

/// Most objects. Their names fit one answer.
const OBJECTS: usize = 8_000;
/// Most bytes of all contents. The state fits one file and one message.
const BYTES: usize = 12 << 20;
/// Most bytes of all snapshots, so that tables keep room.
const SNAPSHOT_BYTES: usize = BYTES / 2;
/// Most bytes of one content.
const OBJECT_BYTES: usize = 512 << 10;

impl State {
    /// Whether some edits fit, also into the share of a client. What shrinks an object always has room.
    pub(super) fn has_room(&self, edits: &[Edit], client: Option<&str>) -> bool {
        let ([mut bytes, mut of_snapshots], mut objects) =
            (self.objects.bytes(), self.objects.len());
        let fits = edits.iter().all(|edit| {
            let old = self.objects.get(&edit.object).map_or_default(|entry| entry.content.clone());
            let before = old.bytes();
            let after = edit.applied_to(old).bytes();
            (bytes, objects) =
                (bytes + after.saturating_sub(before), objects + usize::from(edit.creates));
            if is_of_snapshot(edit) {
                of_snapshots += after;
            }
            !(edit.creates && (objects > OBJECTS || of_snapshots > SNAPSHOT_BYTES))
                && (after <= before || after <= OBJECT_BYTES && bytes <= BYTES)
        });
        fits && client.is_none_or(|client| self.is_within_share(client, [bytes, objects]))
    }

    /// Whether a client may make the catalog grow to so many bytes and objects.
    fn is_within_share(&self, client: &str, after: [usize; 2]) -> bool {
        let (before, most) = ([self.objects.bytes()[0], self.objects.len()], [BYTES, OBJECTS]);
        let exceeds = |at: usize, own: usize| {
            let free = most[at].saturating_sub(after[at]);
            after[at] > before[at]
                && exceeds_share((own + after[at] - before[at]) as u64, free as u64)
        };
        // Most commits need no walk over the objects.
        if !exceeds(0, before[0]) && !exceeds(1, before[1]) {
            return true;
        }
        let own = self.objects.values().filter(|entry| entry.named.owner == client);
        !exceeds(0, own.clone().map(|entry| entry.content.bytes()).sum())
            && !exceeds(1, own.count())
    }
}

pub(super) fn is_of_snapshot(edit: &Edit) -> bool {
    edit.heading.as_ref().is_some_and(|heading| heading.kind == ObjectKind::Snapshot)
}
