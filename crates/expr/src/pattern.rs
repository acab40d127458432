//! Patterns of `like`: `%` stands for any characters, also none, and `_` for exactly one. The modules below
//! have the other patterns of SQL.

pub(crate) mod number;
mod picture;
pub(crate) mod similar;
pub(crate) mod time;

use cortado_types::steps;
use memchr::memmem::Finder;

use crate::error::CompileError;

/// Most characters of a pattern. The time of a search grows with it.
const CHARACTERS: usize = 256;

/// A pattern, cut at each `%`.
#[derive(Clone, Debug)]
pub(crate) struct Pattern {
    sections: Vec<Section>,
}

/// What stands between two `%`.
#[derive(Clone, Debug, Default)]
struct Section {
    pieces: Vec<Piece>,
    characters: usize,
    /// Finds the first text among the pieces.
    finder: Option<Finder<'static>>,
}

#[derive(Clone, Debug)]
enum Piece {
    Text(Vec<u8>),
    /// So many characters of any kind.
    Any(usize),
}

impl Pattern {
    /// Reads a pattern; the character after `escape` stands for itself.
    pub(crate) fn new(text: &str, escape: Option<char>) -> Result<Self, CompileError> {
        if text.chars().count() > CHARACTERS {
            return Err(format!("a pattern has at most {CHARACTERS} characters").into());
        }
        let mut sections = vec![Section::default()];
        let mut chars = text.chars();
        while let Some(character) = chars.next() {
            let section = sections.last_mut().expect("there is always one");
            match character {
                _ if Some(character) == escape => {
                    let next = chars.next();
                    section.push(
                        next.ok_or_else(|| format!("the pattern '{text}' ends with its escape"))?,
                    );
                }
                '%' => sections.push(Section::default()),
                '_' => section.push_any(),
                _ => section.push(character),
            }
        }
        for section in &mut sections {
            section.finder = section.pieces.iter().find_map(|piece| match piece {
                Piece::Text(text) => Some(Finder::new(text).into_owned()),
                Piece::Any(_) => None,
            });
        }
        Ok(Self { sections })
    }

    /// Whether a text is like the pattern. Each section is taken at its first place, which leaves the most
    /// to the following ones.
    pub(crate) fn matches(&self, text: &[u8]) -> bool {
        let (Some((first, rest)), Some(last)) = (self.sections.split_first(), self.sections.last())
        else {
            return false;
        };
        let Some(mut at) = first.end_at(text, 0) else { return false };
        let Some((_, middle)) = rest.split_last() else { return at == text.len() };
        for section in middle {
            match section.find(text, at) {
                Some(end) => at = end,
                None => return false,
            }
        }
        let start = characters_before_end(text, last.characters);
        start.is_some_and(|start| start >= at && last.end_at(text, start) == Some(text.len()))
    }
}

impl Section {
    fn push(&mut self, character: char) {
        self.characters += 1;
        let mut bytes = [0; 4];
        let bytes = character.encode_utf8(&mut bytes).as_bytes();
        match self.pieces.last_mut() {
            Some(Piece::Text(text)) => text.extend_from_slice(bytes),
            _ => self.pieces.push(Piece::Text(bytes.to_vec())),
        }
    }

    fn push_any(&mut self) {
        self.characters += 1;
        match self.pieces.last_mut() {
            Some(Piece::Any(count)) => *count += 1,
            _ => self.pieces.push(Piece::Any(1)),
        }
    }

    /// Where the section ends if it starts at this place.
    fn end_at(&self, text: &[u8], at: usize) -> Option<usize> {
        end_of(&self.pieces, text, at)
    }

    /// Where the section ends at its first place from here on.
    fn find(&self, text: &[u8], mut at: usize) -> Option<usize> {
        let mut pieces = &self.pieces[..];
        if let [Piece::Any(count), rest @ ..] = pieces {
            at = skip(text, at, *count)?;
            pieces = rest;
        }
        let Some(finder) = &self.finder else { return Some(at) };
        loop {
            at += finder.find(text.get(at..)?)?;
            let found = at + finder.needle().len();
            steps::take(self.characters).ok()?;
            if let Some(end) = end_of(pieces.get(1..)?, text, found) {
                return Some(end);
            }
            at += 1;
        }
    }
}

fn end_of(pieces: &[Piece], text: &[u8], at: usize) -> Option<usize> {
    pieces.iter().try_fold(at, |at, piece| match piece {
        Piece::Text(piece) => text.get(at..)?.starts_with(piece).then_some(at + piece.len()),
        Piece::Any(count) => skip(text, at, *count),
    })
}

/// The place after so many characters.
fn skip(text: &[u8], mut at: usize, characters: usize) -> Option<usize> {
    for _ in 0..characters {
        at += match text.get(at)? {
            0..0x80 => 1,
            0x80..0xe0 => 2,
            0xe0..0xf0 => 3,
            _ => 4,
        };
    }
    Some(at)
}

/// The place before the last characters.
fn characters_before_end(text: &[u8], characters: usize) -> Option<usize> {
    let mut at = text.len();
    for _ in 0..characters {
        at = at.checked_sub(1)?;
        while text[at] & 0xc0 == 0x80 {
            at = at.checked_sub(1)?;
        }
    }
    Some(at)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Tries all ways to take the characters.
    fn naive(pattern: &[char], text: &[char]) -> bool {
        match pattern {
            [] => text.is_empty(),
            ['%', rest @ ..] => (0..=text.len()).any(|at| naive(rest, &text[at..])),
            ['_', rest @ ..] => !text.is_empty() && naive(rest, &text[1..]),
            [first, rest @ ..] => text.first() == Some(first) && naive(rest, &text[1..]),
        }
    }

    proptest! {
        #[test]
        fn patterns_match_as_if_all_ways_were_tried(pattern in "[aé€_%]{0,8}", text in "[aé€😀]{0,10}") {
            let characters = |text: &str| text.chars().collect::<Vec<_>>();
            let expected = naive(&characters(&pattern), &characters(&text));
            let found = Pattern::new(&pattern, None).unwrap().matches(text.as_bytes());
            prop_assert_eq!(found, expected);
        }
    }

    #[test]
    fn an_escape_takes_the_meaning_of_a_character() {
        let like = |text: &str, pattern| {
            Pattern::new(pattern, Some('!')).map(|pattern| pattern.matches(text.as_bytes()))
        };
        assert_eq!(like("50%", "50!%"), Ok(true));
        assert_eq!(like("500", "50!%"), Ok(false));
        assert_eq!(like("a!b", "a!!b"), Ok(true));
        assert!(like("a", "a!").is_err());
        assert!(Pattern::new(&"a".repeat(257), None).is_err());
    }
}
