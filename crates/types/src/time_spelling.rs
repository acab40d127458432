//! The spellings of days and times that people and drivers use beside ISO 8601. None of them is ambiguous.

use jiff::fmt::strtime::BrokenDownTime;

use crate::zoned::{self, TimeZone};

const DAYS: [&str; 9] = [
    "%Y-%m-%d",
    "%Y/%m/%d",
    "%Y%m%d",
    "%b %d, %Y",
    "%B %d, %Y",
    "%b %d %Y",
    "%B %d %Y",
    "%d %b %Y",
    "%d %B %Y",
];

/// The ISO form of `Jan 5, 2025`, `2025-1-5 9:00 Europe/Berlin`, `2025-01-05 +01` or `9:00`. Its reader checks the time.
pub fn respelled(text: &str) -> Option<String> {
    let padded = |clock: &str| {
        if clock.find(':') == Some(1) { format!("0{clock}") } else { clock.to_owned() }
    };
    let text = if text.eq_ignore_ascii_case("epoch") { "1970-01-01 +00" } else { text.trim() };
    if text.find(':') == Some(1) {
        return Some(padded(text));
    }
    let (day, rest) = DAYS.into_iter().find_map(|pattern| {
        let (read, length) = BrokenDownTime::parse_prefix(pattern, text).ok()?;
        let (own, rest) = text.split_at_checked(length)?;
        let is_whole =
            own.len() >= "20250105".len() && (rest.is_empty() || rest.starts_with([' ', 'T', 'Z']));
        Some((
            read.to_date().ok().filter(|day| is_whole && day.year() >= 1_000)?,
            rest.trim_start_matches([' ', 'T']),
        ))
    })?;
    let all = match rest.as_bytes() {
        [] => day.to_string(),
        [b'0'..=b'9', ..] => format!("{day} {}", padded(rest)),
        _ => format!("{day} 00:00 {rest}"),
    };
    let Some((local, name)) = all.rsplit_once(' ').filter(|(_, name)| name.contains('/')) else {
        return Some(all);
    };
    let (zone, mut text) = (TimeZone::get(name).ok()?, Vec::new());
    zoned::write(zoned::parse(local.as_bytes(), &zone)?, &zone, &mut text);
    String::from_utf8(text).ok()
}
