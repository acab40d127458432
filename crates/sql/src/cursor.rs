//! Walks through a text by the places of its tokens.

use sqlparser::tokenizer::Location;

/// The rest of a text, and where it begins.
pub(crate) struct Cursor<'t> {
    pub(crate) text: &'t str,
    at: Location,
}

impl<'t> Cursor<'t> {
    pub(crate) fn new(text: &'t str) -> Self {
        Self { text, at: Location::new(1, 1) }
    }

    /// Takes the text up to a later place.
    pub(crate) fn advance(&mut self, to: Location) -> &'t str {
        let mut chars = self.text.chars();
        while self.at < to
            && let Some(next) = chars.next()
        {
            self.at = match next {
                '\n' => Location::new(self.at.line + 1, 1),
                _ => Location::new(self.at.line, self.at.column + 1),
            };
        }
        let taken = &self.text[..self.text.len() - chars.as_str().len()];
        self.text = chars.as_str();
        taken
    }
}
