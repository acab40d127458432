//! Upper and lower case, character by character: a character whose other case has several characters
//! (`ß` would become `SS`) stays as it is, so a text keeps its number of characters.

/// The upper case of a character.
pub(crate) fn upper_char(character: char) -> char {
    only(character.to_uppercase()).unwrap_or(character)
}

/// The lower case of a character.
pub(crate) fn lower_char(character: char) -> char {
    only(character.to_lowercase()).unwrap_or(character)
}

fn only(mut characters: impl Iterator<Item = char>) -> Option<char> {
    let first = characters.next();
    if characters.next().is_none() { first } else { None }
}
