//! Intervals as texts: PostgreSQL's `1 year 2 mons 3 days 04:05:06`, and ISO 8601's `P1Y2M3DT4H5M6S`.

use super::{DAY, Interval};
use crate::calendar::{NANOS_PER_SECOND, write_time};
use crate::number::Rounding;
use crate::numeric::Numeric;

const SECOND: i128 = NANOS_PER_SECOND as i128;
const MINUTE: i128 = 60 * SECOND;
const HOUR: i128 = 60 * MINUTE;

/// Each unit's names in the singular, and its months, days or nanoseconds.
const UNITS: [(&str, [i128; 3]); 13] = [
    ("ms msec millisecond", [0, 0, 1_000_000]),
    ("us usec microsecond", [0, 0, 1_000]),
    ("s sec second", [0, 0, SECOND]),
    ("m min minute", [0, 0, MINUTE]),
    ("h hr hour", [0, 0, HOUR]),
    ("d day", [0, 1, 0]),
    ("w week", [0, 7, 0]),
    ("mon month", [1, 0, 0]),
    ("quarter", [3, 0, 0]),
    ("y yr year", [12, 0, 0]),
    ("decade", [120, 0, 0]),
    ("century centuries", [1_200, 0, 0]),
    ("millennium millennia", [12_000, 0, 0]),
];

impl Interval {
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim().to_ascii_lowercase().replace("- ", "-").replace("+ ", "+");
        if let Some(iso) = text.strip_prefix('p') {
            let (days, clock) = iso.split_once('t').unwrap_or((iso, ""));
            let is_iso = !iso.contains([' ', ':']) && iso.ends_with(char::is_alphabetic);
            return of_words(&(days.replace('m', "mon") + " " + clock)).filter(|_| is_iso);
        }
        let text = text.strip_prefix('@').unwrap_or(&text);
        text.strip_suffix(" ago")
            .map_or_else(|| of_words(text), |span| of_words(span).map(Self::negated))
    }

    /// Whether a text names one unit twice, as `1 day 1 day` does.
    pub fn repeats_unit(text: &str) -> bool {
        let (text, mut seen) =
            (text.trim().to_ascii_lowercase(), std::collections::BTreeSet::new());
        let words = text.split(|c: char| !c.is_alphabetic()).filter(|_| !text.starts_with('p'));
        words.filter_map(unit_named).any(|at| !seen.insert(at))
    }

    /// Writes it with the designators of ISO 8601, as in `P1DT2H`.
    pub fn write_iso(self, out: &mut Vec<u8>) {
        let part =
            |count: i128, unit| if count == 0 { String::new() } else { format!("{count}{unit}") };
        let days = [(self.months / 12, 'Y'), (self.months % 12, 'M'), (self.days, 'D')];
        let days = days.map(|(count, unit)| part(count.into(), unit)).concat();
        let mut clock = part(self.nanos / HOUR, 'H') + &part(self.nanos % HOUR / MINUTE, 'M');
        let (nanos, second) = (self.nanos % MINUTE, MINUTE / 60);
        if nanos != 0 || days.is_empty() && clock.is_empty() {
            let sign = if nanos < 0 { "-" } else { "" };
            let seconds = format!("{sign}{}.{:09}", nanos.abs() / second, nanos.abs() % second);
            clock += &format!("{}S", seconds.trim_end_matches('0').trim_end_matches('.'));
        }
        out.extend(format!("P{days}{}{clock}", if clock.is_empty() { "" } else { "T" }).bytes());
    }

    pub fn write(self, out: &mut Vec<u8>) {
        let (start, mut follows_negative) = (out.len(), false);
        let mut begin = |is_negative: bool, out: &mut Vec<u8>| {
            out.extend((out.len() > start).then_some(b' '));
            out.extend(if is_negative { Some(b'-') } else { follows_negative.then_some(b'+') });
            follows_negative = is_negative;
        };
        for (count, unit) in
            [(self.months / 12, "year"), (self.months % 12, "mon"), (self.days, "day")]
        {
            if count != 0 {
                begin(count < 0, out);
                out.extend(
                    format!("{} {unit}{}", count.abs(), if count == 1 { "" } else { "s" }).bytes(),
                );
            }
        }
        if self.nanos != 0 || out.len() == start {
            begin(self.nanos < 0, out);
            let hours = out.len();
            write_time((self.nanos.abs() % HOUR) as i64, out);
            out.splice(hours..hours + 2, format!("{:02}", self.nanos.abs() / HOUR).into_bytes());
        }
    }
}

