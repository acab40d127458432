//! What a key knows of the objects that its transaction has changed: a *mark* for each, with blanks between them.

use std::collections::BTreeSet;

use cortado_protocol::{JobId, content_hash};

/// It stands before the mark of an object that lacks the change, because it is restored to an earlier moment.
pub(super) const UNDONE: &str = "!";
/// The marks of a key that release 0.3.0 or an earlier one has stored.
pub(super) const UNKNOWN: &str = "?";

/// The mark of an object. A repeated script finds it by its full name, and only its id outlasts a new name.
pub(super) fn mark(id: JobId, name: &str) -> String {
    format!("{id}/{}", name_hash(name))
}

pub(super) fn name_hash(name: &str) -> String {
    format!("{:x}", content_hash(name.as_bytes()))
}

/// The objects that go back to the moment of a backup.
#[derive(Default)]
pub(super) struct Restore {
    /// The hashes of their names, and those of their former ids that no object has any more.
    pub(super) objects: BTreeSet<String>,
    /// Whether all that the backup has goes back.
    pub(super) is_whole: bool,
    /// Whether the backup has all keys of its moment.
    pub(super) has_keys: bool,
}

impl Restore {
    /// The new marks of a key, given those in the cluster and those in the backup. `None` stands for no such key.
    pub(super) fn marks(&self, present: Option<&str>, saved: Option<&str>) -> Option<String> {
        let is_restored = |mark: &str| {
            mark == UNKNOWN && !self.objects.is_empty()
                || mark.split('/').any(|half| self.objects.contains(half))
        };
        let marks = present.or(saved)?.split(' ').map(|mark| mark.trim_start_matches(UNDONE));
        if present.is_none() && self.is_whole {
            return saved.map(str::to_owned);
        }
        if !marks.clone().any(is_restored) {
            return present.map(str::to_owned);
        }
        // Nothing tells whether the restored objects have the change.
        if saved.is_none() && (!self.has_keys || marks.clone().any(|mark| mark == UNKNOWN)) {
            return Some(format!("{UNDONE}{UNKNOWN}"));
        }
        let has_change = |mark: &str| {
            let source = if is_restored(mark) { saved } else { present };
            source.is_some_and(|marks| marks.split(' ').any(|other| other == mark))
        };
        let new = |mark| format!("{}{mark}", if has_change(mark) { "" } else { UNDONE });
        marks.clone().any(has_change).then(|| Vec::from_iter(marks.map(new)).join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_has_the_changes_that_its_objects_have_after_a_restore() {
        let restore = Restore { objects: ["a".into()].into(), has_keys: true, is_whole: false };
        for (present, saved, new) in [
            (Some("1/a"), None, None),
            (Some("a/1"), None, None),
            (Some("1/a"), Some("1/a"), Some("1/a")),
            (None, Some("1/a"), Some("1/a")),
            (Some("2/b"), None, Some("2/b")),
            (None, Some("2/b"), None),
            (Some(""), None, Some("")),
            (Some("1/a 2/b"), None, Some("!1/a 2/b")),
            (Some("1/a !2/b"), None, None),
            (None, Some("1/a 2/b"), Some("1/a !2/b")),
            (Some("!1/a 2/b"), Some("1/a 2/b"), Some("1/a 2/b")),
            (Some("?"), Some("?"), Some("?")),
            (None, Some("?"), Some("?")),
            (Some("?"), None, Some("!?")),
        ] {
            assert_eq!(restore.marks(present, saved).as_deref(), new, "{present:?}, {saved:?}");
        }
        let without_keys = Restore { has_keys: false, ..restore };
        assert_eq!(without_keys.marks(Some("1/a"), None).as_deref(), Some("!?"));
        let whole = Restore { is_whole: true, ..without_keys };
        assert_eq!(whole.marks(None, Some("1/a 2/b")).as_deref(), Some("1/a 2/b"));
    }
}
