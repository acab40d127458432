//! Parses the pattern of a time.

use self::Kind::*;
use crate::error::CompileError;
use crate::pattern::picture::{self, Case, Piece, take_name};

const MONTHS: &str =
    "January February March April May June July August September October November December";
const WEEKDAYS: &str = "Monday Tuesday Wednesday Thursday Friday Saturday Sunday";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Era,
    Century,
    Year,
    GroupedYear,
    IsoYear,
    Quarter,
    Month,
    MonthName,
    RomanMonth,
    Week,
    IsoWeek,
    WeekOfMonth,
    Day,
    DayOfYear,
    IsoDayOfYear,
    JulianDay,
    Weekday,
    IsoWeekday,
    WeekdayName,
    Meridiem,
    Hour,
    HourOfTwelve,
    Minute,
    Second,
    SecondOfDay,
    Fraction,
    Zone,
    Offset,
    OffsetHours,
    OffsetMinutes,
    /// From here on, each character of the pattern reads exactly one.
    Fixed,
}

/// The names of fields with their widths. Each name stands before those that it begins with.
const FIELDS: &[(&str, Kind, usize)] = &[
    ("A.D. B.C.", Era, 4),
    ("AD BC", Era, 2),
    ("A.M. P.M.", Meridiem, 4),
    ("AM PM", Meridiem, 2),
    ("CC", Century, 2),
    ("Day", WeekdayName, 9),
    ("Dy", WeekdayName, 3),
    ("DDD", DayOfYear, 3),
    ("DD", Day, 2),
    ("D", Weekday, 1),
    ("FF1", Fraction, 1),
    ("FF2", Fraction, 2),
    ("FF3 MS", Fraction, 3),
    ("FF4", Fraction, 4),
    ("FF5", Fraction, 5),
    ("FF6 US", Fraction, 6),
    ("FX", Fixed, 0),
    ("HH24", Hour, 2),
    ("HH12 HH", HourOfTwelve, 2),
    ("IDDD", IsoDayOfYear, 3),
    ("ID", IsoWeekday, 1),
    ("IW", IsoWeek, 2),
    ("IYYY", IsoYear, 4),
    ("IYY", IsoYear, 3),
    ("IY", IsoYear, 2),
    ("I", IsoYear, 1),
    ("J", JulianDay, 1),
    ("MI", Minute, 2),
    ("MM", Month, 2),
    ("Month", MonthName, 9),
    ("Mon", MonthName, 3),
    ("OF", Offset, 2),
    ("Q", Quarter, 1),
    ("RM", RomanMonth, 4),
    ("SSSSS SSSS", SecondOfDay, 1),
    ("SS", Second, 2),
    ("TZH", OffsetHours, 2),
    ("TZM", OffsetMinutes, 2),
    ("TZ", Zone, 0),
    ("WW", Week, 2),
    ("W", WeekOfMonth, 1),
    ("Y,YYY", GroupedYear, 5),
    ("YYYY", Year, 4),
    ("YYY", Year, 3),
    ("YY", Year, 2),
    ("Y", Year, 1),
];

#[derive(Clone, Copy)]
pub(super) struct Field {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    pub(super) width: usize,
    pub(super) case: Case,
    /// Whether it has no padding.
    pub(super) is_compact: bool,
    /// That of its suffix `TH`.
    pub(super) ordinal: Option<Case>,
}

impl Field {
    fn take(rest: &mut &str) -> Option<Self> {
        let prefix = ["FM", "TM"].into_iter().find(|prefix| take_name(rest, prefix).is_some());
        let ((name, case), kind, width) = FIELDS.iter().find_map(|(names, kind, width)| {
            let found = names.split(' ').find_map(|name| Some((name, take_name(rest, name)?)))?;
            Some((found, *kind, *width))
        })?;
        let is_compact =
            prefix.is_some_and(|prefix| prefix == "FM" || matches!(kind, MonthName | WeekdayName));
        Some(Self { name, kind, width, case, is_compact, ordinal: take_name(rest, "TH") })
    }

    /// The words that it chooses from. A number has none.
    pub(super) fn words(self) -> impl Iterator<Item = &'static str> {
        let words = match (self.kind, self.width) {
            (MonthName, _) => MONTHS,
            (WeekdayName, _) => WEEKDAYS,
            (Meridiem, 2) => "AM PM",
            (Meridiem, _) => "A.M. P.M.",
            (Era, 2) => "BC AD",
            (Era, _) => "B.C. A.D.",
            _ => "",
        };
        words.split_ascii_whitespace().map(move |word| word.get(..self.width).unwrap_or(word))
    }
}

/// A checked pattern.
pub(crate) struct Layout(pub(super) Vec<Piece<Field>>);

impl Layout {
    pub(crate) fn parse(pattern: &str) -> Result<Self, CompileError> {
        picture::split(pattern, Field::take).map(Self)
    }

    /// For intervals and times of day.
    pub(crate) fn parse_for_spans(pattern: &str) -> Result<Self, CompileError> {
        Self::parse(pattern)?.with_clock_and(&[Year, Month, Day], "an interval or a time of day")
    }

    pub(crate) fn parse_for_reading(pattern: &str) -> Result<Self, CompileError> {
        let of_months = [Year, Month, MonthName, Day, DayOfYear, Weekday];
        let of_weeks = [IsoYear, IsoWeek, IsoWeekday];
        let others = [WeekdayName, Quarter, OffsetHours, OffsetMinutes];
        let known = [&of_months[..], &of_weeks, &others].concat();
        let layout = Self::parse(pattern)?.with_clock_and(&known, "reading a time")?;
        let has = |kinds: &[Kind]| layout.fields().any(|field| kinds.contains(&field.kind));
        if has(&of_months) && has(&of_weeks) {
            return Err(
                format!("'{pattern}' mixes two calendars; write IW and ID only with IYYY").into()
            );
        }
        Ok(layout)
    }

    fn fields(&self) -> impl Iterator<Item = &Field> {
        self.0
            .iter()
            .filter_map(|piece| if let Piece::Field(field) = piece { Some(field) } else { None })
    }

    /// Refuses all fields but these, and those of the clock.
    fn with_clock_and(self, kinds: &[Kind], purpose: &str) -> Result<Self, CompileError> {
        let clock = [Meridiem, Hour, HourOfTwelve, Minute, Second, SecondOfDay, Fraction, Fixed];
        let is_other =
            |field: &&Field| !kinds.contains(&field.kind) && !clock.contains(&field.kind);
        if let Some(Field { name, .. }) = self.fields().find(is_other) {
            return Err(format!(
                "the field {name} is not supported for {purpose}; words need double quotes"
            )
            .into());
        }
        Ok(self)
    }
}