fn of_words(text: &str) -> Option<Interval> {
    let (mut rest, mut sum) =
        (Some(text.trim()).filter(|text| !text.is_empty())?, Interval::default());
    while !rest.is_empty() {
        let count = take(&mut rest, |c| c.is_ascii_digit() || "+-.:".contains(c));
        let unit = take(&mut rest, char::is_alphabetic);
        let (is_negative, size) = count
            .strip_prefix('-')
            .map_or((false, count.strip_prefix('+').unwrap_or(count)), |size| (true, size));
        let part = match (unit, size.split_once('-')) {
            _ if size.contains('+') => return None,
            ("", Some((years, months))) => {
                let months = months.parse::<u8>().ok().filter(|months| *months < 12)?;
                Interval::new(
                    12 * i128::from(years.parse::<u32>().ok()?) + i128::from(months),
                    0,
                    0,
                )?
            }
            (_, Some(_)) => return None,
            ("", _) if size.contains(':') => of_clock(size)?,
            ("", _) if rest.is_empty() => of_unit(size, "second")?,
            ("", _) if rest.split(' ').next()?.contains(':') => of_unit(size, "day")?,
            _ => of_unit(size, unit)?,
        };
        sum = sum.plus(if is_negative { part.negated() } else { part })?;
    }
    Some(sum)
}

/// Takes such characters, and the blanks behind them.
fn take<'t>(rest: &mut &'t str, belongs: fn(char) -> bool) -> &'t str {
    let (word, others) = rest.split_at(rest.find(|c| !belongs(c)).unwrap_or(rest.len()));
    *rest = others.strip_prefix(", ").unwrap_or(others).trim_start();
    word
}

fn of_clock(text: &str) -> Option<Interval> {
    let (hours, minutes, seconds) = match *Vec::from_iter(text.split(':')) {
        [minutes, seconds] if seconds.contains('.') => ("0", minutes, seconds),
        [hours, minutes] => (hours, minutes, "0"),
        [hours, minutes, seconds] => (hours, minutes, seconds),
        _ => return None,
    };
    let (hours, minutes, nanos) = (
        hours.parse::<u64>().ok()?,
        minutes.parse::<u8>().ok()?,
        of_unit(seconds, "second")?.nanos,
    );
    Interval::new(0, 0, i128::from(hours) * HOUR + i128::from(minutes) * MINUTE + nanos)
        .filter(|_| minutes < 60 && nanos <= MINUTE)
}

/// The place of a unit among all.
fn unit_named(unit: &str) -> Option<usize> {
    let is_named = |name| unit == name || unit.strip_suffix('s') == Some(name);
    UNITS.iter().position(|(names, _)| names.split(' ').any(is_named))
}

fn of_unit(count: &str, unit: &str) -> Option<Interval> {
    let (_, size) = &UNITS[unit_named(unit)?];
    let count = Numeric::parse(count.as_bytes()).ok()?;
    let times = |factor| {
        count.times(Numeric::of_decimal(factor, 0))?.rounded(Rounding::Even, 0)?.to_decimal(0)
    };
    match *size {
        [0, 0, nanos] => Interval::new(0, 0, times(nanos)?),
        [0, days, _] => times(days * DAY).and_then(|all| Interval::new(0, all / DAY, all % DAY)),
        [1, ..] => {
            times(30 * DAY).and_then(|all| Interval::new(all / DAY / 30, all / DAY % 30, all % DAY))
        }
        [months, ..] => Interval::new(times(months)?, 0, 0),
    }
}
