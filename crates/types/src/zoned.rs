//! Instants by the clocks of a zone.

use jiff::tz::AmbiguousOffset;
pub use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, civil};

use crate::calendar::{self, NANOS_PER_SECOND, carried};
use crate::instant;
pub use crate::{calendar::write_time as write_clock, instant::write as write_local};

/// Where days are counted from.
pub const START: civil::DateTime = civil::datetime(1970, 1, 1, 0, 0, 0, 0);

/// The nanoseconds by which a zone's clocks are ahead at a time in UTC.
pub fn offset_at(zone: &TimeZone, day: i64, nanos: i64) -> Option<i64> {
    // The library's times end a day before ours.
    let second = (day * 86_400 + nanos / NANOS_PER_SECOND).min(Timestamp::MAX.as_second());
    Some(
        i64::from(zone.to_offset(Timestamp::from_second(second).ok()?).seconds())
            * NANOS_PER_SECOND,
    )
}

/// A local time in UTC. As in PostgreSQL, a time that the clocks show twice is the second of both, and one that they
/// skip has the offset from before the change.
pub fn to_utc(zone: &TimeZone, day: i64, nanos: i64) -> Option<(i64, i64)> {
    let seconds = SignedDuration::from_secs(day * 86_400 + nanos / NANOS_PER_SECOND);
    let local = zone.to_ambiguous_timestamp(START.checked_add(seconds).ok()?);
    let (AmbiguousOffset::Unambiguous { offset }
    | AmbiguousOffset::Gap { before: offset, .. }
    | AmbiguousOffset::Fold { after: offset, .. }) = local.offset();
    Some(carried(day, nanos - i64::from(offset.seconds()) * NANOS_PER_SECOND))
}

/// Reads an instant. A text without an offset is a time of the zone.
pub fn parse(text: &[u8], zone: &TimeZone) -> Option<i64> {
    if *zone == TimeZone::UTC {
        return instant::parse(text);
    }
    let (day, nanos) = instant::parts(instant::parse(text)?);
    let (day, nanos) =
        if instant::offset_in(text).is_some() { (day, nanos) } else { to_utc(zone, day, nanos)? };
    instant::from_parts(day, nanos)
}

/// Appends an instant with its offset, as in `2024-01-31 11:06:50+01`.
pub fn write(time: i64, zone: &TimeZone, out: &mut Vec<u8>) {
    let (day, nanos) = instant::parts(time);
    let offset = offset_at(zone, day, nanos)
        .filter(|offset| instant::is_day(carried(day, nanos + offset).0))
        .unwrap_or(0);
    let (day, nanos) = carried(day, nanos + offset);
    calendar::write_date(day, out);
    out.push(b' ');
    calendar::write_time(nanos, out);
    out.push(if offset < 0 { b'-' } else { b'+' });
    calendar::write_time(offset.abs(), out);
    while out.ends_with(b":00") {
        out.truncate(out.len() - ":00".len());
    }
}
