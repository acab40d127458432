//! The text of a statement without its values.

use std::fmt::Write;

use cortado_expr::Metered;
use cortado_types::Language;
use sqlparser::tokenizer::{Token, Tokenizer};

use crate::keywords::is_significant;

/// Only so many bytes of a script are read.
pub const OUTLINE_BYTES: usize = 16 << 10;

/// The statement with this index in a script, on one line. It has `?` for each literal, and no comments.
///
/// ```
/// let script = "SET statement_timeout = 5; SELECT a + 1 /* secret */\n FROM t WHERE b = 'x' AND c = $1";
/// assert_eq!(cortado_sql::outline(script, 1), "SELECT a + ? FROM t WHERE b = ? AND c = $1");
/// ```
#[must_use]
pub fn outline(script: &str, at: usize) -> String {
    let (start, mut tokens) = (&script[..script.floor_char_boundary(OUTLINE_BYTES)], Vec::new());
    let read = Tokenizer::new(&Metered::new(&[], Language::default()), start)
        .tokenize_with_location_into_buf(&mut tokens);
    let statements = tokens.split(|spanned| spanned.token == Token::SemiColon);
    let mut statements =
        statements.filter(|tokens| tokens.iter().any(|spanned| is_significant(&spanned.token)));
    let mut text = String::new();
    for spanned in statements.nth(at).unwrap_or_default() {
        let begin = text.len();
        match &spanned.token {
            Token::Whitespace(_) => {
                text.extend((!text.is_empty() && !text.ends_with(' ')).then_some(' '))
            }
            // A text never fails to grow.
            token => _ = write!(text, "{token}"),
        }
        let is_name = matches!(spanned.token, Token::Word(_) | Token::Placeholder(_));
        if !is_name && text[begin..].contains(|c: char| c.is_alphanumeric() || "'\"$".contains(c)) {
            text.replace_range(begin.., "?");
        }
    }
    let is_cut = (read.is_err() || start.len() < script.len()) && statements.next().is_none();
    text.truncate(text.trim_end().len());
    if is_cut { text + " …" } else { text }
}
