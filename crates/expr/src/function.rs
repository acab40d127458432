//! What the functions and operators beyond comparisons, logic and `+ - * /` compute. The compiler picks
//! them, and the kernels of the same family compute them. Views store the names of these variants.

pub(crate) use cortado_types::interval::Interval;
pub(crate) use cortado_types::number::Rounding;
use serde::{Deserialize, Serialize};

/// An entry of the registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Scalar(pub(crate) usize);

/// A function of its operands, which the compiler has given the types that it takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Function {
    /// A function whose entry in the registry computes it.
    Scalar(Scalar),
    /// The second operand where the first one is true, otherwise the third.
    If,
    /// The greater of two values; a null does not count.
    Greatest,
    /// The lesser of two values; a null does not count.
    Least,
    /// Whether two values are equal or both null; never null.
    Same,
    /// Whether a condition is true or can't be computed; never null, and never an error.
    MayHold,
    /// Whether the first operand is one of the others, which are literals.
    In,
    Absolute,
    /// -1, 0 or 1.
    Sign,
    /// The quotient of two numbers of equal scale, without its fraction.
    Quotient,
    /// Divides a mantissa by the first power of ten, rounds, and multiplies it by the second.
    Round(Rounding, i128, i128),
    /// Rounds a numeric to so many fractional digits.
    RoundNumeric(Rounding, i16),
    /// Rounds a float.
    Float(FloatFunction),
    /// All operands, one after the other.
    Concat,
    /// The characters of the first operand from the second on, at most as many as the third.
    Substring,
    /// The first operand without the characters of the second at these ends.
    Trim(Side),
    /// Whether the first operand is like the pattern, in which this character escapes.
    Like(Option<char>),
    /// Applies the regular expression in the second operand to the first.
    Regex(RegexUse),
    /// The timestamp of seconds since 1970-01-01 with nine fractional digits.
    FromEpoch,
    /// The start of the bin of so many nanoseconds in which a time lies. One starts at the second operand.
    Bin(i128),
    /// A time as a text, by the pattern in the second operand.
    WriteTime,
    /// A text as a time, by the pattern in the second operand.
    ReadTime,
    /// A part of a time of day.
    Clock(ClockPart),
    /// Seconds since 1970-01-01 with nine fractional digits.
    Epoch,
    /// The start of a day.
    Midnight,
    /// The start of the unit in which a time lies.
    Truncate(Unit),
    /// The same by the clocks of the zone that the second operand names. Both times are in UTC.
    TruncateIn(Unit),
    /// A time, and what is added to it.
    Shift(Interval),
    /// What the clocks show at a time in UTC, in the zone that the second operand names.
    InZone,
    /// The time in UTC at which the clocks of that zone show a local time.
    FromZone,
    /// The same numbers or bytes, as values of another type.
    Relabel,
    /// A day and a number of days.
    AddDays,
    /// How many starts of a unit lie between two times.
    Difference(Unit),
    /// Another type, with at most so many digits. What can't be converted is null if it is lenient,
    /// otherwise an error. A second operand names the zone for the text of an instant.
    Cast {
        digits: u8,
        lenient: bool,
        /// Whether it refuses the texts that [`Type::is_strictly`](cortado_types::Type::is_strictly) does not take.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        strict: bool,
    },
    /// The same integer, if it fits so many bits. Otherwise it is null if this is lenient, or else an error.
    Narrow {
        bits: u8,
        lenient: bool,
    },
}

/// What is done with a regular expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum RegexUse {
    /// Whether it matches anywhere.
    Matches,
    /// What this group of the first match holds, or the empty text.
    Extract(usize),
    /// Replaces the first match or all matches by the third operand.
    Replace { all: bool },
    /// A kernel of the registry searches with it.
    By(Scalar),
}

/// The roundings of floats. Their results have the same bits on every machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum FloatFunction {
    Round(Rounding),
    /// Rounds to so many decimal digits, as far as a float has them.
    Digits(Rounding, i8),
}

/// The ends of a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Side {
    Start,
    End,
    Both,
}

/// Parts of a time of day.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ClockPart {
    Hour,
    Minute,
    Second,
    /// Milliseconds of the minute.
    Millisecond,
    /// Microseconds of the minute.
    Microsecond,
}

/// Units of time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Unit {
    Year,
    Quarter,
    Month,
    /// It starts on Monday.
    Week,
    Day,
    Hour,
    Minute,
    Second,
    Millisecond,
    Microsecond,
}
