//! How many bytes of entries a link takes. [`crate::cluster::link`] counts the bytes on their way, and
//! [`crate::storage::transfer`] reads no more than fit.

/// The room of a link for entries.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Room {
    /// Bytes that are unacknowledged, or will be once they are sent.
    pub(crate) taken: usize,
    pub(crate) window: usize,
}

impl Room {
    /// Takes room for this many bytes, if there is any. An entry that is longer than the rest of the window
    /// fits if half of the window is free: otherwise it would wait for ever beside many short ones.
    pub(crate) fn take(&mut self, len: usize) -> bool {
        let Self { taken, window } = *self;
        let after = taken + len;
        let fits = taken == 0 || after <= window || taken <= window / 2 && after <= window / 2 * 3;
        self.taken += if fits { len } else { 0 };
        fits
    }
}
