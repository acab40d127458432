//! Tags: ids that a publisher puts before the lines of a stream whose events have none.
//!
//! Without a tag such an event is identified by its place, so it counts each time that it is sent. A publisher that
//! knows a line to be a repetition gives it the same tag as before: for a request with an `Idempotency-Key`, and
//! for a dead letter that is sent again. The tag is no part of the event.

use crate::plan::StreamPlan;

/// The first byte of a line with a tag. No JSON begins with it.
const MARK: u8 = 0x1d;
/// Hexadecimal digits of a tag.
const DIGITS: usize = 32;

/// What a line with this tag begins with.
#[must_use]
pub fn tag(id: u128) -> String {
    format!("{}{id:0DIGITS$x}", char::from(MARK))
}

/// The tag of a line, and the event behind it.
pub(crate) fn untagged<'l>(plan: &StreamPlan, line: &'l [u8]) -> (Option<&'l str>, &'l [u8]) {
    if plan.id_fields().is_empty() { split(line) } else { (None, line) }
}

/// The same for a line of a stream without ids.
pub(crate) fn split(line: &[u8]) -> (Option<&str>, &[u8]) {
    let split = || {
        let (tag, event) = line.strip_prefix(&[MARK])?.split_at_checked(DIGITS)?;
        tag.iter().all(u8::is_ascii_hexdigit).then(|| (std::str::from_utf8(tag).ok(), event))
    };
    split().unwrap_or((None, line))
}
