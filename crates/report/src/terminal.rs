//! Text for a terminal. Files, events and names come from outside, and may contain characters that move the
//! cursor, change the window's title, or reverse what follows.

use std::borrow::Cow;
use std::fmt::Write;

/// The text with each such character written as `\uXXXX`. Line feeds and tabs stay. JSON keeps its meaning,
/// because these characters occur only in its strings.
#[must_use]
pub fn escaped(text: &str) -> Cow<'_, str> {
    if !text.contains(controls_a_terminal) {
        return text.into();
    }
    let mut plain = String::with_capacity(text.len() + 16);
    for character in text.chars() {
        if controls_a_terminal(character) {
            // Writing to memory does not fail.
            let _ = write!(plain, "\\u{:04x}", u32::from(character));
        } else {
            plain.push(character);
        }
    }
    plain.into()
}

/// Like [`escaped`], for text that must not start a line: a cell of a table, or a field of the log.
#[must_use]
pub fn escaped_inline(text: &str) -> String {
    escaped(text).replace('\n', r"\u000a")
}

/// Control characters (C0, DEL, C1), separators of lines, and the controls of bidirectional text (UAX #9).
fn controls_a_terminal(character: char) -> bool {
    match character {
        '\n' | '\t' => false,
        '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
            true
        }
        other => other.is_control(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn controls_become_visible_and_other_text_stays() {
        let text = "a\u{1b}[2J\u{9b}b\u{202e}c\r\u{7f}";
        assert_eq!(escaped(text), r"a\u001b[2J\u009bb\u202ec\u000d\u007f");
        assert!(matches!(escaped("señal\t日本語 👩\u{200d}🔧\n"), Cow::Borrowed(_)));
    }

    #[test]
    fn inline_text_starts_no_line() {
        assert_eq!(escaped_inline("a\nb\u{1b}"), r"a\u000ab\u001b");
    }

    #[test]
    fn json_keeps_its_meaning() {
        let value = serde_json::json!({ "\u{202e}": ["\\\u{9b}", "\u{7f}\n\u{1b}\u{2028}"] });
        let text = escaped(&format!("{value:#}")).into_owned();
        assert!(text.is_ascii(), "{text}");
        assert_eq!(serde_json::from_str::<serde_json::Value>(&text).unwrap(), value);
    }
}
