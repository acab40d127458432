//! Translates the patterns of `SIMILAR TO`.

use crate::error::CompileError;

/// The regular expression that means the same, if it is matched with a whole text.
pub(crate) fn to_regex(pattern: &str, escape: Option<char>) -> Result<String, CompileError> {
    let (mut regex, mut rest, mut brackets) = (String::new(), pattern.chars(), 0_usize);
    while let Some(character) = rest.next() {
        match character {
            _ if Some(character) == escape => match rest.next() {
                Some(class @ ('d' | 'D' | 's' | 'S' | 'w' | 'W')) => regex.extend(['\\', class]),
                Some(plain) if !plain.is_ascii_alphanumeric() && plain != '"' => {
                    regex += &regex::escape(plain.encode_utf8(&mut [0; 4]));
                }
                _ => {
                    return Err(format!(
                        "'{pattern}' has an escape that is not supported; expected a sign, d, s or w behind it"
                    ).into());
                }
            },
            '[' | ']' => {
                brackets = if character == '[' { brackets + 1 } else { brackets.saturating_sub(1) };
                regex.push(character);
            }
            '\\' | '.' | '$' | '&' | '~' => regex.extend(['\\', character]),
            _ if brackets > 0 => regex.push(character),
            '%' => regex += ".*",
            '_' => regex.push('.'),
            '(' => regex += "(?:",
            '^' => regex += r"\^",
            _ => regex.push(character),
        }
    }
    Ok(regex)
}
