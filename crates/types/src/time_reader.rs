//! Reads single times in the way of a timestamp column, for the events of streams.

use jiff::tz::TimeZone;

use crate::instant::{self, Days};
use crate::time_format::{FormatError, TimeFormat};

/// A format of times, and the zone of those without an offset.
#[derive(Clone, Debug)]
pub struct TimeReader {
    format: TimeFormat,
    zone: Option<TimeZone>,
}

impl TimeReader {
    /// The reader for the keys `format` and `zone` of a plan.
    ///
    /// # Errors
    /// A sentence that says what is wrong with them.
    pub fn new(format: Option<&str>, zone: Option<&str>) -> Result<Self, FormatError> {
        let format = format.map_or(Ok(TimeFormat::Iso), |text| TimeFormat::parse(text, false))?;
        let zone = zone.map(|name| format.zone(name)).transpose()?;
        Ok(Self { format, zone })
    }

    /// Reads a time as milliseconds since the Unix epoch, rounded down.
    #[must_use]
    pub fn unix_ms(&self, text: &[u8]) -> Option<i64> {
        let time = self.format.timestamp(text, &mut Days::default(), self.zone.as_ref())?;
        Some(instant::to_unix_ms(time))
    }
}
