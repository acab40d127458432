//! Finds the spellings of numbers, which `serde_json` does not tell.

/// The numbers of a text that is valid JSON, in order.
pub(crate) fn numbers_in(json: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut at = 0;
    std::iter::from_fn(move || {
        loop {
            match json.get(at)? {
                b'"' => at = end_of_string(json, at + 1)?,
                b'-' | b'0'..=b'9' => break,
                _ => at += 1,
            }
        }
        let start = at;
        while let Some(b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E') = json.get(at) {
            at += 1;
        }
        Some(&json[start..at])
    })
}

/// The place behind the quote that closes a string.
fn end_of_string(json: &[u8], mut at: usize) -> Option<usize> {
    loop {
        at += json.get(at..)?.iter().position(|byte| matches!(byte, b'"' | b'\\'))?;
        if json[at] == b'"' {
            return Some(at + 1);
        }
        at += 2;
    }
}
