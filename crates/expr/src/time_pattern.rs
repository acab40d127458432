//! Translates the patterns of `strftime` and of the first language's `to_char` into those of the library that writes times.

use crate::error::CompileError;

/// Longest pattern, in bytes.
const PATTERN_BYTES: usize = 256;

/// Directives of `strftime` that the library knows under the same name.
const DIRECTIVES: &str =
    "%Y %y %m %b %B %d %a %A %j %u %w %G %V %H %I %p %M %S %F %T %-m %-d %-H %-I %%";
/// Microseconds, milliseconds and nanoseconds.
const FRACTIONS: [(&str, &str); 3] = [("%f", "%6f"), ("%g", "%3f"), ("%n", "%9f")];

/// The fields of `to_char`. Each stands before those that it begins with.
const FIELDS: [(&str, &str); 24] = [
    ("YYYY", "%Y"),
    ("YY", "%y"),
    ("IYYY", "%G"),
    ("IW", "%V"),
    ("ID", "%u"),
    ("MM", "%m"),
    ("FMMM", "%-m"),
    ("FMMonth", "%B"),
    ("Mon", "%b"),
    ("MON", "%^b"),
    ("DDD", "%j"),
    ("DD", "%d"),
    ("FMDD", "%-d"),
    ("FMDay", "%A"),
    ("Dy", "%a"),
    ("HH24", "%H"),
    ("HH12", "%I"),
    ("HH", "%I"),
    ("MI", "%M"),
    ("SS", "%S"),
    ("MS", "%3f"),
    ("US", "%6f"),
    ("AM", "%p"),
    ("Q", "%q"),
];

/// Translates a pattern such as `%d/%m/%Y`.
pub(super) fn of_strftime(pattern: &str) -> Result<String, CompileError> {
    translate(pattern, |rest| {
        if !rest.starts_with('%') {
            return Ok(None);
        }
        let mut known = DIRECTIVES.split(' ').map(|same| (same, same)).chain(FRACTIONS);
        let (name, written) = known.find(|(name, _)| rest.starts_with(name)).ok_or_else(|| {
            format!("'{pattern}' has a directive that is not known; expected {DIRECTIVES} %f %g %n")
        })?;
        Ok(Some((name.len(), written.to_owned())))
    })
}

/// Translates a pattern such as `DD/MM/YYYY`. Letters that stand for themselves are in double quotes.
pub(super) fn of_to_char(pattern: &str) -> Result<String, CompileError> {
    translate(pattern, |rest| {
        if let Some((quoted, _)) = rest.strip_prefix('"').and_then(|rest| rest.split_once('"')) {
            return Ok(Some((quoted.len() + 2, quoted.replace('%', "%%"))));
        }
        if !rest.starts_with(|first: char| first.is_ascii_alphabetic() || first == '"') {
            return Ok(None);
        }
        let (name, written) = field_at(rest).ok_or_else(|| {
            let names = FIELDS.map(|(name, _)| name).join(" ");
            format!("'{pattern}' has no known field at '{rest}'; expected {names} or \"a text\"")
        })?;
        Ok(Some((name.len(), written.to_owned())))
    })
}

/// The case of a field is that of the word that it writes. Numbers have none.
fn field_at(rest: &str) -> Option<(&'static str, &'static str)> {
    FIELDS.into_iter().find(|(name, written)| {
        let is_word = written.ends_with(['a', 'A', 'b', 'B', 'p']);
        let start = rest.get(..name.len()).unwrap_or_default();
        start == *name || (!is_word && start.eq_ignore_ascii_case(name))
    })
}

/// PostgreSQL's spelling of a pattern that [`of_to_char`] takes. There `Mi` is no field, and a backslash escapes.
pub(super) fn respelled(mut rest: &str) -> Option<String> {
    of_to_char(rest).ok()?;
    let (mut pattern, mut is_quoted) = (String::new(), false);
    while let Some(first) = rest.chars().next() {
        let field = field_at(rest).filter(|_| !is_quoted);
        let piece = field.map_or(&rest[..first.len_utf8()], |(name, _)| name);
        is_quoted ^= first == '"';
        pattern += match first {
            '\\' if is_quoted => r"\\",
            '\\' => r#""\\""#,
            _ => piece,
        };
        rest = &rest[piece.len()..];
    }
    Some(pattern)
}

/// A field of PostgreSQL's `to_char` that [`of_to_char`] would read as two.
pub(super) fn misread_field(pattern: &str) -> Option<&'static str> {
    let mut unquoted = pattern.split('"').step_by(2).map(str::to_ascii_uppercase);
    // In `MIDDD`, the I belongs to the minutes.
    unquoted.find_map(|part| {
        ["SSSS", "IDDD"].into_iter().find(|field| part.replace("MI", " ").contains(field))
    })
}

/// `field` gives the length and the translation of the field at the start of a text, if there is one.
fn translate(
    pattern: &str,
    field: impl Fn(&str) -> Result<Option<(usize, String)>, CompileError>,
) -> Result<String, CompileError> {
    if pattern.len() > PATTERN_BYTES {
        return Err(format!("the pattern of a time has at most {PATTERN_BYTES} bytes").into());
    }
    let (mut rest, mut translated) = (pattern, String::new());
    while let Some(first) = rest.chars().next() {
        let plain = || (first.len_utf8(), first.to_string().replace('%', "%%"));
        let (length, written) = field(rest)?.unwrap_or_else(plain);
        translated.push_str(&written);
        rest = &rest[length..];
    }
    Ok(translated)
}
